//! The rules for the settings of the grid, and the names of the site that follow from them.

use std::path::Path;

use http::Uri;
use mucura_access::policy::Network;

use super::{GridSettings, Settings, is_url};

fn is_set(path: &Path) -> bool {
    !path.as_os_str().is_empty()
}

impl GridSettings {
    pub(super) fn complete(&mut self, node_dir: &Path) {
        if self.url.is_empty() && !self.listen.is_empty() {
            self.url = format!("https://{}", self.listen);
        }
        for path in [&mut self.tls_certificate, &mut self.tls_key, &mut self.ca_dir, &mut self.voms_dir] {
            if is_set(path) {
                *path = node_dir.join(&*path);
            }
        }
    }

    pub(super) fn faults(&self, s3_has_certificate: bool) -> Vec<(&'static str, String)> {
        let (listens, has_certificate) = (!self.listen.is_empty(), is_set(&self.tls_certificate));
        let is_https = is_url(&self.url) && self.url.starts_with("https:");
        let checks = [
            ("grid.url", !self.url.is_empty() && !is_https, "it must have the form https://HOST[:PORT]"),
            (
                "grid.tls_key",
                has_certificate != is_set(&self.tls_key),
                "set both grid.tls_certificate and grid.tls_key, or neither",
            ),
            (
                "grid.tls_certificate",
                listens && !has_certificate && !s3_has_certificate,
                "the grid port needs a host certificate: set this key or s3.tls_certificate",
            ),
            (
                "grid.ca_dir",
                (listens || is_set(&self.voms_dir)) && !is_set(&self.ca_dir),
                "certificates need a trust directory, usually /etc/grid-security/certificates",
            ),
        ];
        let wrong = checks.into_iter().filter(|(_, is_wrong, _)| *is_wrong);
        let networks = self.allowed_networks.iter().filter(|network| Network::parse(network).is_none());
        let networks = networks.map(|network| {
            (
                "grid.allowed_networks",
                format!("{network:?} is neither an address nor a network such as 10.0.0.0/8"),
            )
        });
        wrong.map(|(key, _, reason)| (key, reason.to_owned())).chain(networks).collect()
    }

    /// The URL of the grid port, if the node has one.
    pub(crate) fn served_url(&self) -> Option<&String> {
        (!self.listen.is_empty()).then_some(&self.url)
    }
}

impl Settings {
    /// The hosts of the site's endpoints, each with every port that the endpoints use.
    fn endpoints(&self) -> Vec<(String, u16)> {
        let urls = [&self.s3.url].into_iter().chain(self.grid.served_url());
        let urls =
            urls.filter_map(|url| url.parse::<Uri>().ok()).filter(|url| url.scheme_str() == Some("https"));
        let mut endpoints = Vec::new();
        for url in urls {
            let hosts = url.host().into_iter().chain(self.s3.domains.iter().map(String::as_str));
            endpoints.extend(hosts.map(|host| (host.to_ascii_lowercase(), url.port_u16().unwrap_or(443))));
        }
        endpoints.sort();
        endpoints.dedup();
        endpoints
    }

    /// The URLs of the site as WLCG tokens name them: without the default port, and without a final slash. Rucio names the bare host.
    pub(crate) fn audiences(&self) -> Vec<String> {
        let url = |(host, port)| {
            if port == 443 { format!("https://{host}") } else { format!("https://{host}:{port}") }
        };
        let mut hosts = self.host_names();
        hosts.dedup();
        self.endpoints().into_iter().map(url).chain(hosts).collect()
    }

    pub(crate) fn host_names(&self) -> Vec<String> {
        self.endpoints().into_iter().map(|(host, _)| host).collect()
    }
}
