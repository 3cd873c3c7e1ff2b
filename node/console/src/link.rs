//! Serves links and drop boxes. For single files, visitors are sent to presigned URLs of the S3 port.
//!
//! `/link/SECRET/PATH` is what people hand out. A POST opens it, and leads to `/visit/TOKEN/PATH`, which works for
//! twelve hours without counting again. A link without a password or a count also serves `PATH` at once.

mod pages;

use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use mucura_identity::links::{Link, LinkVisit};
use mucura_identity::{AccountError, Message};
use mucura_people::ServiceError;
use mucura_s3_wire::Query;
use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::sigv4::{Credentials, Expected, presign};

use crate::api::json;
use crate::gateway::Gateway;
use crate::layout::redirect;
use crate::pages::{Page, no_such_page};
use crate::visit::Visit;
use crate::zip;

pub(crate) const LINK_PATH: &str = "/link/";
pub(crate) const VISIT_PATH: &str = "/visit/";
const AS_DOWNLOAD: &str = "?response-content-disposition=attachment";

/// Whether a browser is opening the URL as a page. Programs and embedded images get the file itself, even if they accept HTML.
fn is_navigation(visit: &Visit) -> bool {
    visit.header(header::UPGRADE_INSECURE_REQUESTS).is_some()
        || visit.header(HeaderName::from_static("sec-fetch-dest")) == Some("document")
}

/// The URL of a link. That of a file ends with its name, which `curl -O` and `wget` then use.
pub(crate) fn url(console_url: &str, secret: &str, path: &str) -> String {
    format!("{console_url}{LINK_PATH}{secret}/{}", encode_path(path.rsplit('/').next().unwrap_or_default()))
}

/// An opened link during one request.
struct Opened<'a> {
    request: &'a Visit,
    link: LinkVisit,
    token: String,
    /// The path of the console under which the link's folder appears; it ends with a slash.
    base: String,
    /// The decoded path below `base`.
    rest: String,
}

pub(crate) async fn serve(visit: &Visit) -> Response {
    let served = Box::pin(route(visit)).await;
    let mut response = served.unwrap_or_else(|error| {
        visit.page(
            visit.say("This link does not work", "Ce lien ne fonctionne pas", "此链接无效"),
            Some(&error),
            maud::html! {},
        )
    });
    // Forms may lead to the S3 port, which they may not on other pages.
    let s3_url = &visit.console.config.s3_url;
    let policy = crate::console::SECURITY_POLICY
        .replace("form-action 'self'", &format!("form-action 'self' {s3_url}"));
    if let Ok(policy) = HeaderValue::from_bytes(policy.as_bytes()) {
        response.headers_mut().entry(header::CONTENT_SECURITY_POLICY).or_insert(policy);
    }
    response
}

async fn route(visit: &Visit) -> Page {
    let (method, path, service) = (&visit.parts.method, visit.parts.uri.path(), visit.service());
    let mut segments = path.splitn(4, '/').skip(2);
    let (text, rest) = (segments.next().unwrap_or_default().to_owned(), segments.next().unwrap_or_default());
    if path.starts_with(VISIT_PATH) {
        return Opened::new(visit, &text, None, rest).await?.serve().await;
    }
    let (secret, base) = (text.clone(), format!("{LINK_PATH}{text}/"));
    let link = service
        .read(move |accounts| {
            Link::find(accounts, &secret).and_then(|link| link.check_openings(accounts).map(|()| link))
        })
        .await?;
    if method != Method::POST && !link.is_direct() {
        return Ok(pages::gate(visit, &link, &base, None));
    }
    let opened = service.open_link(&text, visit.field("password"), visit.address()).await;
    if method == Method::POST {
        visit.note(
            "OpenLink",
            None,
            Some(serde_json::json!({ "id": link.known.id() })),
            opened.as_ref().err(),
        );
    }
    let token = match opened {
        Err(error) if method == Method::POST => return Ok(pages::gate(visit, &link, &base, Some(&error))),
        opened => opened?,
    };
    match *method {
        Method::POST if visit.header(header::ACCEPT) == Some("application/json") => {
            Ok(Opened::new(visit, &token, None, "").await?.as_json())
        }
        Method::POST => Ok(redirect(&format!("{VISIT_PATH}{token}/{rest}"), [])),
        // All uploads from one page of a drop box go into the same folder.
        _ => Opened::new(visit, &token, (!link.is_drop_box).then_some(base), rest).await?.serve().await,
    }
}

