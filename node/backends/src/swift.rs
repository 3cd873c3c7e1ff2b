//! The driver for a container of OpenStack Swift.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use http::{Method, Request, StatusCode};
use mucura_runtime::BoxFuture;
use mucura_s3_wire::encode_uri;
use mucura_types::SwiftEndpoint;
use serde_json::{Value, json};

use crate::backend::{Backend, BackendError, NamePage};
use crate::http_client::{HttpClient, Reply, range_header};

pub(crate) struct Swift {
    http: HttpClient,
    endpoint: SwiftEndpoint,
    password: String,
    login: Mutex<Option<Arc<Login>>>,
}

struct Login {
    token: String,
    storage_url: String,
}

impl Swift {
    pub(crate) fn new(http: HttpClient, endpoint: SwiftEndpoint, password: &str) -> Self {
        Self { http, endpoint, password: password.to_owned(), login: Mutex::default() }
    }

    fn cached_login(&self) -> MutexGuard<'_, Option<Arc<Login>>> {
        self.login.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn exchange(&self, request: http::Result<Request<Vec<Bytes>>>) -> Result<Reply, BackendError> {
        self.http.send(request.map_err(BackendError::failed)?).await?.collect().await
    }

    async fn log_in(&self) -> Result<Arc<Login>, BackendError> {
        let login = match &self.endpoint.project {
            None => self.log_in_at_swift().await,
            Some(project) => self.log_in_at_keystone(project).await,
        };
        let login = Arc::new(login.map_err(|error| BackendError::failed(format_args!("log in: {error}")))?);
        if self.endpoint.auth_url.starts_with("https:") && !login.storage_url.starts_with("https:") {
            return Err(BackendError::failed("the login uses HTTPS, but names a storage URL without it"));
        }
        *self.cached_login() = Some(login.clone());
        Ok(login)
    }

    async fn log_in_at_swift(&self) -> Result<Login, BackendError> {
        let request = Request::get(&self.endpoint.auth_url)
            .header("x-auth-user", &self.endpoint.user)
            .header("x-auth-key", &self.password);
        let reply = self.exchange(request.body(Vec::new())).await?.success()?;
        Ok(Login {
            token: required(&reply, "x-auth-token")?,
            storage_url: required(&reply, "x-storage-url")?,
        })
    }

    async fn log_in_at_keystone(&self, project: &str) -> Result<Login, BackendError> {
        let SwiftEndpoint { auth_url, user, domain, region, .. } = &self.endpoint;
        let user = json!({ "name": user, "domain": { "name": domain }, "password": self.password });
        let body = json!({ "auth": {
            "identity": { "methods": ["password"], "password": { "user": user } },
            "scope": { "project": { "name": project, "domain": { "name": domain } } },
        } });
        let url = format!("{}/v3/auth/tokens", auth_url.trim_end_matches('/').trim_end_matches("/v3"));
        let request =
            Request::post(url).header("content-type", "application/json").body(vec![body.to_string().into()]);
        let reply = self.exchange(request).await?.success()?;
        let document: Value = serde_json::from_slice(&reply.body).map_err(BackendError::failed)?;
        let storage_url = public_object_store(&document, region.as_deref());
        let storage_url =
            storage_url.ok_or_else(|| BackendError::failed("the catalogue lists no public object store"))?;
        Ok(Login { token: required(&reply, "x-subject-token")?, storage_url: storage_url.to_owned() })
    }

    /// Sends a request for what `path` names within the container. It logs in again once if the token has expired.
    async fn call(
        &self,
        method: Method,
        path: &str,
        range: Option<&Range<u64>>,
        body: Vec<Bytes>,
    ) -> Result<Reply, BackendError> {
        let send = async |login: Arc<Login>| {
            let container = encode_uri(self.endpoint.container.as_bytes(), false);
            let url = format!("{}/{container}{path}", login.storage_url.trim_end_matches('/'));
            let request =
                Request::builder().method(method.clone()).uri(url).header("x-auth-token", &login.token);
            let request = range
                .into_iter()
                .fold(request, |request, range| request.header("range", range_header(range)));
            self.exchange(request.body(body.clone())).await
        };
        let cached = self.cached_login().clone();
        if let Some(login) = cached {
            match send(login).await {
                Ok(reply) if reply.status != StatusCode::UNAUTHORIZED => return Ok(reply),
                Ok(_) => {}
                // Swift may reject an upload by closing the connection before it has read the body.
                Err(error) => {
                    *self.cached_login() = None;
                    return Err(error);
                }
            }
        }
        send(self.log_in().await?).await
    }
}

fn required(reply: &Reply, name: &str) -> Result<String, BackendError> {
    reply
        .header(name)
        .map(str::to_owned)
        .ok_or_else(|| BackendError::failed(format_args!("the response has no header {name}")))
}

fn public_object_store<'a>(document: &'a Value, region: Option<&str>) -> Option<&'a str> {
    let services =
        document["token"]["catalog"].as_array()?.iter().filter(|service| service["type"] == "object-store");
    let mut endpoints = services.filter_map(|service| service["endpoints"].as_array()).flatten();
    let fits = |endpoint: &&Value| {
        endpoint["interface"] == "public" && region.is_none_or(|region| endpoint["region"] == region)
    };
    endpoints.find(fits)?["url"].as_str()
}

impl Backend for Swift {
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            self.call(Method::PUT, &format!("/{name}"), None, pieces).await?.success().map(drop)
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BackendError>> {
        Box::pin(async move {
            let reply = self.call(Method::GET, &format!("/{name}"), Some(&range), Vec::new()).await?;
            if reply.status == StatusCode::NOT_FOUND {
                Err(BackendError::NotFound)
            } else {
                reply.into_range(&range)
            }
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let reply = self.call(Method::DELETE, &format!("/{name}"), None, Vec::new()).await?;
            if reply.status == StatusCode::NOT_FOUND { Ok(()) } else { reply.success().map(drop) }
        })
    }

    fn list<'a>(
        &'a self,
        folder: &'a str,
        after: Option<&'a str>,
        max: usize,
    ) -> BoxFuture<'a, Result<NamePage, BackendError>> {
        Box::pin(async move {
            let [prefix, marker] = [&format!("{folder}/"), after.unwrap_or_default()]
                .map(|text| encode_uri(text.as_bytes(), false));
            let query = format!("?format=json&limit={max}&prefix={prefix}&marker={marker}");
            let reply = self.call(Method::GET, &query, None, Vec::new()).await?.success()?;
            let entries: Vec<Value> = match reply.status {
                StatusCode::NO_CONTENT => Vec::new(),
                _ => serde_json::from_slice(&reply.body)
                    .map_err(|_| BackendError::failed("the response is not a listing of Swift"))?,
            };
            let names =
                entries.iter().filter_map(|entry| entry["name"].as_str()).map(str::to_owned).collect();
            Ok(NamePage { names, has_more: entries.len() >= max })
        })
    }

    fn check_suitable(&self) -> BoxFuture<'_, Result<(), BackendError>> {
        Box::pin(async move {
            let reply = self.call(Method::HEAD, "", None, Vec::new()).await?;
            if reply.status == StatusCode::NOT_FOUND {
                return Err(BackendError::failed(format_args!(
                    "the container {} does not exist",
                    self.endpoint.container
                )));
            }
            let reply = reply.success()?;
            match ["x-versions-location", "x-history-location", "x-versions-enabled"]
                .iter()
                .any(|name| reply.header(name).is_some())
            {
                true => Err(BackendError::failed(
                    "the container has versioning, so deletions would free no space: use another one",
                )),
                false => Ok(()),
            }
        })
    }
}
