//! The head of a request, reduced to what describes its client.

use http::{HeaderMap, Method, Uri, header};
use mucura_s3_wire::RequestHead;

use crate::answer::set;

/// A head with only those headers that describe the client. Others have no effect on a rename, so they must not
/// satisfy the conditions of a policy either.
pub struct PlainHead {
    uri: Uri,
    headers: HeaderMap,
}

impl PlainHead {
    pub fn of(head: &RequestHead<'_>) -> Self {
        let [user_agent, referer] = client_headers(head);
        Self::new(user_agent.as_deref(), referer.as_deref())
    }

    pub fn new(user_agent: Option<&str>, referer: Option<&str>) -> Self {
        let mut headers = HeaderMap::new();
        for (name, value) in [(header::USER_AGENT, user_agent), (header::REFERER, referer)] {
            value.into_iter().for_each(|value| set(&mut headers, name.clone(), value));
        }
        Self { uri: Uri::default(), headers }
    }

    pub fn borrow(&self) -> RequestHead<'_> {
        RequestHead { method: &Method::PUT, uri: &self.uri, headers: &self.headers }
    }
}

/// `User-Agent` and `Referer`.
pub fn client_headers(head: &RequestHead<'_>) -> [Option<String>; 2] {
    [header::USER_AGENT, header::REFERER].map(|name| {
        head.headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
    })
}
