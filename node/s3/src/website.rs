//! Web sites: the objects of a bucket as web pages, at a host of the bucket's own
//! (S3 user guide, "Hosting a static website").
//!
//! Invariants: a visitor is anonymous whatever the request carries, reads, and
//! lists nothing; neither the query nor any `x-amz-` header means anything.

pub(crate) mod website_error;

use std::sync::Arc;

use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Request, StatusCode, Uri, header};
use mucura_metadata::BucketDocument;
use mucura_s3_wire::config::website::{Protocol, WebsiteAnswer, WebsiteConfiguration, WebsiteRequest};
use mucura_s3_wire::request::{GetObject, WebsiteHost, check_key};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_store::Names;

use crate::access::actions::READ;
use crate::access::grant::{Granted, Object};
use crate::answer::{Answer, set};
use crate::bucket::Bucket;
use crate::bucket::cors;
use crate::errors::Failure;
use crate::object::get_object;
use crate::object::new_object::REDIRECT;
use crate::request::account::Account;
use crate::request::call::Call;
use crate::request::incoming::Incoming;
use crate::website::website_error::{WebsiteError, mark};

/// The name that visits are counted under.
pub(crate) const VISIT: &str = "Website";

/// Answers a visit.
pub(crate) async fn answer(incoming: &Incoming<'_>, site: &WebsiteHost, account: &mut Account) -> Answer {
    account.operation(VISIT);
    tracing::Span::current().record("operation", VISIT);
    visit(incoming, site).await.unwrap_or_else(|error| refuse(incoming, &error))
}

fn refuse(incoming: &Incoming<'_>, error: &WebsiteError) -> Answer {
    tracing::debug!(code = error.of_visit.code.as_str(), message = %error.of_visit.message, "refuse");
    error.answer(incoming.head.method, incoming.request_id, &incoming.shared.config.host_id)
}

async fn visit(incoming: &Incoming<'_>, site: &WebsiteHost) -> Result<Answer, WebsiteError> {
    if !matches!(*incoming.head.method, Method::GET | Method::HEAD) {
        return Err(S3Error::new(ErrorCode::MethodNotAllowed).into());
    }
    incoming.check_size()?;
    let anonymous = without_s3_parameters(&incoming.head)?;
    let head = RequestHead::from(&anonymous);
    let incoming = Incoming { head, ..*incoming };
    let wanted = site.visit(&head, incoming.shared.runtime.clock.now_ms())?;
    tracing::Span::current().record("bucket", &wanted.bucket);
    let call = find_bucket(incoming, &wanted).await.map_err(Failure::into_s3)?;
    let cors = cors::headers_for(&call.fresh, &head, Some(&wanted.bucket)).await;
    let cors = cors.map_err(|error| Failure::from(error).into_s3())?;
    let mut answer = match serve(&call, site, &wanted).await {
        Ok(answer) => answer,
        Err(error) => refuse(&incoming, &error),
    };
    answer.headers.extend(cors);
    Ok(answer)
}

/// Looks up the bucket, and with the same read the object that the path names.
async fn find_bucket<'a>(incoming: Incoming<'a>, wanted: &GetObject) -> Result<Call<'a>, Failure> {
    let mut fresh = incoming.fresh().await?;
    let key = Some(&wanted.key[..]).filter(|key| !key.is_empty() && !key.ends_with('/'));
    fresh.look_up(Names { bucket: Some(&wanted.bucket), key, ..Names::default() }).await?;
    let mut call = Call::new(incoming, fresh, None, incoming.head);
    call.admit(Some(&wanted.bucket)).await?;
    Ok(call)
}

async fn serve(call: &Call<'_>, site: &WebsiteHost, wanted: &GetObject) -> Result<Answer, WebsiteError> {
    let bucket = Bucket::find(call, &wanted.bucket, None).await.map_err(Failure::into_s3)?;
    let rules = rules_of(call, &bucket).await.map_err(Failure::into_s3)?;
    let protocol = if call.incoming.secure { Protocol::Https } else { Protocol::Http };
    let bucket = Arc::new(bucket);
    Visit { call, bucket: &bucket, rules: &rules, protocol, host: &site.host, wanted }.answer().await
}

/// The request without signature, query and `x-amz-` headers: a web site is
/// served to everybody alike.
fn without_s3_parameters(head: &RequestHead<'_>) -> Result<Parts, S3Error> {
    let path = PathAndQuery::try_from(head.uri.path()).map_err(|_| ErrorCode::InvalidUri)?;
    let (mut plain, ()) = Request::new(()).into_parts();
    plain.method = head.method.clone();
    plain.uri = Uri::from(path);
    let is_plain = |name: &str| !name.starts_with("x-amz-") && name != header::AUTHORIZATION.as_str();
    let headers = head.headers.iter().filter(|(name, _)| is_plain(name.as_str()));
    for (name, value) in headers {
        plain.headers.append(name, value.clone());
    }
    Ok(plain)
}

async fn rules_of(call: &Call<'_>, bucket: &Bucket) -> Result<WebsiteConfiguration, Failure> {
    let text = call.fresh.document(&bucket.record, BucketDocument::Website).await?;
    let missing =
        || S3Error::new(ErrorCode::NoSuchWebsiteConfiguration).field("BucketName", bucket.name.as_str());
    let text = text.ok_or_else(missing)?;
    WebsiteConfiguration::parse(&text).map_err(|error| {
        tracing::error!(%error, "the stored website configuration of a bucket cannot be read");
        ErrorCode::InternalError.into()
    })
}

