//! One S3 operation on behalf of a request to another front end.
//!
//! A step has a head like the one that an S3 client would send. So it passes through the same parser and the
//! same authorisation, and the conditions of bucket policies see the same values.

use axum::body::Body;
use http::{HeaderMap, HeaderName, Method, Uri, header};
use mucura_access::Intent;
use mucura_metadata::VersionId;
use mucura_metadata::merge::Dot;
use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::request::{FILE_LEN_MAX, OperationName, Request, Route};
use mucura_s3_wire::{ErrorCode, RequestHead};
use mucura_types::Order;

use crate::access::grant::{Subject, Target};
use crate::answer::set;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::operations;
use crate::request::call::Call;

pub struct Step<'a> {
    outer: &'a Call<'a>,
    route: Route,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    intent: Intent<'a>,
    only_version: Option<Order>,
    moved_file: Option<Dot>,
    version: Option<String>,
}

impl<'a> Step<'a> {
    /// An operation on an object. It inherits the headers of the request that policies or encryption depend on.
    pub fn new(outer: &'a Call<'a>, name: OperationName, bucket: &str, key: &str) -> Self {
        let method = match name {
            OperationName::PutObject | OperationName::CopyObject => Method::PUT,
            OperationName::DeleteObject => Method::DELETE,
            _ => Method::GET,
        };
        let is_inherited = |(name, _): &(&HeaderName, _)| {
            let prefixes = ["x-amz-server-side-encryption", "x-amz-meta-", "x-amz-storage-class"];
            [header::USER_AGENT, header::REFERER].contains(name)
                || prefixes.iter().any(|prefix| name.as_str().starts_with(prefix))
        };
        let inherited = outer.facts.head.headers.iter().filter(is_inherited);
        let mut headers: HeaderMap = inherited.map(|(name, value)| (name.clone(), value.clone())).collect();
        set(&mut headers, header::CONTENT_LENGTH, "0");
        let route = Route { name, bucket: Some(bucket.to_owned()), key: Some(key.to_owned()) };
        Self {
            outer,
            route,
            method,
            uri: Uri::default(),
            headers,
            intent: Intent::Plain,
            only_version: None,
            moved_file: None,
            version: None,
        }
    }

    /// A listing of the keys with this prefix: of one folder, or with `is_deep` of its whole tree.
    pub fn listing(outer: &'a Call<'a>, bucket: &str, prefix: &str, is_deep: bool) -> Result<Self, Failure> {
        let query = format!("/?prefix={}{}", encode_path(prefix), if is_deep { "" } else { "&delimiter=/" });
        let uri = query.parse().map_err(|_| ErrorCode::InvalidUri)?;
        Ok(Self { uri, ..Self::new(outer, OperationName::ListObjects, bucket, "") })
    }

    #[must_use]
    pub fn with(mut self, name: HeaderName, value: &str) -> Self {
        set(&mut self.headers, name, value);
        self
    }

    /// Drops the customer's key that the step has inherited.
    #[must_use]
    pub fn without_customer_key(mut self) -> Self {
        for name in ["algorithm", "key", "key-md5"] {
            self.headers.remove(format!("x-amz-server-side-encryption-customer-{name}"));
        }
        self
    }

    /// Adds the condition that no object has the key, unless it may be overwritten.
    #[must_use]
    pub fn overwriting(self, may_overwrite: bool) -> Self {
        if may_overwrite { self } else { self.with(header::IF_NONE_MATCH, "*") }
    }

    #[must_use]
    pub fn intending(self, intent: Intent<'a>) -> Self {
        Self { intent, ..self }
    }

    /// Makes a deletion fail if the key has been written since this version. Unlike `If-Match`, every site decides this.
    #[must_use]
    pub fn only_of_version(self, order: Order) -> Self {
        Self { only_version: Some(order), ..self }
    }

    /// Makes the step one on this version of its key.
    #[must_use]
    pub fn on_version(self, id: VersionId) -> Self {
        Self { version: Some(id.to_string()), ..self }
    }

    /// Makes a copy keep the identity of the file that is being moved.
    #[must_use]
    pub(crate) fn moving_file(self, moved_file: Option<Dot>) -> Self {
        Self { moved_file, ..self }
    }

    /// Makes a listing one of versions.
    #[must_use]
    pub fn of_versions(mut self) -> Self {
        self.route.name = OperationName::ListObjectVersions;
        self
    }

    /// Waits until the rate limits allow this step, as they would a request.
    pub async fn await_turn(&self) -> Result<(), Failure> {
        self.begin()?.0.charge(self.route.bucket.as_deref()).await.map(drop)
    }

    fn begin(&self) -> Result<(Call<'_>, Request, Target), Failure> {
        let (outer, route) = (self.outer, &self.route);
        let head = RequestHead { method: &self.method, uri: &self.uri, headers: &self.headers };
        let request = route.clone().parse(&head, outer.shared.runtime.clock.now_ms())?;
        let mut call =
            Call::new(outer.incoming, outer.fresh.fork(outer.deadline()), outer.signer.clone(), head);
        call.object_len_max = FILE_LEN_MAX;
        (call.intent, call.only_version, call.moved_file) = (self.intent, self.only_version, self.moved_file);
        let [bucket, key] = [&route.bucket, &route.key].map(|name| name.as_deref().unwrap_or_default());
        Ok((call, request, Target { version: self.version.clone(), ..Target::key(bucket, key) }))
    }

    /// Checks the permission for the step, and returns what it works on.
    pub async fn authorise(&self) -> Result<(Call<'_>, Request, Subject), Failure> {
        let (call, request, target) = self.begin()?;
        let subject = call.authorise(request.name, target).await?;
        Ok((call, request, subject))
    }

    /// Authorises and performs the step, with an empty body.
    pub async fn perform(&self) -> Result<(), Failure> {
        let (call, request, target) = self.begin()?;
        let mut payload = Payload::new(Body::empty(), &self.headers);
        operations::perform_step(&call, request, target, &mut payload).await.map(drop)
    }
}
