//! Finds the URLs that users are given but cannot use, or cannot use safely.

use std::net::IpAddr;

use http::Uri;

use super::Settings;

/// From where a host can be reached, as far as its text shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Loopback,
    Private,
    Public,
}

fn reach(url: &str) -> Reach {
    let host = url.parse::<Uri>().ok().and_then(|url| url.host().map(str::to_lowercase)).unwrap_or_default();
    match (host.trim_matches(['[', ']']).parse::<IpAddr>(), host.rsplit_once('.')) {
        (Ok(address), _) if address.is_loopback() => Reach::Loopback,
        (Ok(IpAddr::V4(address)), _) if address.is_private() || address.is_link_local() => Reach::Private,
        (Ok(IpAddr::V6(address)), _) if address.is_unique_local() || address.is_unicast_link_local() => {
            Reach::Private
        }
        (Err(_), _) if host == "localhost" || host.ends_with(".localhost") => Reach::Loopback,
        (Err(_), None | Some((_, "local" | "internal"))) => Reach::Private,
        _ => Reach::Public,
    }
}

impl Settings {
    /// Only the console and the grid port hand out URLs. If all URLs are on loopback, the site is a demo.
    pub(crate) fn address_warnings(&self) -> Vec<String> {
        let mut urls = vec![("s3.url", &self.s3.url)];
        urls.extend((!self.console.listen.is_empty()).then_some(("console.url", &self.console.url)));
        urls.extend(self.grid.served_url().map(|url| ("grid.url", url)));
        if urls.len() == 1 || urls.iter().all(|(_, url)| reach(url) == Reach::Loopback) {
            return Vec::new();
        }
        let warning = |(key, url): (&str, &String)| {
            let problem = match (reach(url) == Reach::Public, url.starts_with("https:")) {
                (true, true) => return None,
                (true, false) => "unencrypted",
                (false, true) => "private",
                (false, false) => "private and unencrypted",
            };
            Some(format!(
                "users are given the {problem} address {url}: set {key} to the site's public https:// URL"
            ))
        };
        urls.into_iter().filter_map(warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_and_unencrypted_urls_give_a_warning() {
        let mut settings = Settings::default();
        (settings.console.listen, settings.console.url) =
            ("10.0.0.1:9001".into(), "https://c.example.org".into());
        for (url, problem) in [
            ("http://10.0.0.1:9000", "private and unencrypted"),
            ("http://s3.example.org", "unencrypted"),
            ("https://[fd00::1]:9000", "private"),
            ("https://node1:9000", "private"),
            ("https://localhost", "private"),
            ("https://mucura.default.svc.cluster.local", "private"),
        ] {
            settings.s3.url = url.into();
            assert!(
                settings
                    .address_warnings()
                    .concat()
                    .contains(&format!("the {problem} address {url}: set s3.url"))
            );
        }
        for url in ["https://s3.example.org", "https://[2001:db8::1]", "http://127.0.0.1:9000"] {
            (settings.s3.url, settings.console.url) = (url.into(), url.into());
            assert_eq!(settings.address_warnings(), [""; 0]);
        }
    }
}
