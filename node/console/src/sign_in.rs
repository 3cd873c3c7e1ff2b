//! The pages with which people sign in and out, and choose a password.

use axum::response::Response;
use maud::{Markup, html};
use mucura_identity::{AccountError, Message, Principal, identities, issuers, sessions};
use mucura_metadata::UserRecord;
use mucura_people::{Callback, ServiceError, SignInFlow, SignedIn};

use crate::layout::{new_password_fields, redirect};
use crate::pages::Page;
use crate::visit::{Cookie, Visit};
use crate::{address, certificate, operator, password_reset};

pub(crate) const ISSUER_PATH: &str = "/auth/oidc/";
pub(crate) const INVITATION_PATH: &str = "/invitation/";
/// These are the only pages other than the first that a sign-in can lead to, so no link can redirect elsewhere.
pub(crate) const NEXT_DEVICE: &str = "device";
pub(crate) const NEXT_OPERATE: &str = "operate";
pub(crate) const NEXT_SYNC: &str = "sync-login";

pub(crate) fn next(visit: &Visit) -> &'static str {
    let wanted = visit.query("next");
    [NEXT_DEVICE, NEXT_OPERATE, NEXT_SYNC]
        .into_iter()
        .find(|next| wanted.as_deref() == Some(next))
        .unwrap_or_default()
}

pub(crate) async fn form(visit: &Visit, error: Option<&ServiceError>) -> Page {
    if next(visit) == NEXT_OPERATE {
        return Ok(operator::form(visit, None));
    }
    let issuers = visit.service().read(issuers::all).await?;
    let query = if next(visit).is_empty() { String::new() } else { format!("?next={}", next(visit)) };
    let takes_certificates = visit.service().config().grid.url.is_some();
    let title = visit.say("Sign in", "Se connecter", "登录");
    let has_other_ways = takes_certificates || !issuers.is_empty();
    let content = html! {
        @if !query.is_empty() { p { (visit.say("Sign in to connect a computer.", "Connectez-vous pour ajouter un ordinateur.", "请登录以连接计算机。")) } }
        @for known in &issuers { a.button href={ (ISSUER_PATH) (known.name) (query) } { (visit.say("Sign in with ", "Se connecter avec ", "登录方式：")) (known.name) } }
        @if takes_certificates { a.button href={ (certificate::BEGIN_PATH) (query) } { (visit.say("Sign in with a certificate", "Se connecter avec un certificat", "使用证书登录")) } }
        @if has_other_ways { h2 { (visit.say("Or with a password", "Ou avec un mot de passe", "或使用密码")) } }
        form method="post" action={ "/sign-in" (query) } {
            (name_field(visit))
            label { (visit.say("Password", "Mot de passe", "密码")) input type="password" name="password" autocomplete="current-password" required; }
            button.plain[has_other_ways] { (title) }
        }
        p.hint { a href=(password_reset::REQUEST_PATH) { (password_reset::title(visit)) } }
        (operator::link(visit))
    };
    Ok(visit.page(title, error, content))
}

pub(crate) fn name_field(visit: &Visit) -> Markup {
    html! {
        label {
            (visit.say("User name or mail address", "Nom d’utilisateur ou adresse électronique", "用户名或电子邮箱"))
            input name="name" value=(visit.field("name")) autocomplete="username" autocapitalize="none" required;
        }
    }
}

/// Notes a sign-in in the audit log, and gives the browser its session if there is one.
pub(crate) fn finish(
    visit: &Visit,
    operation: &str,
    result: Result<SignedIn, ServiceError>,
    next: &str,
) -> Result<Response, ServiceError> {
    visit.note(
        operation,
        result.as_ref().ok().map(|signed_in| &signed_in.principal),
        None,
        result.as_ref().err(),
    );
    let cookies = [visit.set_cookie(Cookie::Session, &result?.cookie), visit.set_cookie(Cookie::Flow, "")];
    Ok(redirect(&format!("/{next}"), cookies))
}

pub(crate) async fn with_password(visit: &Visit) -> Page {
    let name = visit.field("name");
    let result = visit.service().sign_in_with_password(&name, visit.field("password"), visit.address()).await;
    match finish(visit, "SignIn", result, next(visit)) {
        Err(error) => form(visit, Some(&error)).await,
        done => done,
    }
}

/// The signed-in user, if the request is to add an identity to that user's account.
pub(crate) async fn linking(visit: &Visit) -> Result<Option<Principal>, ServiceError> {
    let Some(proof) = visit.query("link") else { return Ok(None) };
    let person = visit.person().await?.filter(|_| proof == visit.session_proof());
    Ok(Some(person.ok_or_else(|| {
        AccountError::Forbidden(Message::because("SignInIncomplete", "this link belongs to another session"))
    })?))
}

