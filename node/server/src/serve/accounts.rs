//! Starts the account service of a node, with its clients for identity providers and mail.

use std::sync::Arc;

use anyhow::Context as _;
use mucura_backends::Outbound;
use mucura_people::{AccountService, GridConfig, Mailer, ServiceConfig};
use mucura_runtime::{Disk, Runtime, read_file};
use mucura_server_http::{SmtpMailer, SmtpSettings, WebClient};
use mucura_store::Store;
use mucura_types::text;
use rustls::pki_types::CertificateDer;

use crate::config::Settings;

const PASSWORD_BYTES_MAX: usize = 4096;

/// Reads the password of the mail server. `None` if the site sends no mail.
pub(crate) fn mailer(
    settings: &Settings,
    disk: &dyn Disk,
    extra_authorities: Vec<CertificateDer<'static>>,
) -> anyhow::Result<Option<Arc<dyn Mailer>>> {
    let mail = &settings.mail;
    let (Some((host, port)), Some(security)) = (mail.server.rsplit_once(':'), mail.security()) else {
        return Ok(None);
    };
    let read_password = || {
        let read = || anyhow::Ok(text::decode(&read_file(disk, &mail.password_file, PASSWORD_BYTES_MAX)?)?);
        let password =
            read().with_context(|| format!("read mail.password_file {}", mail.password_file.display()))?;
        anyhow::Ok((mail.user.clone(), password.trim_matches('\n').to_owned()))
    };
    let login = (!mail.user.is_empty()).then(read_password).transpose()?;
    let (host, from) = (host.trim_matches(['[', ']']).to_owned(), mail.from.clone());
    let host_name = match mail.host_name.as_str() {
        "" => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        name => name.to_owned(),
    };
    let smtp =
        SmtpSettings { host, port: port.parse()?, security, from, login, host_name, extra_authorities };
    Ok(Some(Arc::new(SmtpMailer::new(smtp)?)))
}

pub(super) fn start(
    settings: &Settings,
    site_name: &str,
    (outbound, mailer, grid): (Outbound, Option<Arc<dyn Mailer>>, GridConfig),
    store: &Store,
    runtime: &Runtime,
) -> anyhow::Result<AccountService> {
    let config = ServiceConfig {
        site_name: site_name.to_owned(),
        console_url: (!settings.console.listen.is_empty()).then(|| settings.console.url.clone()),
        web: Arc::new(WebClient::new(outbound)?),
        mailer,
        grid,
    };
    Ok(AccountService::start(config, store.clone(), runtime.clone()))
}
