//! Gives a new demo two researchers with files and a shared folder. It makes the requests that their browsers would.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{Method, Request, header};
use mucura_admin_api::calls::accounts::InviteUser;
use mucura_admin_api::calls::groups::{CreateGroup, GroupRole, SetGroupMember};
use mucura_backends::{Dialer, Outbound};
use mucura_runtime::{Runtime, read_file, replace_file};
use mucura_server_http::WebClient;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::time::timeout;

use crate::config::RootKey;
use crate::demo::sample_files::{self, SHARED_FOLDER};
use crate::demo::supervisor::{Demo, DemoOptions, link_expiry};

const RESEARCHERS: [&str; 2] = ["irene", "wei"];
const GROUP: &str = "dimuon";
/// This empty file says that a demo has its samples. Earlier releases would refuse another field in its state.
const MARKER_FILE: &str = "has-samples";
const TIMEOUT: Duration = Duration::from_secs(60);
const CA_BYTES_MAX: usize = 64 << 10;

/// Adds the samples if the demo is new and is to have them. Returns the lines with the researchers' links, if it has any.
pub(super) async fn prepare(runtime: &Runtime, demo: &Demo, options: &DemoOptions) -> anyhow::Result<String> {
    let marker = demo.dir.join(MARKER_FILE);
    if options.samples && demo.is_new && mucura_console::licences().is_ok() {
        let added = async { timeout(TIMEOUT, add(runtime, demo, options.sites > 1)).await? };
        added.await.context("create the sample researchers; start the demo again to run it without them")?;
        replace_file(&*runtime.disk, &marker, &[])?;
    }
    if !runtime.disk.exists(&marker)? {
        return Ok(String::new());
    }
    let line = |name: &str| {
        let link = mucura_console::researcher_link(
            &demo.running_console(),
            &demo.state.secret_key,
            name,
            link_expiry(),
        );
        format!("  {name:<6} {link}\n")
    };
    Ok(format!(
        "\nStart here: open the web console as one of two sample researchers.\n{}",
        RESEARCHERS.map(line).concat()
    ))
}

async fn add(runtime: &Runtime, demo: &Demo, replicate: bool) -> anyhow::Result<()> {
    let (admin, [owner, colleague]) = (demo.client()?, RESEARCHERS);
    let mut browser = Browser::new(runtime, demo)?;
    admin.call(&CreateGroup { name: GROUP.to_owned(), manager: None, replicate }).await?;
    // The owner of the shared folder comes last, and so is still signed in afterwards.
    for (name, files) in RESEARCHERS.into_iter().zip(sample_files::all()).rev() {
        let invited = admin
            .call(&InviteUser { name: name.to_owned(), email: None, lifetime_s: None, replicate })
            .await?;
        let role = Some(if name == owner { GroupRole::Manager } else { GroupRole::Writer });
        admin.call(&SetGroupMember { group: GROUP.to_owned(), user: name.to_owned(), role }).await?;
        let password = hex::encode(RootKey::random(runtime)?.secret_key);
        let invitation: http::Uri = invited.url.parse()?;
        browser
            .send(Method::POST, invitation.path(), format!("password={password}&again={password}"))
            .await?;
        for (key, text) in files {
            browser.send(Method::PUT, &format!("/s3/user-{name}/{key}"), text).await?;
        }
    }
    let share = serde_json::json!({
        "bucket": format!("user-{owner}"), "folder": SHARED_FOLDER, "recipient": colleague, "write": true,
    });
    browser.send(Method::POST, "/api/v1/CreateShare", share.to_string()).await
}

/// Sends requests to the console, with the cookie of the last sign-in.
struct Browser {
    client: WebClient,
    origin: String,
    cookie: String,
}

impl Browser {
    fn new(runtime: &Runtime, demo: &Demo) -> anyhow::Result<Self> {
        let mut authorities = RootCertStore::empty();
        if let Some(path) = demo.state.ca_certificate(&demo.dir) {
            authorities.add(CertificateDer::from_pem_slice(&read_file(
                &*runtime.disk,
                &path,
                CA_BYTES_MAX,
            )?)?)?;
        }
        let client = WebClient::new(Outbound { authorities, dialer: Dialer::tcp() })?;
        Ok(Self { client, origin: demo.running_console(), cookie: String::new() })
    }

    async fn send(&mut self, method: Method, path: &str, body: String) -> anyhow::Result<()> {
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.origin))
            .header(header::ORIGIN, &self.origin)
            .header(header::COOKIE, &self.cookie)
            .header("x-mucura-request", "1");
        let response = self.client.request(request.body(Bytes::from(body))?).await?;
        let status = response.status();
        ensure!(
            status.is_success() || status.is_redirection(),
            "the console responded with the status {status}"
        );
        if let Some(line) = response.headers().get(header::SET_COOKIE) {
            line.to_str()?.split(';').next().unwrap_or_default().clone_into(&mut self.cookie);
        }
        Ok(())
    }
}
