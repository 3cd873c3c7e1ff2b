//! The sign-in of root, operators and auditors, and the admin calls that their browsers make.

use std::net::IpAddr;

use axum::response::Response;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::Method;
use maud::{Markup, html};
use mucura_admin_api::Role;
use mucura_identity::operators::{self, KeyProof, Operator, Power};
use mucura_identity::{AccountError, Message};
use mucura_metadata::accounts::AdminRole;
use mucura_people::ServiceError;
use mucura_s3_wire::encode_listed;
use mucura_types::{NodeId, Timestamp};

use crate::api::failure;
use crate::layout::redirect;
use crate::pages::Page;
use crate::sign_in::NEXT_OPERATE;
use crate::visit::{Cookie, Visit};

pub(crate) const KEY_PATH: &str = "/auth/key";
pub(crate) const CALL_PATH: &str = "/api/admin/";

/// The admin API of this node. It checks the role, and notes the call in the audit log.
pub trait AdminApi: Send + Sync {
    fn call(&self, request: AdminRequest) -> BoxFuture<'_, Response>;
}

/// A call of an operator whose session has been verified.
pub struct AdminRequest {
    pub user: String,
    pub role: Role,
    pub address: Option<IpAddr>,
    pub method: Method,
    pub name: String,
    /// The node that the call is for; `None` if any node will do.
    pub node: Option<NodeId>,
    pub body: Bytes,
}

/// A link that signs in with the root key or an admin key. It can be valid for up to seven days.
pub fn sign_in_link(console_url: &str, (access_key, secret_key): (&str, &str), until: Timestamp) -> String {
    let proof = operators::link_proof(secret_key, until);
    format!("{console_url}{KEY_PATH}?link={}.{proof}.{}", until.0, encode_listed(access_key))
}

pub(crate) fn role(operator: &Operator) -> Role {
    match operator.power {
        Power::Root(_) => Role::Root,
        Power::Role(AdminRole::Operator) => Role::Operator,
        Power::Role(AdminRole::HelpDesk) => Role::HelpDesk,
        Power::Role(AdminRole::Auditor) => Role::Auditor,
    }
}

/// Whether `console.operator_networks` has the address of the browser.
pub(crate) fn is_admitted(visit: &Visit) -> bool {
    let networks = &visit.console.config.operator_networks;
    visit.address().is_some_and(|address| networks.iter().any(|network| network.contains(address)))
}

/// The operator who is signed in in this browser, if the session is still valid. This works without a quorum.
pub(crate) async fn of(visit: &Visit) -> Result<Option<Operator>, ServiceError> {
    let Some(cookie) = visit.cookie(Cookie::Operator).filter(|_| is_admitted(visit)) else { return Ok(None) };
    match visit.service().read_available(move |accounts| operators::session(accounts, &cookie)).await {
        Err(ServiceError::Account(AccountError::Denied(_))) => Ok(None),
        found => found.map(Some),
    }
}

/// Leads from other pages to the form, for those who can use it.
pub(crate) fn link(visit: &Visit) -> Markup {
    html! {
        @if is_admitted(visit) {
            p.hint {
                a href={ (visit.console.config.url) "/sign-in?next=" (NEXT_OPERATE) } {
                    (visit.say("Sign in as an operator", "Se connecter comme opérateur", "以运维人员身份登录"))
                }
            }
        }
    }
}

pub(crate) fn form(visit: &Visit, error: Option<&ServiceError>) -> Response {
    let hint = visit.say(
        "Use the admin key that came with your role, or the root key.",
        "Utilisez la clé d’administration reçue avec votre rôle, ou la clé root.",
        "请使用随角色分配给您的管理密钥，或 root 密钥。",
    );
    let content = html! {
        p { (hint) }
        form method="post" action={ (KEY_PATH) "?next=" (NEXT_OPERATE) } {
            label {
                (visit.say("Access key", "Clé d’accès", "访问密钥"))
                input name="access_key" value=(visit.field("access_key")) autocomplete="section-operator username"
                    autocapitalize="none" spellcheck="false" required;
            }
            label {
                (visit.say("Secret key", "Clé secrète", "密钥口令"))
                input type="password" name="secret_key" autocomplete="section-operator current-password" required;
            }
            button { (visit.say("Sign in", "Se connecter", "登录")) }
        }
    };
    visit.page(
        visit.say("Sign in as an operator", "Se connecter comme opérateur", "以运维人员身份登录"),
        error,
        content,
    )
}

pub(crate) async fn with_secret(visit: &Visit) -> Page {
    let proof = KeyProof::Secret(visit.field("secret_key").trim().to_owned());
    Ok(sign_in(visit, visit.field("access_key").trim(), proof, "/operate").await)
}

pub(crate) async fn with_link(visit: &Visit) -> Page {
    let link = visit.query("link").unwrap_or_default();
    let [until, proof, access_key] = Vec::from_iter(link.splitn(3, '.'))[..] else {
        return Ok(form(visit, None));
    };
    let proof =
        KeyProof::Link { until: Timestamp(until.parse().unwrap_or_default()), proof: proof.to_owned() };
    Ok(sign_in(visit, access_key, proof, "/files").await)
}

async fn sign_in(visit: &Visit, access_key: &str, proof: KeyProof, next: &str) -> Response {
    let access_key = access_key.to_owned();
    let result = match is_admitted(visit) {
        true => {
            visit
                .service()
                .read_available(move |accounts| operators::sign_in(accounts, &access_key, &proof))
                .await
        }
        false => {
            let message =
                "operators cannot sign in from your address; see the setting console.operator_networks";
            Err(AccountError::Forbidden(Message::because("OperatorKeyRejected", message)).into())
        }
    };
    visit.note_operator("OperatorSignIn", result.as_ref().map(|(operator, _)| operator));
    match result {
        Ok((_, cookie)) => redirect(next, [visit.set_cookie(Cookie::Operator, &cookie)]),
        Err(error) => form(visit, Some(&error)),
    }
}

pub(crate) async fn sign_out(visit: &Visit) -> Result<(), ServiceError> {
    let Some(operator) = of(visit).await? else { return Ok(()) };
    visit.note_operator("OperatorSignOut", Ok(&operator));
    let change = visit.service().change(move |plan| {
        operators::sign_out(plan, &operator);
        Ok(())
    });
    change.await
}

pub(crate) async fn call(visit: &Visit, name: &str) -> Response {
    match request(visit, name).await {
        Ok(request) => visit.console.admin.call(request).await,
        Err(error) => failure(&error),
    }
}

async fn request(visit: &Visit, name: &str) -> Result<AdminRequest, ServiceError> {
    visit.check_script()?;
    let operator = of(visit).await?.ok_or(AccountError::NotSignedIn)?;
    let node = visit.query("node").map(|node| node.parse()).transpose();
    Ok(AdminRequest {
        role: role(&operator),
        user: operator.name,
        address: visit.address(),
        method: visit.parts.method.clone(),
        name: name.to_owned(),
        node: node.map_err(|_| AccountError::Invalid("`node` must be the number of a node".into()))?,
        body: visit.body.clone(),
    })
}
