//! Forwards the calls of the self-service API that need the home site, and serves all requests that other sites forward.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http::header;
use mucura_admin_api::self_service::PATH_PREFIX;
use mucura_identity::deferred::DeferredCredential;
use mucura_identity::{Principal, ROOT_USER};
use mucura_people::ServiceError;
use mucura_s3::Connection;
use mucura_s3::forward::{ForwardedCaller, from_http, head_of, to_http, to_pairs};
use mucura_s3::front_end::to_failure;
use mucura_store::{
    ForwardedApi, ForwardedBody, ForwardedRequest, ForwardedRequests, ForwardedResponse, StoreError,
};

use crate::api;
use crate::console::Console;
use crate::files::BrowserFiles;
use crate::visit::Visit;

/// A sign-in at a linked site counts for these calls and no others. None of them makes a credential.
const FORWARDED_CALLS: [&str; 6] = [
    "ChangeOwnLink",
    "CreateManagedBucket",
    "KeepFolder",
    "SetManagedMember",
    "SetOwnTrashPeriod",
    "UnlinkOwnIdentity",
];

impl Visit {
    pub(crate) fn forwarded(&self) -> Option<&ForwardedCaller> {
        self.parts.extensions.get()
    }

    /// Has the home site serve a call that has failed here with `error`, if that is the reason.
    pub(crate) async fn forward(
        &self,
        name: &str,
        caller: &Principal,
        error: ServiceError,
    ) -> Result<Response, ServiceError> {
        let may_forward =
            FORWARDED_CALLS.contains(&name) && caller.user != ROOT_USER && self.forwarded().is_none();
        let Some(home) = error.reason().filter(|reason| may_forward && reason.code == "OtherSiteDecides")
        else {
            return Err(error);
        };
        let request = ForwardedRequest {
            api: ForwardedApi::SelfService,
            id: None,
            method: self.parts.method.to_string(),
            target: format!("{PATH_PREFIX}{name}"),
            headers: to_pairs(&self.client_headers()),
            source_ip: self.address(),
            is_secure: self.parts.extensions.get::<Connection>().is_some_and(|connection| connection.secure),
            credential: Some(DeferredCredential::of(caller)),
            signature: None,
        };
        let body = stream::iter([Ok(self.body.clone())]).boxed();
        match self.service().store().forward((&home.value, Vec::new()), request, body).await {
            Ok(response) => {
                let (status, headers) = head_of(&response);
                Ok((status, headers, response.body).into_response())
            }
            Err(StoreError::Elsewhere) => Err(error),
            Err(other) => Err(other.into()),
        }
    }
}

pub(crate) struct FromOtherSites(pub(crate) Arc<Console>);

impl ForwardedRequests for FromOtherSites {
    fn serve(
        &self,
        from: String,
        request: ForwardedRequest,
        body: ForwardedBody<'static>,
    ) -> BoxFuture<'_, Option<ForwardedResponse>> {
        Box::pin(async move { Some(from_http(self.respond(from, request, body).await?).await) })
    }
}

impl FromOtherSites {
    async fn respond(
        &self,
        from: String,
        request: ForwardedRequest,
        body: ForwardedBody<'static>,
    ) -> Option<Response> {
        let (console, api) = (&self.0, request.api);
        let name = request.target.strip_prefix(PATH_PREFIX);
        let call =
            FORWARDED_CALLS.into_iter().find(|known| api == ForwardedApi::SelfService && name == Some(known));
        if call.is_none()
            && (api == ForwardedApi::SelfService || !["PUT", "DELETE"].contains(&&*request.method))
        {
            return None;
        }
        let credential = request.credential.clone();
        let caller = console.service.read(move |accounts| {
            credential.clone().map(|credential| credential.forwarded(accounts, call.is_some())).transpose()
        });
        let caller = match caller.await {
            Ok(caller) => caller,
            Err(error) if call.is_some() => return Some(api::failure(&error)),
            Err(error) => {
                let error = to_failure(error, None).into_s3();
                let xml = error.to_xml("", request.id.as_deref().unwrap_or_default(), "");
                return Some(
                    (error.status(), [(header::CONTENT_TYPE, "application/xml")], xml).into_response(),
                );
            }
        };
        let request = to_http(from, request, caller, body)?;
        let files = console.dav.files();
        Some(match (call, api) {
            (Some(name), _) => {
                let (parts, body) = request.into_parts();
                let mut visit = Visit { console: console.clone(), parts, body: Bytes::new() };
                match visit.read_body(body).await {
                    Ok(()) => api::serve(&visit, name).await,
                    Err(error) => api::failure(&error),
                }
            }
            (None, ForwardedApi::Browser) => {
                files.s3().serve(request, Arc::new(BrowserFiles(files.clone()))).await
            }
            (None, _) => console.dav.serve_s3(request).await,
        })
    }
}
