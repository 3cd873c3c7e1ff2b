//! The browser login of a sync client, and the page on which a person approves it.

use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, header};
use maud::{Markup, html};
use mucura_identity::computers::choices;
use mucura_identity::device::Collected;
use mucura_identity::sync_login::{self, LoginRequest};
use mucura_identity::{AccountError, Principal};
use mucura_people::ServiceError;
use serde_json::json;

use crate::api::{self, failure};
use crate::device::recently_signed_in;
use crate::layout::redirect;
use crate::pages::Page;
use crate::sign_in::NEXT_SYNC;
use crate::visit::{Cookie, Visit};

pub(super) const POLL_PATH: &str = "index.php/login/v2/poll";
pub(crate) const PAGE_PATH: &str = "/sync-login";

pub(super) async fn begin(visit: &Visit) -> Response {
    let agent = visit.parts.headers.get(header::USER_AGENT).map(|agent| agent.as_bytes());
    let device = device_of(&String::from_utf8_lossy(agent.unwrap_or_default())).to_owned();
    let (url, address) = (&visit.console.config.url, visit.address());
    match visit.service().read(move |accounts| sync_login::begin(accounts, &device, address)).await {
        Ok([token, request]) => {
            let poll = json!({"token": token, "endpoint": format!("{url}/{POLL_PATH}")});
            api::json(
                StatusCode::OK,
                &json!({"poll": poll, "login": format!("{url}{PAGE_PATH}?request={request}")}),
            )
        }
        Err(error) => failure(&error),
    }
}

/// Some versions of the client send the name of their computer, and others only that of its system.
fn device_of(agent: &str) -> &str {
    let system = agent
        .strip_prefix("Mozilla/5.0 (")
        .and_then(|rest| rest.split_once(") mirall").or(rest.split_once(") Nextcloud-")));
    system.map_or(agent, |(system, _)| system)
}

/// The client goes on polling for as long as it gets 404.
pub(super) async fn poll(visit: &Visit) -> Response {
    // The iOS app sends it in the query.
    let token = visit.query("token").unwrap_or_else(|| visit.field("token"));
    match visit.service().change(move |plan| sync_login::collect(plan, &token)).await {
        Ok(Collected::Key(key)) => {
            let server = &visit.console.config.url;
            api::json(
                StatusCode::OK,
                &json!({"server": server, "loginName": key.access_key, "appPassword": key.secret_key}),
            )
        }
        Ok(Collected::Pending | Collected::Used) | Err(ServiceError::Account(AccountError::Denied(_))) => {
            StatusCode::NOT_FOUND.into_response()
        }
        Err(error) => failure(&error),
    }
}

/// A cookie keeps the request while the person signs in or changes the language.
pub(crate) async fn page(visit: &Visit) -> Page {
    let text = visit.query("request").or_else(|| visit.cookie(Cookie::SyncLogin));
    ask(visit, text.unwrap_or_default(), None).await
}

async fn ask(visit: &Visit, text: String, error: Option<&ServiceError>) -> Page {
    let (title, signed) =
        (visit.say("Connect a computer", "Connecter un ordinateur", "连接计算机"), text.clone());
    let Some(request) = visit.service().read(move |accounts| sync_login::pending(accounts, &signed)).await?
    else {
        let advice = visit.say(
            "This request has expired or was already used. Start the login again in your sync client.",
            "Cette demande a expiré ou a déjà servi. Relancez la connexion dans votre client de synchronisation.",
            "此请求已过期或已被使用。请在同步客户端中重新登录。",
        );
        return Ok((StatusCode::GONE, visit.page(title, None, html! { p { (advice) } })).into_response());
    };
    let mut response = match recently_signed_in(visit).await? {
        Some(person) => {
            let caller = person.clone();
            let groups =
                visit.service().read(move |accounts| choices::group_mounts(accounts, &caller)).await?;
            visit.page(title, error, question(visit, &person, (&request, &text), &groups))
        }
        None => redirect(&format!("/sign-in?next={NEXT_SYNC}"), []),
    };
    response.headers_mut().extend(visit.set_cookie(Cookie::SyncLogin, &text));
    Ok(response)
}

