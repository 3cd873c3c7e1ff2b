//! The driver for a container of OpenStack Swift.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, StatusCode};
use mucura_runtime::BoxFuture;
use mucura_s3_wire::encode_uri;
use mucura_types::{Backoff, SwiftEndpoint};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::backend::{Backend, BackendError, NamePage};
use crate::http_client::{HttpClient, Reply, range_header};

/// The pause after a login has failed.
const LOGIN_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
/// The pause after the password was rejected. Keystone may lock an account after a few such attempts.
const REJECTED_BACKOFF: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(900));

pub(crate) struct Swift {
    http: HttpClient,
    endpoint: SwiftEndpoint,
    password: String,
    state: Mutex<LoginState>,
    /// One request logs in at a time, and the others use its result.
    login_turn: Semaphore,
}

#[derive(Default)]
struct LoginState {
    login: Option<Arc<Login>>,
    failures: u32,
    /// Why the last login failed, and when the next may be tried.
    pause: Option<(BackendError, Instant)>,
}

struct LoginFailure {
    error: BackendError,
    is_rejected: bool,
}

impl From<BackendError> for LoginFailure {
    fn from(error: BackendError) -> Self {
        Self { error, is_rejected: false }
    }
}

fn accepted(reply: Reply) -> Result<Reply, LoginFailure> {
    let is_rejected = matches!(reply.status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
    reply.success().map_err(|error| LoginFailure { error, is_rejected })
}

struct Login {
    token: String,
    storage_url: String,
}

impl Swift {
    pub(crate) fn new(http: HttpClient, endpoint: SwiftEndpoint, password: &str) -> Self {
        Self {
            http,
            endpoint,
            password: password.to_owned(),
            state: Mutex::default(),
            login_turn: Semaphore::new(1),
        }
    }

    fn state(&self) -> MutexGuard<'_, LoginState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn exchange(&self, request: http::Result<Request<Vec<Bytes>>>) -> Result<Reply, BackendError> {
        self.http.send(request.map_err(BackendError::failed)?).await?.collect().await
    }

    /// Returns the current login, and logs in if there is none and the pause after the last failure is over.
    async fn login(&self) -> Result<Arc<Login>, BackendError> {
        let _turn = self.login_turn.acquire().await;
        match &*self.state() {
            LoginState { login: Some(login), .. } => return Ok(login.clone()),
            LoginState { pause: Some((error, until)), .. } if Instant::now() < *until => {
                return Err(error.clone());
            }
            _ => {}
        }
        let result = self.log_in().await;
        let mut state = self.state();
        match result {
            Ok(login) => {
                let login = Arc::new(login);
                *state = LoginState { login: Some(login.clone()), ..LoginState::default() };
                Ok(login)
            }
            Err(LoginFailure { error, is_rejected }) => {
                let error = BackendError::failed(format_args!("log in: {error}"));
                let delay = if is_rejected { REJECTED_BACKOFF } else { LOGIN_BACKOFF }.delay(state.failures);
                state.pause = Some((error.clone(), Instant::now() + delay));
                state.failures = state.failures.saturating_add(1);
                Err(error)
            }
        }
    }

    /// Forgets a login, unless another request has replaced it already.
    fn forget(&self, login: &Arc<Login>) {
        self.state().login.take_if(|current| Arc::ptr_eq(current, login));
    }

    async fn log_in(&self) -> Result<Login, LoginFailure> {
        let login = match &self.endpoint.project {
            None => self.log_in_at_swift().await?,
            Some(project) => self.log_in_at_keystone(project).await?,
        };
        if self.endpoint.auth_url.starts_with("https:") && !login.storage_url.starts_with("https:") {
            return Err(
                BackendError::failed("the login uses HTTPS, but names a storage URL without it").into()
            );
        }
        Ok(login)
    }

    async fn log_in_at_swift(&self) -> Result<Login, LoginFailure> {
        let request = login_request(&self.endpoint.auth_url, &self.endpoint.user, &self.password);
        let reply = accepted(self.exchange(request.body(Vec::new())).await?)?;
        Ok(Login {
            token: required(&reply, "x-auth-token")?,
            storage_url: required(&reply, "x-storage-url")?,
        })
    }

    async fn log_in_at_keystone(&self, project: &str) -> Result<Login, LoginFailure> {
        let SwiftEndpoint { auth_url, user, domain, region, .. } = &self.endpoint;
        let user = json!({ "name": user, "domain": { "name": domain }, "password": self.password });
        let body = json!({ "auth": {
            "identity": { "methods": ["password"], "password": { "user": user } },
            "scope": { "project": { "name": project, "domain": { "name": domain } } },
        } });
        let url = format!("{}/v3/auth/tokens", auth_url.trim_end_matches('/').trim_end_matches("/v3"));
        let request =
            Request::post(url).header("content-type", "application/json").body(vec![body.to_string().into()]);
        let reply = accepted(self.exchange(request).await?)?;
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
        let login = self.login().await?;
        match send(login.clone()).await {
            Ok(reply) if reply.status != StatusCode::UNAUTHORIZED => return Ok(reply),
            Ok(_) => self.forget(&login),
            // Swift may reject an upload by closing the connection before it has read the body.
            Err(error) => {
                self.forget(&login);
                return Err(error);
            }
        }
        send(self.login().await?).await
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

    fn check_suitable<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let reply = self.call(Method::HEAD, "", None, Vec::new()).await?;
            if reply.status == StatusCode::NOT_FOUND {
                return Err(BackendError::failed(format_args!(
                    "the container {} does not exist",
                    self.endpoint.container
                )));
            }
            let reply = reply.success()?;
            let is_enabled =
                reply.header("x-versions-enabled").is_some_and(|value| value.eq_ignore_ascii_case("true"));
            match is_enabled
                || ["x-versions-location", "x-history-location"]
                    .iter()
                    .any(|name| reply.header(name).is_some())
            {
                true => Err(BackendError::unsuitable(
                    "the container has versioning, so deletions would free no space: use another one",
                )),
                false => Ok(()),
            }
        })
    }
}

fn login_request(url: &str, user: &str, password: &str) -> http::request::Builder {
    Request::get(url).header("x-auth-user", user.as_bytes()).header("x-auth-key", password.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_and_a_password_beyond_ascii_are_sent_as_utf8() {
        let request = login_request("http://swift/auth", "équipe:李", "clé").body(()).unwrap();
        assert_eq!(request.headers()["x-auth-user"], "équipe:李");
        assert_eq!(request.headers()["x-auth-key"], "clé");
    }
}
