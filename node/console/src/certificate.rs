//! The pages with which people sign in with a certificate. [`show`], [`confirm_device`] and [`storage_report`] are served on the
//! grid port, and the others on the console's.

use axum::response::Response;
use http::StatusCode;
use mucura_admin_api::self_service::Done;
use mucura_identity::certificates::Certified;
use mucura_identity::{AccountError, Message};
use mucura_people::ServiceError;
use mucura_s3::ClientChain;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::dav::is_from_web_page;

use crate::api::{failure, json};
use crate::layout::redirect;
use crate::pages::Page;
use crate::sign_in;
use crate::visit::{Cookie, Visit};

pub(crate) const BEGIN_PATH: &str = "/auth/x509";
pub(crate) const RETURN_PATH: &str = "/auth/x509/callback";

/// Sends the browser to the grid port.
pub(crate) async fn begin(visit: &Visit) -> Page {
    let linking = sign_in::linking(visit).await?;
    let (url, flow) = visit.service().begin_certificate_sign_in(sign_in::next(visit), linking).await?;
    Ok(redirect(&url, [visit.set_cookie(Cookie::Flow, &flow)]))
}

async fn holder(visit: &Visit) -> Result<Certified, ServiceError> {
    let chain = visit.parts.extensions.get::<ClientChain>();
    let chain = chain.filter(|_| !is_from_web_page(&RequestHead::from(&visit.parts)));
    let message = "no certificate was presented; import yours into the browser, and restart the browser";
    visit
        .service()
        .certified(
            chain
                .ok_or_else(|| AccountError::Forbidden(Message::because("NoCertificate", message)))?
                .0
                .clone(),
        )
        .await
}

/// Verifies the browser's certificate, and sends the browser back to the console.
pub(crate) async fn show(visit: &Visit) -> Page {
    let holder = holder(visit).await;
    let holder = holder.inspect_err(|error| visit.note("SignIn", None, None, Some(error)))?;
    let ticket = visit.service().certificate_ticket(holder, visit.query("state").unwrap_or_default()).await?;
    Ok(redirect(&format!("{}{RETURN_PATH}?ticket={ticket}", visit.console.config.url), []))
}

pub(crate) async fn callback(visit: &Visit) -> Page {
    let texts = (visit.cookie(Cookie::Flow).unwrap_or_default(), visit.query("ticket").unwrap_or_default());
    sign_in::conclude(visit, visit.service().finish_certificate_sign_in(texts, visit.person().await?).await)
}

/// Gives the storage resource report to any holder of a trusted certificate, as WLCG's collectors have no account.
pub(crate) async fn storage_report(visit: &Visit) -> Response {
    let report = async {
        holder(visit).await?;
        crate::describe::reports::storage(visit.service(), &visit.console.config.s3_url).await
    };
    report.await.map_or_else(|error| failure(&error), |report| json(StatusCode::OK, &report))
}

/// Confirms the code of `mucuractl login --proxy`.
pub(crate) async fn confirm_device(visit: &Visit) -> Response {
    let confirmed =
        async { visit.service().confirm_device_with(holder(visit).await?, visit.field("code")).await };
    let confirmed = confirmed.await;
    visit.note("ConfirmDevice", confirmed.as_ref().ok(), None, confirmed.as_ref().err());
    confirmed.map_or_else(|error| failure(&error), |_| json(StatusCode::OK, &Done {}))
}
