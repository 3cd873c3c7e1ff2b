//! The rules for the settings of the console and of mail.

use mucura_access::policy::Network;
use mucura_member::is_host_and_port;
use mucura_server_http::{SmtpMailer, SmtpSecurity};

use super::{ConsoleSettings, MailSettings};

/// The console is public, and must not open the admin API to the internet unless an operator says so.
pub(super) const PRIVATE_NETWORKS: [&str; 6] =
    ["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::1", "fc00::/7"];

impl ConsoleSettings {
    /// The origin that browsers send for the console: in lower case, and without a default port.
    fn origin(&self, speaks_https: bool) -> String {
        let url = match (self.url.is_empty(), speaks_https) {
            (true, true) => format!("https://{}", self.listen),
            (true, false) => format!("http://{}", self.listen),
            (false, _) => self.url.to_lowercase(),
        };
        url.strip_suffix(if url.starts_with("https:") { ":443" } else { ":80" }).unwrap_or(&url).to_owned()
    }

    pub(super) fn complete(&mut self, speaks_https: bool) {
        if !self.listen.is_empty() {
            self.url = self.origin(speaks_https);
        }
    }

    pub(super) fn faults(&self, speaks_https: bool) -> Vec<(&'static str, String)> {
        let is_safe =
            self.listen.is_empty() || mucura_identity::issuers::check_url(&self.origin(speaks_https)).is_ok();
        let reason =
            "passwords need HTTPS: set s3.tls_certificate, or set this key to the https:// URL of a proxy";
        let networks = self.operator_networks.iter().filter(|network| Network::parse(network).is_none());
        let networks = networks.map(|network| {
            (
                "console.operator_networks",
                format!("{network:?} is neither an address nor a network such as 10.0.0.0/8"),
            )
        });
        (!is_safe).then(|| ("console.url", reason.to_owned())).into_iter().chain(networks).collect()
    }
}

impl MailSettings {
    pub(crate) fn security(&self) -> Option<SmtpSecurity> {
        match self.security.as_str() {
            "starttls" => Some(SmtpSecurity::StartTls),
            "tls" => Some(SmtpSecurity::Tls),
            "none" => Some(SmtpSecurity::None),
            _ => None,
        }
    }

    pub(super) fn faults(&self) -> Vec<(&'static str, String)> {
        let (sends, has_password) = (!self.server.is_empty(), !self.password_file.as_os_str().is_empty());
        let checks = [
            (
                "mail.server",
                sends && !is_host_and_port(&self.server),
                format!("{:?} is not HOST:PORT", self.server),
            ),
            (
                "mail.security",
                self.security().is_none(),
                format!("{:?} is not starttls, tls or none", self.security),
            ),
            (
                "mail.from",
                sends && !SmtpMailer::is_sender(&self.from),
                format!("{:?} is not a mail address", self.from),
            ),
            (
                "mail.host_name",
                !self.host_name.is_empty() && rustls::pki_types::DnsName::try_from(&*self.host_name).is_err(),
                format!("{:?} is not a host name", self.host_name),
            ),
            (
                "mail.user",
                self.user.is_empty() == has_password,
                "set both mail.user and mail.password_file, or neither".to_owned(),
            ),
            (
                "mail.security",
                has_password && self.security == "none",
                "a password needs starttls or tls".to_owned(),
            ),
        ];
        checks
            .into_iter()
            .filter(|(_, is_wrong, _)| *is_wrong)
            .map(|(key, _, reason)| (key, reason))
            .collect()
    }
}
