//! Routes the requests to the console's port, and sets the headers that protect every response.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::{HeaderName, HeaderValue, StatusCode, header};
use mucura_access::policy::Network;
use mucura_admin_api::self_service::{DEVICE_PATH, PATH_PREFIX, TOKEN_PATH};
use mucura_dav::Dav;
use mucura_people::{AccountService, CALLBACK_PATH, CERTIFICATE_PATH};
use mucura_store::ForwardedRequests;
use mucura_telemetry::AuditLog;
use mucura_types::{NodeId, SiteId};
use tokio::sync::Semaphore;

use crate::forwarded::FromOtherSites;
use crate::language::{LANGUAGE_COOKIE, Language};
use crate::operator::AdminApi;
use crate::visit::Visit;
use crate::{
    address, api, app, assets, certificate, demo, device, gateway, layout, link, operator, pages,
    password_reset, session, sign_in, sync, zip,
};

pub(crate) const SECURITY_POLICY: &str = "default-src 'none'; style-src 'self'; font-src 'self'; img-src data:; form-action 'self'; frame-ancestors 'none'; base-uri 'none'";
/// No bucket can have this name, so the grid port can serve it.
const STORAGE_REPORT_PATH: &str = "/.mucura/srr.json";

const HEADERS: [(HeaderName, &str); 5] = [
    (header::CONTENT_SECURITY_POLICY, SECURITY_POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CACHE_CONTROL, "no-store"),
    // With `no-referrer`, browsers would also hide the origin of the console's own forms.
    (header::REFERRER_POLICY, "same-origin"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// What the console tells users about the site.
pub struct ConsoleConfig {
    /// The origin at which browsers reach the console, without a slash at its end.
    pub url: String,
    pub s3_url: String,
    pub region: String,
    pub site: SiteId,
    pub node: NodeId,
    /// Where root, operators and auditors may use the console.
    pub operator_networks: Vec<Network>,
    /// `None` if the node keeps no audit log.
    pub audit: Option<Arc<AuditLog>>,
}

/// The console of a node.
pub struct Console {
    pub(crate) config: ConsoleConfig,
    pub(crate) service: AccountService,
    pub(crate) dav: Dav,
    pub(crate) admin: Arc<dyn AdminApi>,
    /// One permit for each byte that the directories of zip archives may take.
    pub(crate) zip_memory: Arc<Semaphore>,
}

impl Console {
    pub fn new(
        config: ConsoleConfig,
        service: AccountService,
        dav: Dav,
        admin: Arc<dyn AdminApi>,
    ) -> Arc<Self> {
        let zip_memory = Arc::new(Semaphore::new(zip::DIRECTORY_BYTES_MAX));
        Arc::new(Self { config, service, dav, admin, zip_memory })
    }

    pub fn router(self: &Arc<Self>) -> Router {
        Router::new().fallback(serve).with_state(self.clone())
    }

    /// What serves the requests that linked sites forward. It does not need the console's port.
    pub fn for_other_sites(self: &Arc<Self>) -> Arc<dyn ForwardedRequests> {
        Arc::new(FromOtherSites(self.clone()))
    }

    /// Adds the console's page for certificates, its style sheet and the storage resource report to the router of the grid port.
    pub fn on_grid_port(console: Router, grid: Router) -> Router {
        let console = axum::routing::any_service(console);
        grid.route(CERTIFICATE_PATH, console.clone())
            .route(STORAGE_REPORT_PATH, console.clone())
            .route(layout::STYLE_PATH, console)
    }

    pub(crate) fn site_name(&self) -> &str {
        &self.service.config().site_name
    }
}

async fn serve(State(console): State<Arc<Console>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let mut visit = Visit { console, parts, body: Bytes::new() };
    let chosen = visit.query("lang").and_then(|tag| Language::of_tag(&tag));
    let path = visit.parts.uri.path();
    let is_of_program = ["/api/", DEVICE_PATH, TOKEN_PATH].iter().any(|start| path.starts_with(start));
    let mut response = match path.starts_with(gateway::S3_PATH) {
        true => Box::pin(gateway::serve(visit, body)).await,
        false if sync::is_webdav(&visit) => Box::pin(sync::serve_webdav(visit, body)).await,
        false => match visit.read_body(body).await {
            Ok(()) => Box::pin(route(&visit)).await,
            Err(error) if is_of_program => api::failure(&error),
            Err(error) => pages::failure(&visit, &error),
        },
    };
    let cookie = chosen
        .map(|chosen| format!("{LANGUAGE_COOKIE}={}; Path=/; Max-Age=31536000; SameSite=Lax", chosen.tag()));
    if let Some(cookie) = cookie.and_then(|cookie| HeaderValue::from_bytes(cookie.as_bytes()).ok()) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn route(visit: &Visit) -> Response {
    let (method, path) = (visit.parts.method.as_str(), visit.parts.uri.path());
    if let Some(name) = path.strip_prefix(PATH_PREFIX) {
        return api::serve(visit, name).await;
    }
    if let Some(name) = path.strip_prefix(operator::CALL_PATH) {
        return operator::call(visit, name).await;
    }
    if path.starts_with(link::LINK_PATH) || path.starts_with(link::VISIT_PATH) {
        return link::serve(visit).await;
    }
    if let Some(response) = Box::pin(sync::serve_api(visit)).await {
        return response;
    }
    let page = match (method, path) {
        ("GET", STORAGE_REPORT_PATH) => return certificate::storage_report(visit).await,
        ("GET", session::SESSION_PATH) => return session::serve(visit).await,
        ("POST", DEVICE_PATH) => return device::begin(visit).await,
        ("POST", CERTIFICATE_PATH) => return certificate::confirm_device(visit).await,
        ("POST", TOKEN_PATH) => return device::token(visit).await,
        ("GET" | "HEAD", layout::STYLE_PATH | layout::FIRST_STYLE_PATH) => {
            return ([(header::CONTENT_TYPE, "text/css")], layout::style(&visit.console)).into_response();
        }
        ("GET" | "HEAD", _) => Box::pin(get(visit, path)).await,
        ("POST", _) => Box::pin(post(visit, path)).await,
        _ => return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "GET, HEAD, POST")]).into_response(),
    };
    page.unwrap_or_else(|error| pages::failure(visit, &error))
}