/// Sends the browser to an issuer.
pub(crate) async fn begin(visit: &Visit, issuer: &str) -> Page {
    let (url, flow) = visit.service().begin_sign_in(issuer, next(visit), linking(visit).await?).await?;
    Ok(redirect(&url, [visit.set_cookie(Cookie::Flow, &flow)]))
}

/// Receives the browser that an issuer sends back.
pub(crate) async fn callback(visit: &Visit) -> Page {
    let callback = Callback {
        flow: visit.cookie(Cookie::Flow).unwrap_or_default(),
        state: visit.query("state").unwrap_or_default(),
        code: visit.query("code").unwrap_or_default(),
        error: visit.query("error"),
        issuer: visit.query("iss"),
    };
    conclude(visit, visit.service().finish_sign_in(callback, visit.person().await?).await)
}

/// Responds to a browser that has returned from proving an identity.
pub(crate) fn conclude(visit: &Visit, result: Result<(SignInFlow, Option<SignedIn>), ServiceError>) -> Page {
    match result {
        Ok((flow, Some(signed_in))) => finish(visit, "SignIn", Ok(signed_in), &flow.next),
        Ok((_, None)) => {
            let content = html! {
                p { (visit.say("You have proved your identity, and have asked for an account at this site.", "Vous avez prouvé votre identité et demandé un compte sur ce site.", "您已验证身份，并已申请本站点的账户。")) }
                p { (visit.say("A manager or an operator has to approve the request. Afterwards, sign in again.", "Un responsable ou un opérateur doit approuver la demande. Reconnectez-vous ensuite.", "申请需要由组管理员或运维人员批准。批准后请重新登录。")) }
                a.button.plain href="/sign-in" { (visit.say("Go to the sign-in page", "Aller à la page de connexion", "前往登录页面")) }
            };
            Ok(visit.page(
                visit.say(
                    "Your request is waiting for approval",
                    "Votre demande attend une approbation",
                    "您的申请正在等待批准",
                ),
                None,
                content,
            ))
        }
        Err(error) => finish(visit, "SignIn", Err(error), ""),
    }
}

/// Only shows the form, so that a mail scanner which opens the link does not use it up.
pub(crate) async fn invitation(visit: &Visit, secret: &str, error: Option<&ServiceError>) -> Page {
    let secret = secret.to_owned();
    let user = visit.service().read(move |accounts| identities::invited(accounts, &secret)).await?.record;
    Ok(password_form(visit, &user, error))
}

pub(crate) fn password_form(
    visit: &Visit,
    UserRecord { name, email, .. }: &UserRecord,
    error: Option<&ServiceError>,
) -> Response {
    let content = html! {
        p { (visit.say("Your user name is ", "Votre nom d’utilisateur est ", "您的用户名是 ")) strong { (name) } "." }
        (address::notice(visit, email))
        form method="post" { (new_password_fields(visit, name)) button { (visit.say("Set password and sign in", "Définir le mot de passe et se connecter", "设置密码并登录")) } }
    };
    visit.page(visit.say("Choose a password", "Choisissez un mot de passe", "设置密码"), error, content)
}

pub(crate) fn chosen_password(visit: &Visit) -> Result<String, ServiceError> {
    let password = visit.field("password");
    if password != visit.field("again") {
        return Err(
            AccountError::Invalid(Message::because("PasswordsDiffer", "the two passwords differ")).into()
        );
    }
    Ok(password)
}

pub(crate) async fn accept_invitation(visit: &Visit, secret: &str) -> Page {
    let accepted = async { visit.service().accept_invitation(secret, chosen_password(visit)?).await };
    let accepted = accepted.await;
    // The password is set by now. The user can confirm the address later.
    if let Ok(SignedIn { principal, .. }) = &accepted
        && let Err(error) = address::confirm(visit, principal.user).await
    {
        visit.note("ConfirmAddress", Some(principal), None, Some(&error));
    }
    match finish(visit, "AcceptInvitation", accepted, "") {
        Err(error) => invitation(visit, secret, Some(&error)).await,
        done => done,
    }
}

pub(crate) async fn change_password(visit: &Visit) -> Page {
    let Some(person) = visit.person().await? else { return Ok(redirect("/sign-in", [])) };
    let changed = async { visit.service().change_password(person, chosen_password(visit)?).await };
    finish(visit, "ChangePassword", changed.await, "")
}

pub(crate) async fn sign_out(visit: &Visit) -> Page {
    if let Some(person) = visit.person().await? {
        visit.note("SignOut", Some(&person), None, None);
        visit.service().change(move |plan| sessions::sign_out(plan, &person)).await?;
    }
    operator::sign_out(visit).await?;
    Ok(redirect("/sign-in", [Cookie::Session, Cookie::Operator].map(|cookie| visit.set_cookie(cookie, ""))))
}
