//! The sync endpoint at the console's address: what the Nextcloud clients ask about the server and the user, and the way
//! of their WebDAV requests to the S3 front end.

pub(crate) mod login;

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use http::{Method, StatusCode, header};
use mucura_identity::{AccountError, Principal, authenticate, sync_login};
use mucura_metadata::usage::Allowance;
use mucura_people::ServiceError;
use mucura_s3::BASIC_CHALLENGE;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::dav::{DirectCredential, is_from_web_page};
use serde_json::{Value, json};

use crate::api::{self, failure};
use crate::gateway;
use crate::visit::Visit;

/// The version of the protocol, by which the clients choose their features. It is not Mucura's release.
const VERSION: u32 = 33;
const THEME_COLOUR: &str = "#a8461f";
const POLL_INTERVAL_MS: u32 = 30_000;

/// Windows also asks the root of a server whether it speaks WebDAV.
pub(crate) fn is_webdav(visit: &Visit) -> bool {
    let path = visit.parts.uri.path().trim_start_matches('/');
    path.starts_with("remote.php")
        || (path.is_empty()
            && visit.parts.method == Method::OPTIONS
            && visit.header(header::ORIGIN).is_none())
}

pub(crate) async fn serve_webdav(Visit { console, parts, .. }: Visit, body: Body) -> Response {
    let is_download = matches!(parts.method, Method::GET | Method::HEAD);
    let name = gateway::decode(parts.uri.path().rsplit('/').next().unwrap_or_default());
    let mut response = console.dav.serve_sync(Request::from_parts(parts, body)).await;
    // A stored page must not run as a script of the console.
    if is_download && response.status().is_success() {
        gateway::protect(&mut response, &name, None);
    }
    response
}

/// Serves the request if it belongs to the clients' protocol.
pub(crate) async fn serve_api(visit: &Visit) -> Option<Response> {
    let (method, path) = (visit.parts.method.as_str(), visit.parts.uri.path().trim_start_matches('/'));
    let (call, success) = match (method, path) {
        ("GET" | "HEAD", "status.php") => return Some(api::json(StatusCode::OK, &status())),
        ("GET" | "HEAD", "index.php/204") => return Some(StatusCode::NO_CONTENT.into_response()),
        ("POST", "index.php/login/v2") => return Some(login::begin(visit).await),
        ("POST", login::POLL_PATH) => return Some(login::poll(visit).await),
        _ => path
            .strip_prefix("ocs/v1.php/")
            .zip(Some(100))
            .or(path.strip_prefix("ocs/v2.php/").zip(Some(200)))?,
    };
    let data = match (method, call) {
        ("GET", "cloud/capabilities") => Ok(capabilities(visit)),
        ("GET", "cloud/user") => user(visit).await,
        ("DELETE", "core/apppassword") => log_out(visit).await,
        _ => return Some(StatusCode::NOT_FOUND.into_response()),
    };
    Some(match data {
        Ok(data) => {
            let meta = json!({"status": "ok", "statuscode": success, "message": "OK"});
            api::json(StatusCode::OK, &json!({"ocs": {"meta": meta, "data": data}}))
        }
        Err(ServiceError::Account(AccountError::Denied(_) | AccountError::NotSignedIn)) => {
            (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, BASIC_CHALLENGE)]).into_response()
        }
        Err(error) => failure(&error),
    })
}

fn status() -> Value {
    json!({
        "installed": true, "maintenance": false, "needsDbUpgrade": false, "extendedSupport": false, "edition": "",
        "version": format!("{VERSION}.0.0.0"), "versionstring": format!("{VERSION}.0.0"), "productname": "Mucura",
    })
}

fn capabilities(visit: &Visit) -> Value {
    json!({
        "version": {
            "major": VERSION, "minor": 0, "micro": 0, "string": format!("{VERSION}.0.0"),
            "edition": "", "extendedSupport": false,
        },
        "capabilities": {
            "core": {"pollinterval": POLL_INTERVAL_MS, "webdav-root": "remote.php/webdav", "status": status()},
            "dav": {"chunking": "1.0"},
            "files": {"bigfilechunking": true},
            "files_sharing": {"api_enabled": false, "resharing": false},
            // By the preferred type, the client also decides whether a download differs from its own file.
            "checksums": {"supportedTypes": ["MD5", "Adler32"], "preferredUploadType": "MD5"},
            "uploadConflictFiles": true,
            "theming": {"name": format!("Mucura {}", visit.console.site_name()), "slogan": "", "color": THEME_COLOUR},
        },
    })
}

/// The user and the access key of the request's password.
async fn caller(visit: &Visit) -> Result<(Principal, String), ServiceError> {
    let head = RequestHead::from(&visit.parts);
    let credential = DirectCredential::of(&head).ok().flatten().filter(|_| !is_from_web_page(&head));
    let Some(DirectCredential::Basic { access_key, secret }) = credential else {
        return Err(AccountError::NotSignedIn.into());
    };
    let key = access_key.clone();
    Ok((
        visit.service().read(move |accounts| authenticate::with_secret(accounts, &key, &secret)).await?,
        access_key,
    ))
}

async fn user(visit: &Visit) -> Result<Value, ServiceError> {
    let (Principal { user, name, .. }, _) = caller(visit).await?;
    let allowance =
        visit.service().read(move |accounts| Ok(Allowance::of_owner(accounts.view, accounts.site, user)?));
    let allowance = allowance.await?;
    let [limit, free] =
        [allowance.quota.bytes, allowance.bytes_left()].map(|bytes| bytes.map_or(json!(-3), Value::from));
    let quota = json!({"used": allowance.usage.total().bytes, "free": free, "total": limit, "quota": limit});
    Ok(json!({"id": name, "display-name": name, "displayname": name, "enabled": true, "quota": quota}))
}

async fn log_out(visit: &Visit) -> Result<Value, ServiceError> {
    let (person, access_key) = caller(visit).await?;
    let caller = person.clone();
    let deleted = visit.service().change(move |plan| sync_login::log_out(plan, &caller, &access_key)).await;
    visit.note("DisconnectSyncClient", Some(&person), None, deleted.as_ref().err());
    deleted.map(|()| json!([]))
}