async fn get(visit: &Visit, path: &str) -> pages::Page {
    if let Some(issuer) = path.strip_prefix(sign_in::ISSUER_PATH) {
        return sign_in::begin(visit, issuer).await;
    }
    if let Some(secret) = path.strip_prefix(sign_in::INVITATION_PATH) {
        return sign_in::invitation(visit, secret, None).await;
    }
    if let Some(secret) = path.strip_prefix(password_reset::LINK_PATH) {
        return Ok(password_reset::open(visit, secret, None).await);
    }
    if let Some(name) = path.strip_prefix(assets::ASSET_PATH) {
        return Ok(assets::serve(visit, name));
    }
    match path {
        "/" => pages::first(visit).await,
        _ if app::is_view(path) => Ok(pages::view(visit)),
        app::VIEWER_PATH => Ok(app::viewer(visit)),
        pages::ACCOUNT_PATH => pages::account(visit).await,
        operator::KEY_PATH => operator::with_link(visit).await,
        "/sign-in" => sign_in::form(visit, None).await,
        password_reset::REQUEST_PATH => Ok(password_reset::form(visit, None)),
        demo::PATH => demo::sign_in(visit).await,
        address::PATH => address::show(visit).await,
        CALLBACK_PATH => sign_in::callback(visit).await,
        certificate::BEGIN_PATH => certificate::begin(visit).await,
        CERTIFICATE_PATH => certificate::show(visit).await,
        certificate::RETURN_PATH => certificate::callback(visit).await,
        "/device" => device::form(visit, None).await,
        sync::login::PAGE_PATH => sync::login::page(visit).await,
        _ => Err(pages::no_such_page()),
    }
}

async fn post(visit: &Visit, path: &str) -> pages::Page {
    visit.check_origin()?;
    if let Some(secret) = path.strip_prefix(sign_in::INVITATION_PATH) {
        return sign_in::accept_invitation(visit, secret).await;
    }
    if let Some(secret) = path.strip_prefix(password_reset::LINK_PATH) {
        return password_reset::complete(visit, secret).await;
    }
    match path {
        password_reset::REQUEST_PATH => Ok(password_reset::request(visit).await),
        "/sign-in" => sign_in::with_password(visit).await,
        operator::KEY_PATH => operator::with_secret(visit).await,
        address::PATH => address::submit(visit).await,
        "/sign-out" => sign_in::sign_out(visit).await,
        "/password" => sign_in::change_password(visit).await,
        "/device" => device::confirm(visit).await,
        sync::login::PAGE_PATH => sync::login::approve(visit).await,
        _ => Err(pages::no_such_page()),
    }
}
