//! Authenticates a call of the self-service API, checks its role, and runs its handler.

mod computers;
mod files;
mod handlers;
mod keeping;
mod storage;

use axum::response::{IntoResponse as _, Response};
use futures_util::future::BoxFuture;
use http::{HeaderName, Method, StatusCode, header};
use mucura_admin_api::self_service::PATH_PREFIX;
use mucura_admin_api::{Call, Role, self_service_openapi_text};
use mucura_identity::{AccountError, Caller, Message, Principal, ROOT_USER, authenticate};
use mucura_people::ServiceError;
use mucura_types::GroupRole;
use serde::Serialize;
use serde_json::Value;

use crate::console::Console;
use crate::error::to_api_error;
use crate::visit::Visit;

const JSON: [(HeaderName, &str); 1] = [(header::CONTENT_TYPE, "application/json")];

/// The calls that root can make in the console.
const OF_ROOT: [&str; 5] =
    ["KeepFolder", "ListOwnDeletedFiles", "ListOwnTrash", "RestoreOwnObjects", "RestoreOwnVersion"];
/// The calls whose requests can name many files, and the size of their bodies.
const WITH_SELECTION: [&str; 2] = ["PlanOperation", "StartOperation"];
const SELECTION_BYTES_MAX: usize = 5 << 20;
/// The audit log gets this many items of a list in a request.
const NOTED_ITEMS_MAX: usize = 100;

/// Executes a call for the user who made it.
trait Handler: Call {
    fn handle(
        self,
        console: &Console,
        caller: Caller,
    ) -> impl Future<Output = Result<Self::Answer, ServiceError>> + Send;
}

struct Route {
    name: &'static str,
    method: Method,
    role: Role,
    /// Whether a body is a request of this call.
    is_well_formed: fn(&[u8]) -> bool,
    run: Run,
}

type Run = for<'a> fn(&'a Visit, Principal) -> BoxFuture<'a, Result<Response, ServiceError>>;

impl Route {
    const fn to<C: Handler>() -> Self {
        Self::with::<C>(run::<C>)
    }

    const fn with<C: Call>(run: Run) -> Self {
        Self {
            name: C::NAME,
            method: C::METHOD,
            role: C::ROLE,
            is_well_formed: |body| parse::<C>(body).is_ok(),
            run,
        }
    }
}

fn routes() -> impl Iterator<Item = &'static Route> {
    [handlers::ROUTES, computers::ROUTES, storage::ROUTES, files::ROUTES, keeping::ROUTES]
        .into_iter()
        .flatten()
}

fn parse<C: Call>(body: &[u8]) -> Result<C, AccountError> {
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| AccountError::Invalid(format!("{}: {error}", C::NAME).into()))
}

fn run<C: Handler>(visit: &Visit, caller: Principal) -> BoxFuture<'_, Result<Response, ServiceError>> {
    Box::pin(async move {
        let request: C = parse(&visit.body)?;
        let caller = Caller { context: visit.policy_context(&caller)?, principal: caller };
        Ok(json(StatusCode::OK, &request.handle(&visit.console, caller).await?))
    })
}

pub(crate) fn json(status: StatusCode, body: &impl Serialize) -> Response {
    match serde_json::to_string(body) {
        Ok(text) => (status, JSON, text + "\n").into_response(),
        Err(error) => failure(&AccountError::Internal(error.to_string()).into()),
    }
}

pub(crate) fn failure(error: &ServiceError) -> Response {
    let error = to_api_error(error);
    (error.code.status(), JSON, format!("{}\n", serde_json::json!(error))).into_response()
}

/// The limit on the body of this request, if it is higher than usual. Only a signed-in caller gets that.
pub(crate) async fn higher_body_limit(visit: &Visit) -> Option<usize> {
    let name =
        visit.parts.uri.path().strip_prefix(PATH_PREFIX).filter(|name| WITH_SELECTION.contains(name))?;
    caller(visit, name).await.ok().map(|_| SELECTION_BYTES_MAX)
}