fn question(
    visit: &Visit,
    person: &Principal,
    (request, text): (&LoginRequest, &str),
    groups: &[(String, String)],
) -> Markup {
    html! {
        p { (visit.say(
            "A sync client asks to read and change all your files, including those that are shared with you.",
            "Un client de synchronisation demande à lire et à modifier tous vos fichiers, y compris ceux qui sont partagés avec vous.",
            "同步客户端请求读取和修改您的所有文件，包括他人与您共享的文件。",
        )) }
        dl {
            dt { (visit.say("Account", "Compte", "账户")) } dd { (person.name) }
            dt { (visit.say("Computer", "Ordinateur", "计算机")) } dd { bdi { (request.device) } }
            @if let Some(address) = request.address {
                dt { (visit.say("Network address", "Adresse réseau", "网络地址")) } dd { (address.to_string()) }
            }
        }
        @if request.address != visit.address() {
            p.error role="alert" { (visit.say(
                "The request comes from another network address than this browser.",
                "La demande vient d’une autre adresse réseau que ce navigateur.",
                "该请求的网络地址与此浏览器不同。",
            )) }
        }
        form method="post" action=(PAGE_PATH) {
            input type="hidden" name="request" value=(text);
            @if !groups.is_empty() {
                input type="hidden" name="groups" value=(Vec::from_iter(groups.iter().map(|(id, _)| &id[..])).join(" "));
                fieldset {
                    legend { (visit.say("Groups on this computer", "Groupes sur cet ordinateur", "此计算机上的组")) }
                    @for (id, name) in groups {
                        label { input type="checkbox" name=(id) value="on" checked; (name) }
                    }
                }
            }
            button { (visit.say("Connect this computer", "Connecter cet ordinateur", "连接此计算机")) }
        }
        p.hint { (visit.say(
            "Continue only if your own sync client has just opened this page. If somebody sent you the link, it would give them your files.",
            "Ne continuez que si votre propre client vient d’ouvrir cette page. Si quelqu’un vous a envoyé ce lien, il aurait accès à vos fichiers.",
            "仅当此页面由您自己的同步客户端刚刚打开时才继续。如果链接是他人发来的，对方将能访问您的文件。",
        )) }
    }
}

pub(crate) async fn approve(visit: &Visit) -> Page {
    let text = visit.field("request");
    let Some(person) = recently_signed_in(visit).await? else { return ask(visit, text, None).await };
    let (caller, signed) = (person.clone(), text.clone());
    let offered = visit.field("groups");
    let unchecked =
        offered.split_whitespace().take(choices::CHOICES_MAX).filter(|id| visit.field(id).is_empty());
    let hidden = Vec::from_iter(unchecked.map(str::to_owned));
    let approved =
        visit.service().change(move |plan| sync_login::approve(plan, &caller, &signed, &hidden)).await;
    visit.note("ConnectSyncClient", Some(&person), None, approved.as_ref().err());
    if let Err(error) = approved {
        return ask(visit, text, Some(&error)).await;
    }
    let content = html! {
        p { (visit.say(
            "You can go back to the sync client. To disconnect the computer later, delete its access key.",
            "Vous pouvez revenir au client de synchronisation. Pour déconnecter l’ordinateur plus tard, supprimez sa clé d’accès.",
            "您可以返回同步客户端了。以后如需断开此计算机，请删除它的访问密钥。",
        )) }
        a.button.plain href="/" { (visit.say("Show my files", "Afficher mes fichiers", "查看我的文件")) }
    };
    Ok(visit.page(
        visit.say("The computer is connected", "L’ordinateur est connecté", "计算机已连接"),
        None,
        content,
    ))
}