/// A visit of a bucket that is a web site.
struct Visit<'a> {
    call: &'a Call<'a>,
    bucket: &'a Arc<Bucket>,
    rules: &'a WebsiteConfiguration,
    protocol: Protocol,
    host: &'a str,
    wanted: &'a GetObject,
}

impl Visit<'_> {
    fn request(&self) -> WebsiteRequest<'_> {
        WebsiteRequest { protocol: self.protocol, host: self.host, key: &self.wanted.key }
    }

    async fn answer(&self) -> Result<Answer, WebsiteError> {
        let error = match self.rules.answer(&self.request()) {
            WebsiteAnswer::Redirect { status, location } => return Ok(redirect(status, &location)?),
            WebsiteAnswer::Serve { key } => match self.serve(key).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            },
            WebsiteAnswer::ErrorPage { .. } | WebsiteAnswer::Error => ErrorCode::InternalError.into(),
        };
        match self.rules.answer_error(&self.request(), error.status().as_u16()) {
            WebsiteAnswer::Redirect { status, location } => Ok(redirect(status, &location)?),
            WebsiteAnswer::ErrorPage { key } => match self.error_page(key, &error).await {
                Ok(answer) => Ok(answer),
                Err(of_page) => Err(WebsiteError { of_visit: error, of_page: Some(of_page) }),
            },
            WebsiteAnswer::Serve { .. } | WebsiteAnswer::Error => Err(error.into()),
        }
    }

    async fn serve(&self, key: String) -> Result<Answer, S3Error> {
        let object = match self.find(&key).await {
            Err(error) if error.status().is_client_error() => return self.folder().await?.ok_or(error),
            found => found?,
        };
        let headers = &object.info.record.attributes.headers;
        if let Some((_, location)) = headers.iter().find(|(name, _)| name == REDIRECT) {
            return redirect(StatusCode::MOVED_PERMANENTLY.as_u16(), location);
        }
        self.show(&object, &GetObject { key, ..self.wanted.clone() }).await
    }

    /// The redirect to the folder that the key would be, if it has an index
    /// that the visitor may read.
    async fn folder(&self) -> Result<Option<Answer>, S3Error> {
        let Some(index) = self.rules.folder_index(&self.wanted.key) else { return Ok(None) };
        match self.find(&index).await {
            Ok(_) => match WebsiteConfiguration::folder_redirect(&self.request()) {
                WebsiteAnswer::Redirect { status, location } => redirect(status, &location).map(Some),
                _ => Ok(None),
            },
            Err(error) if error.status().is_client_error() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// What the bucket shows with an error, whole: ranges and conditions were
    /// those of another object.
    async fn error_page(&self, key: String, error: &S3Error) -> Result<Answer, S3Error> {
        let object = self.find(&key).await?;
        let page = GetObject::plain(self.wanted.bucket.clone(), key);
        let mut answer = self.show(&object, &page).await?;
        answer.status = error.status();
        mark(&mut answer.headers, error);
        Ok(answer)
    }

    async fn find(&self, key: &str) -> Result<Granted<Object>, S3Error> {
        check_key(key)?;
        let object = self.call.grant_object(self.bucket, READ, key.to_owned(), None).await;
        object.map_err(Failure::into_s3)
    }

    async fn show(&self, object: &Granted<Object>, wanted: &GetObject) -> Result<Answer, S3Error> {
        let answer = async {
            let found = get_object::show(self.call, object, wanted).await?;
            match *self.call.incoming.head.method {
                Method::HEAD => Ok(found.answer),
                _ => found.with_bytes().await,
            }
        };
        answer.await.map_err(Failure::into_s3)
    }
}

fn redirect(status: u16, location: &str) -> Result<Answer, S3Error> {
    // Statuses were checked when the rules were stored.
    let status = StatusCode::from_u16(status).map_err(|_| ErrorCode::InternalError)?;
    let mut answer = Answer { status, ..Answer::ok() };
    set(&mut answer.headers, header::LOCATION, &as_url(location));
    Ok(answer)
}

/// Encodes what cannot stand in a URL. Many clients refuse a header with other characters.
fn as_url(location: &str) -> String {
    let encoded = |byte: u8| match byte {
        b'!'..=b'~' => char::from(byte).to_string(),
        other => format!("%{other:02X}"),
    };
    location.bytes().map(encoded).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_visit_keeps_nothing_that_would_make_it_a_request_of_s3() {
        let request = Request::get("http://b.pages.example//a%20b?X-Amz-Signature=0&versionId=1")
            .header("host", "b.pages.example")
            .header("authorization", "AWS4-HMAC-SHA256 Credential=x")
            .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
            .header("referer", "http://elsewhere/")
            .header("range", "bytes=0-1")
            .body(())
            .unwrap();
        let plain = without_s3_parameters(&RequestHead::from(&request)).unwrap();
        assert_eq!(plain.uri, "//a%20b".parse::<PathAndQuery>().map(Uri::from).unwrap());
        assert_eq!(plain.uri.path(), "//a%20b");
        let left: Vec<&str> = plain.headers.keys().map(|name| name.as_str()).collect();
        assert_eq!(left, ["host", "referer", "range"]);
    }

    #[test]
    fn a_redirect_has_no_body() {
        let answer = redirect(302, "/a/").unwrap();
        assert_eq!(answer.status, StatusCode::FOUND);
        assert_eq!(answer.headers[header::LOCATION], "/a/");
        assert_eq!(
            redirect(301, "/Zoë b.html?a=%20").unwrap().headers[header::LOCATION],
            "/Zo%C3%AB%20b.html?a=%20"
        );
        assert!(redirect(7, "/").is_err());
    }
}
