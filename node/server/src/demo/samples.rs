//! Gives a new demo two researchers with files and a shared folder. It makes the requests that their browsers would.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{Method, Request, header};
use mucura_admin_api::calls::accounts::InviteUser;
use mucura_admin_api::calls::groups::{CreateGroup, GroupRole, SetGroupMember};
use mucura_admin_api::calls::one_space::SetOneSpace;
use mucura_backends::{Dialer, Outbound};
use mucura_runtime::{Runtime, read_file, replace_file};
use mucura_server_http::WebClient;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::time::{sleep, timeout};

use crate::config::RootKey;
use crate::demo::sample_files::{self, SHARED_FOLDER};
use crate::demo::supervisor::{Demo, DemoOptions, link_expiry};

const RESEARCHERS: [&str; 2] = ["irene", "wei"];
const GROUP: &str = "dimuon";
/// This empty file says that a demo has its samples. Earlier releases would refuse another field in its state.
const MARKER_FILE: &str = "has-samples";
const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(200);
const CA_BYTES_MAX: usize = 64 << 10;

/// Adds the samples if the demo is new and is to have them. Returns the lines with the researchers' links, if it has any.
/// With several sites, these have one space, and the second researcher is at the second site.
pub(super) async fn prepare(
    runtime: &Runtime,
    sites: &[&Demo],
    options: &DemoOptions,
) -> anyhow::Result<String> {
    let demo = *sites.first().context("no site")?;
    let homes = [demo, sites.get(1).copied().unwrap_or(demo)];
    let marker = demo.dir.join(MARKER_FILE);
    if options.samples && demo.is_new && mucura_console::licences().is_ok() {
        let added = async { timeout(TIMEOUT, add(runtime, sites, homes)).await? };
        added.await.context("create the sample researchers; start the demo again to run it without them")?;
        replace_file(&*runtime.disk, &marker, &[])?;
    }
    if !runtime.disk.exists(&marker)? {
        return Ok(String::new());
    }
    let line = |(name, demo): (&str, &Demo)| {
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
        String::from_iter(RESEARCHERS.into_iter().zip(homes).map(line))
    ))
}

/// Repeats a step until the changes of another site that it needs have arrived. The caller limits the time.
async fn once_known<T, E>(mut step: impl AsyncFnMut() -> Result<T, E>) {
    while step().await.is_err() {
        sleep(RETRY_DELAY).await;
    }
}

async fn add(runtime: &Runtime, sites: &[&Demo], homes: [&Demo; 2]) -> anyhow::Result<()> {
    for site in sites {
        for other in sites.iter().filter(|other| other.state.name != site.state.name) {
            site.client()?.call(&SetOneSpace { site: other.state.name.clone(), enabled: true }).await?;
        }
    }
    let (admin, [owner, colleague], replicate) = (homes[0].client()?, RESEARCHERS, false);
    let mut browser = Browser::new(runtime, homes[0])?;
    admin.call(&CreateGroup { name: GROUP.to_owned(), manager: None, replicate }).await?;
    // The owner of the shared folder comes last, and so is still signed in afterwards.
    for ((name, home), files) in RESEARCHERS.into_iter().zip(homes).zip(sample_files::all()).rev() {
        browser = Browser::new(runtime, home)?;
        let invited = home
            .client()?
            .call(&InviteUser { name: name.to_owned(), email: None, lifetime_s: None, replicate })
            .await?;
        let role = Some(if name == owner { GroupRole::Manager } else { GroupRole::Writer });
        let member = SetGroupMember { group: GROUP.to_owned(), user: name.to_owned(), role };
        once_known(async || admin.call(&member).await).await;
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
    browser.send(Method::POST, "/api/v1/CreateShare", share.to_string()).await?;
    if sites.len() > 1 {
        let (key, text) = sample_files::job_output();
        browser.send(Method::PUT, &format!("/s3/user-{owner}/{key}"), text).await?;
        let mark =
            serde_json::json!({ "bucket": format!("user-{owner}"), "folder": SHARED_FOLDER, "kept": true });
        once_known(async || browser.send(Method::POST, "/api/v1/KeepFolder", mark.to_string()).await).await;
    }
    Ok(())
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
