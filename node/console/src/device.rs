//! The endpoints and the page of the device flow (RFC 8628).

use axum::response::Response;
use http::StatusCode;
use maud::html;
use mucura_admin_api::self_service::{DEVICE_GRANT, DeviceCode, DeviceToken};
use mucura_identity::device::{self, Collected};
use mucura_identity::keys::LOGIN_KEY_LIFETIME_MS;
use mucura_identity::{AccountError, Denial, Principal};
use mucura_people::ServiceError;

use crate::api::{failure, json};
use crate::error::to_api_error;
use crate::layout::redirect;
use crate::pages::Page;
use crate::sign_in::NEXT_DEVICE;
use crate::visit::Visit;

const POLL_INTERVAL_S: u64 = 1;

/// Gives a program its codes. The response has no link with the code in it, as that would invite phishing.
pub(crate) async fn begin(visit: &Visit) -> Response {
    let name = visit.field("device_name");
    match visit.service().read(move |accounts| device::begin(accounts, &name)).await {
        Ok((device_code, user_code)) => {
            let verification_uri = format!("{}/device", visit.console.config.url);
            let (expires_in, interval) = (device::LIFETIME_MS / 1000, POLL_INTERVAL_S);
            let grid_url = visit.service().config().grid.url.clone();
            json(
                StatusCode::OK,
                &DeviceCode { device_code, user_code, verification_uri, expires_in, interval, grid_url },
            )
        }
        Err(error) => failure(&error),
    }
}

pub(crate) async fn token(visit: &Visit) -> Response {
    let failed = |status, error: &str, description: &str| {
        json(
            status,
            &DeviceToken::Failed { error: error.to_owned(), error_description: description.to_owned() },
        )
    };
    let refuse = |error, description| failed(StatusCode::BAD_REQUEST, error, description);
    if visit.field("grant_type") != DEVICE_GRANT {
        return refuse("unsupported_grant_type", "only the device flow is supported");
    }
    let code = visit.field("device_code");
    match visit.service().change(move |plan| device::collect(plan, &code)).await {
        Ok(Collected::Key(key)) => {
            let access_token = format!("{}.{}", key.access_key, key.secret_key);
            let (token_type, expires_in) = ("Bearer".to_owned(), LOGIN_KEY_LIFETIME_MS / 1000);
            json(StatusCode::OK, &DeviceToken::Issued { access_token, token_type, expires_in })
        }
        Ok(Collected::Pending) => refuse("authorization_pending", "the code has not been confirmed yet"),
        Ok(Collected::Used) => refuse("invalid_grant", "the device code was already used"),
        Err(ServiceError::Account(AccountError::Denied(denial))) => match denial {
            Denial::InvalidToken => refuse("invalid_grant", "this site did not issue the device code"),
            Denial::TokenExpired => refuse("expired_token", "the code was not confirmed within ten minutes"),
            denial => refuse("access_denied", &denial.to_string()),
        },
        Err(error) => {
            failed(StatusCode::SERVICE_UNAVAILABLE, "temporarily_unavailable", &to_api_error(&error).message)
        }
    }
}

/// The person in this browser, if the sign-in is recent enough to create a key.
pub(crate) async fn recently_signed_in(visit: &Visit) -> Result<Option<Principal>, ServiceError> {
    let Some(person) = visit.person().await? else { return Ok(None) };
    visit
        .service()
        .read(move |accounts| Ok(person.check_recent_sign_in(accounts).is_ok().then(|| person.clone())))
        .await
}

fn to_sign_in() -> Page {
    Ok(redirect(&format!("/sign-in?next={NEXT_DEVICE}"), []))
}

pub(crate) async fn form(visit: &Visit, error: Option<&ServiceError>) -> Page {
    let Some(person) = recently_signed_in(visit).await? else { return to_sign_in() };
    let content = html! {
        p { (visit.say("Type the code that ", "Saisissez le code que ", "请输入 ")) code { "mucuractl login" } (visit.say(" shows. That computer can then act as ", " affiche. Cet ordinateur pourra alors agir en tant que ", " 显示的代码。该计算机随后可以 ")) strong { (person.name) } (visit.say(" for 30 days.", " pendant 30 jours.", " 的身份操作 30 天。")) }
        form method="post" action="/device" {
            label {
                (visit.say("Code", "Code", "代码"))
                input.code name="code" value=(visit.field("code")) placeholder="XXXX-XXXX-XXXX" autocomplete="off" spellcheck="false" autofocus required;
            }
            button { (visit.say("Connect this computer", "Connecter cet ordinateur", "连接此计算机")) }
        }
        p.hint { (visit.say("Never type a code that somebody else has sent you: it would give them your files.", "Ne saisissez jamais un code reçu de quelqu’un d’autre : il aurait accès à vos fichiers.", "切勿输入他人发来的代码，否则对方将能访问您的文件。")) }
    };
    Ok(visit.page(visit.say("Connect a computer", "Connecter un ordinateur", "连接计算机"), error, content))
}

pub(crate) async fn confirm(visit: &Visit) -> Page {
    let Some(person) = recently_signed_in(visit).await? else { return to_sign_in() };
    let (caller, code) = (person.clone(), visit.field("code"));
    let approved = visit.service().change(move |plan| device::approve(plan, &caller, &code)).await;
    visit.note("ConfirmDevice", Some(&person), None, approved.as_ref().err());
    if let Err(error) = approved {
        return form(visit, Some(&error)).await;
    }
    let content = html! { p { (visit.say("You can go back to your terminal.", "Vous pouvez revenir à votre terminal.", "您可以返回终端了。")) } a.button.plain href="/" { (visit.say("Show my account", "Afficher mon compte", "查看我的账户")) } };
    Ok(visit.page(
        visit.say("The computer is connected", "L’ordinateur est connecté", "计算机已连接"),
        None,
        content,
    ))
}
