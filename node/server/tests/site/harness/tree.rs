//! A user's tree at the sync endpoint.

use std::ops::Deref;

use super::{Client, Request, Response, Site};

const SYNC_CLIENT: &str = "Mozilla/5.0 (Linux) mirall/35.0.0";
const PROPERTIES: &str = "<propfind xmlns='DAV:' xmlns:oc='http://owncloud.org/ns'><prop><getetag/><oc:id/>\
                          <oc:permissions/><oc:checksums/></prop></propfind>";

/// As a [`Client`], it sends the requests of a network drive.
pub(crate) struct Tree(Client);

impl Deref for Tree {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.0
    }
}

impl Tree {
    pub(crate) fn of(site: &Site, client: &Client) -> Self {
        let url = format!("{}/remote.php/dav/files/me", site.console_url());
        Self(Client { router: site.any_node().console.clone(), url, key: client.key.clone() })
    }

    /// A request of the desktop sync client.
    pub(crate) fn sync(&self, method: &str, path: &str) -> Request {
        self.dav(method, path).header("user-agent", SYNC_CLIENT)
    }

    /// The same for a path below the chunked uploads.
    pub(crate) fn upload(&self, method: &str, path: &str) -> Request {
        self.api(method, &format!("/remote.php/dav/uploads/me{path}"))
    }

    /// The same for any path of the server.
    pub(crate) fn api(&self, method: &str, path: &str) -> Request {
        let url = format!("{}{path}", self.url.split_once("/remote.php").unwrap().0);
        Request::new(&self.router, method, &url).basic(&self.key).header("user-agent", SYNC_CLIENT)
    }

    pub(crate) fn url_of(&self, path: &str) -> String {
        format!("{}{path}", self.url)
    }

    pub(crate) async fn listing(&self, path: &str) -> Response {
        self.sync("PROPFIND", path).header("depth", "1").body(PROPERTIES).await
    }

    /// The listing with which the desktop client begins a run. Returns the fingerprint.
    pub(crate) async fn begin_run(&self) -> String {
        let body = PROPERTIES.replace("<getetag/>", "<oc:data-fingerprint/>");
        let listing = self.sync("PROPFIND", "/").header("depth", "1").body(body).await;
        listing.expect(207).elements("data-fingerprint").remove(0)
    }

    /// The names that a network drive sees in a folder, still encoded.
    pub(crate) async fn drive_names(&self, path: &str) -> Vec<String> {
        let hrefs = self.dav("PROPFIND", path).header("depth", "1").await.expect(207).elements("href");
        let mut names = Vec::from_iter(hrefs.iter().skip(1).map(|href| href[hrefs[0].len()..].to_owned()));
        names.sort();
        names
    }

    /// The entries of a folder as `NAME PERMISSIONS`, sorted.
    pub(crate) async fn entries(&self, path: &str) -> Vec<String> {
        let listing = self.listing(path).await;
        assert!(listing.expect(207).text().ends_with("</d:multistatus>\n"));
        let hrefs = listing.elements("href");
        let entry = |(href, permissions): (&String, String)| {
            let name = href[hrefs[0].len()..].replace("%20", " ").replace("%28", "(").replace("%29", ")");
            format!("{name} {permissions}")
        };
        let mut entries: Vec<_> =
            hrefs.iter().zip(listing.elements("permissions")).skip(1).map(entry).collect();
        entries.sort();
        entries
    }

    /// Leaves out the folders that are not readable, as the client does.
    pub(crate) async fn names(&self, path: &str) -> Vec<String> {
        let entries = self.entries(path).await;
        let all = entries.iter().map(|entry| entry.rsplit_once(' ').unwrap());
        let kept = all.filter(|(name, letters)| !name.ends_with('/') || letters.contains('G'));
        kept.map(|(name, _)| name.to_owned()).collect()
    }

    /// Overwrites a file on the condition that it is unchanged.
    pub(crate) async fn edit(&self, path: &str, body: impl AsRef<[u8]>) {
        let etag = self.property(path, "getetag").await;
        self.sync("PUT", path).header("if-match", &etag).body(body).await.expect(201);
    }

    pub(crate) async fn fingerprint(&self) -> String {
        self.property("/", "oc:data-fingerprint").await
    }
}