pub(crate) async fn serve(visit: &Visit, name: &str) -> Response {
    if name == "openapi.json" {
        return (JSON, self_service_openapi_text()).into_response();
    }
    let found = routes().find(|route| route.name == name && route.method == visit.parts.method);
    let Some(route) = found else {
        return failure(&AccountError::NotFound("there is no such call with this method".into()).into());
    };
    let caller = match caller(visit, name).await {
        Ok(caller) => caller,
        Err(error) => {
            visit.note(route.name, None, None, Some(&error));
            return failure(&error);
        }
    };
    visit.service().note_use(&caller);
    let is_manager = caller.groups.iter().any(|membership| membership.role == GroupRole::Manager);
    let result = match route.role == Role::User || (route.role == Role::GroupManager && is_manager) {
        true => match (route.run)(visit, caller.clone()).await {
            Err(error) => Box::pin(visit.forward(name, &caller, error)).await,
            done => done,
        },
        false => {
            Err(AccountError::Forbidden(Message::because("RoleNeeded", "you are not a manager of any group"))
                .into())
        }
    };
    let is_noted = route.method != Method::GET && !["GetOperation", "GetKeeping"].contains(&name);
    if is_noted && (route.is_well_formed)(&visit.body) {
        let request =
            serde_json::from_slice(&visit.body).ok().filter(Value::is_object).map(without_passwords);
        let refused_at_home =
            result.as_ref().ok().map(Response::status).filter(|status| !status.is_success());
        let refused_at_home = refused_at_home.map(|status| {
            AccountError::Conflict(format!("the home site has responded with {status}").into()).into()
        });
        visit.note(route.name, Some(&caller), request, result.as_ref().err().or(refused_at_home.as_ref()));
    } else if is_noted {
        // A password could be anywhere in such a body, and the parser's error quotes it.
        let malformed = AccountError::Invalid("the request is malformed".into()).into();
        visit.note(route.name, Some(&caller), None, Some(&malformed));
    }
    result.unwrap_or_else(|error| failure(&error))
}

/// The password of a link must not get into the audit log, wherever a client has put it.
fn without_passwords(mut request: Value) -> Value {
    for (name, value) in request.as_object_mut().into_iter().flatten() {
        *value = match value.take() {
            // A client can also send the options of a link as a list.
            hidden
                if (name == "password" && !hidden.is_null()) || (name == "options" && hidden.is_array()) =>
            {
                "(hidden)".into()
            }
            Value::Array(items) => items.into_iter().take(NOTED_ITEMS_MAX).collect(),
            other => without_passwords(other),
        };
    }
    request
}

async fn caller(visit: &Visit, name: &str) -> Result<Principal, ServiceError> {
    let forbidden = |message: &str| ServiceError::from(AccountError::Forbidden(message.into()));
    if let Some(forwarded) = visit.forwarded() {
        return Ok(Principal::clone(&forwarded.signer.as_ref().ok_or(AccountError::NotSignedIn)?.principal));
    }
    if let Some(authorization) = visit.header(header::AUTHORIZATION) {
        let bearer =
            authorization.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let (_, bearer) = bearer
            .ok_or_else(|| forbidden("access keys and session tokens cannot call this API; sign in"))?;
        let bearer = bearer.to_owned();
        return visit.service().read(move |accounts| authenticate::login_key(accounts, &bearer)).await;
    }
    if visit.parts.method != Method::GET {
        visit.check_origin()?;
    }
    let person = visit.owner_of_files().await?.ok_or(AccountError::NotSignedIn)?;
    visit.check_script()?;
    if person.user == ROOT_USER
        && !OF_ROOT.contains(&name)
        && !files::ROUTES.iter().any(|route| route.name == name)
    {
        return Err(AccountError::Forbidden(Message::because(
            "SignInNeeded",
            "root has no account; sign in as a user",
        ))
        .into());
    }
    Ok(person)
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_declared_call_has_a_handler_and_a_role_of_users() {
        let declared = mucura_admin_api::self_service::GROUPS.iter().flat_map(|(_, calls)| *calls);
        let mut declared = Vec::from_iter(declared.map(|call| call.name));
        let mut routed = Vec::from_iter(routes().map(|route| route.name));
        declared.sort_unstable();
        routed.sort_unstable();
        assert_eq!(declared, routed);
        assert!(routes().all(|route| [Role::User, Role::GroupManager].contains(&route.role)));
    }
}
