//! The page on which a user confirms their mail address, so that it can reset a forgotten password.

use maud::{Markup, html};
use mucura_identity::{AccountError, Message, addresses, users};
use mucura_people::ServiceError;
use mucura_types::UserId;

use crate::layout::redirect;
use crate::pages::Page;
use crate::visit::Visit;

pub(crate) const PATH: &str = "/confirm-address";
/// The parameter that only a mailed link has.
pub(crate) const SECRET: &str = "mailed";

pub(crate) fn title(visit: &Visit) -> &'static str {
    visit.say("Confirm your mail address", "Confirmer votre adresse électronique", "验证电子邮箱")
}

/// Names the address that the form on this page would confirm, if it would.
pub(crate) fn notice(visit: &Visit, address: &str) -> Markup {
    let text = visit.say(
        "If you forget your password, a link for a new one goes to: ",
        "En cas d’oubli du mot de passe, un lien pour le remplacer sera envoyé à : ",
        "如果忘记密码，重置链接将发送至：",
    );
    html! { @if visit.query(SECRET).is_some() { p { (text) strong { (address) } } } }
}

/// Confirms the address if the request comes from a mailed link. Returns whether it does.
pub(crate) async fn confirm(visit: &Visit, user: UserId) -> Result<bool, ServiceError> {
    let Some(secret) = visit.query(SECRET) else { return Ok(false) };
    visit.service().change(move |plan| addresses::confirm(plan, user, &secret)).await.map(|()| true)
}

pub(crate) async fn show(visit: &Visit) -> Page {
    let signed_out =
        || AccountError::Forbidden(Message::because("SignInFirst", "sign in, and then open this link again"));
    let id = visit.person().await?.ok_or_else(signed_out)?.user;
    let read = visit.service().read(move |accounts| {
        let user = users::user(accounts, id)?;
        Ok((addresses::is_confirmed(accounts, &user)?, user.record.email))
    });
    let (is_confirmed, address) = read.await?;
    let state = match is_confirmed {
        true => visit.say(
            " is confirmed, and can reset your password.",
            " est confirmée et permet de réinitialiser votre mot de passe.",
            " 已验证，可用于重置密码。",
        ),
        false => visit.say(
            " can reset your password once it is confirmed.",
            " permettra de réinitialiser votre mot de passe une fois confirmée.",
            " 验证后可用于重置密码。",
        ),
    };
    let label = match visit.query(SECRET) {
        Some(_) => visit.say("This is my address", "C’est mon adresse", "这是我的邮箱"),
        None => visit.say("Send me a link", "M’envoyer un lien", "发送链接"),
    };
    let content = html! {
        p { strong { (address) } (state) }
        @if !is_confirmed { form method="post" { button { (label) } } }
    };
    Ok(visit.page(title(visit), None, content))
}

pub(crate) async fn submit(visit: &Visit) -> Page {
    let person = visit.person().await?.ok_or(AccountError::NotSignedIn)?;
    if confirm(visit, person.user).await? {
        visit.note("ConfirmAddress", Some(&person), None, None);
        return Ok(redirect(PATH, []));
    }
    let advice = visit.say(
        "Open the mailed link in a browser in which you are signed in.",
        "Ouvrez le lien reçu par courriel dans un navigateur où votre session est ouverte.",
        "请在已登录的浏览器中打开邮件里的链接。",
    );
    let url = &visit.console.config.url;
    let compose = |secret: &str| (title(visit), format!("{advice}\n\n{url}{PATH}?{SECRET}={secret}\n"));
    visit.service().mail_challenge(person.user, compose).await?;
    Ok(visit.page(title(visit), None, html! { p { (advice) } }))
}