impl<'a> Opened<'a> {
    async fn new(
        request: &'a Visit,
        token: &str,
        base: Option<String>,
        rest: &str,
    ) -> Result<Self, ServiceError> {
        // In a path, unlike in a query, these two characters stand for themselves.
        let query = Query::parse(&format!("path={}", rest.replace('+', "%2B").replace('&', "%26")))
            .map_err(|_| no_such_page())?;
        let link = request.service().link_visit(token.to_owned()).await?;
        let base = base.unwrap_or_else(|| format!("{VISIT_PATH}{token}/"));
        Ok(Self {
            request,
            link,
            token: token.to_owned(),
            base,
            rest: query.get("path").unwrap_or_default().to_owned(),
        })
    }

    async fn serve(&self) -> Page {
        let limit = &self.link.limit;
        let is_page = self.rest.is_empty() || self.rest.ends_with('/');
        match (self.request.parts.method.as_str(), limit.is_drop_box, is_page) {
            ("GET" | "HEAD", true, true) => Ok(pages::drop_box(self)),
            ("GET", false, true) if limit.is_folder() && self.request.query("zip").is_some() => {
                let gateway = Gateway::of_visitor(self.request, &self.token);
                Ok(zip::download(gateway, self.link.bucket.clone(), self.key(), Vec::new()).await)
            }
            ("GET", false, true) if !limit.is_folder() && is_navigation(self.request) => {
                pages::file(self).await
            }
            ("GET" | "HEAD", false, true) => pages::listing(self).await,
            ("GET", false, false) if is_navigation(self.request) => match self.request.query("download") {
                None => pages::file(self).await,
                // An error of the S3 port would be a page of XML.
                Some(_) => {
                    pages::find_file(self).await.and_then(|_| self.send_to_s3(Method::GET, AS_DOWNLOAD))
                }
            },
            ("GET" | "HEAD", false, false) => self.send_to_s3(Method::GET, AS_DOWNLOAD),
            ("PUT", true, false) => self.send_to_s3(Method::PUT, ""),
            (_, true, _) => Err(AccountError::Forbidden(Message::because(
                "UploadsOnly",
                "a drop box only takes uploads of named files",
            ))
            .into()),
            (_, false, _) => Err(AccountError::Forbidden(Message::because(
                "DownloadsOnly",
                "this link is only for downloads",
            ))
            .into()),
        }
    }

    /// The key of the object, or the prefix of the folder, that the request names.
    fn key(&self) -> String {
        let limit = &self.link.limit;
        if limit.is_folder() { format!("{}{}", limit.path, self.rest) } else { limit.path.clone() }
    }

    fn credentials(&self) -> (Credentials, Expected<'_>) {
        let issued = self.link.credentials.clone();
        let credentials = Credentials {
            access_key: issued.access_key,
            secret_key: issued.secret_key,
            session_token: Some(issued.token),
        };
        (credentials, Expected { region: &self.request.console.config.region, service: "s3" })
    }

    fn bucket_url(&self) -> String {
        format!("{}/{}", self.request.console.config.s3_url.trim_end_matches('/'), self.link.bucket)
    }

    fn send_to_s3(&self, method: Method, query: &str) -> Page {
        let uri: http::Uri = format!("{}/{}{query}", self.bucket_url(), encode_path(&self.key()))
            .parse()
            .map_err(|_| no_such_page())?;
        let ((credentials, target), now) = (self.credentials(), self.request.service().now());
        let seconds =
            u32::try_from(self.link.credentials.expires.since_ms(now) / 1000).unwrap_or(u32::MAX).max(1);
        let signed = presign(&credentials, target, &method, &uri, &HeaderMap::new(), seconds, now.0)
            .map_err(|_| no_such_page())?;
        let location = format!("{}{signed}", self.request.console.config.s3_url.trim_end_matches('/'));
        Ok((StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, location.as_bytes())]).into_response())
    }

    /// What a program needs to use the link with an S3 client.
    fn as_json(&self) -> Response {
        let (config, LinkVisit { bucket, limit, credentials }) = (&self.request.console.config, &self.link);
        let visit = serde_json::json!({
            "url": format!("{}{}", config.url, self.base),
            "s3_url": config.s3_url,
            "region": config.region,
            "bucket": bucket,
            "path": limit.path,
            "access_key": credentials.access_key,
            "secret_key": credentials.secret_key,
            "session_token": credentials.token,
            "expires": crate::describe::time(credentials.expires),
        });
        json(StatusCode::OK, &visit)
    }
}
