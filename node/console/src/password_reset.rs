//! The pages on which a user asks for a link to replace a forgotten password, and uses it.

use axum::response::Response;
use maud::html;
use mucura_identity::password_reset::{self, Way};
use mucura_people::ServiceError;

use crate::pages::Page;
use crate::sign_in;
use crate::visit::Visit;

pub(crate) const REQUEST_PATH: &str = "/password-reset";
pub(crate) const LINK_PATH: &str = mucura_people::RESET_LINK_PATH;

pub(crate) fn title(visit: &Visit) -> &'static str {
    visit.say("Forgot your password?", "Mot de passe oublié ?", "忘记密码？")
}

pub(crate) fn form(visit: &Visit, error: Option<&ServiceError>) -> Response {
    let without_mail = visit.say(
        "This site sends no mail. Ask its operators for a link to choose a new password.",
        "Ce site n’envoie pas de courriel. Demandez à ses opérateurs un lien pour choisir un nouveau mot de passe.",
        "本站点不发送邮件。请向运维人员索取设置新密码的链接。",
    );
    let content = html! {
        @if visit.service().config().mailer.is_some() {
            form method="post" action=(REQUEST_PATH) {
                (sign_in::name_field(visit))
                button { (visit.say("Send me a link", "M’envoyer un lien", "发送链接")) }
            }
        } @else {
            p { (without_mail) }
        }
    };
    visit.page(title(visit), error, content)
}

pub(crate) async fn request(visit: &Visit) -> Response {
    let typed = visit.field("name");
    let sent = visit
        .service()
        .offer_password_reset(&typed, visit.address(), |user, way| mail(visit, user, way))
        .await;
    visit.note("RequestPasswordReset", None, None, sent.as_ref().err());
    if let Err(error) = sent {
        return form(visit, Some(&error));
    }
    let text = visit.say(
        "If this account has a password and a confirmed mail address, a link is on its way. It works for one hour. \
         If nothing arrives, ask the operators of this site.",
        "Si ce compte a un mot de passe et une adresse confirmée, un lien valable une heure vient d’être envoyé. \
         Si vous ne recevez rien, contactez les opérateurs de ce site.",
        "如果该账户设有密码且电子邮箱已验证，链接已发出，一小时内有效。如未收到，请联系本站点的运维人员。",
    );
    visit.page(
        visit.say("Check your mail", "Consultez vos courriels", "请查收邮件"),
        None,
        html! { p { (text) } },
    )
}

fn mail(visit: &Visit, user: &str, way: &Way) -> (&'static str, String) {
    let (advice, url) = match way {
        Way::Secret(secret) => {
            let advice = visit.say(
                "Choose a new password within one hour. The link works once.",
                "Choisissez un nouveau mot de passe d’ici une heure. Le lien ne sert qu’une fois.",
                "请在一小时内设置新密码。此链接只能使用一次。",
            );
            (advice, format!("{}{LINK_PATH}{secret}", visit.console.config.url))
        }
        Way::AtHome(site) => {
            let advice = visit.say(
                "Ask for a new password at the home site of your account:",
                "Demandez un nouveau mot de passe sur le site d’origine de votre compte :",
                "请到您账户的主站点申请新密码：",
            );
            (advice, site.clone())
        }
    };
    let account = visit.say("Your user name: ", "Votre nom d’utilisateur : ", "您的用户名：");
    let unasked = visit.say(
        "If you did not ask for this, ignore this mail. Your password stays as it is.",
        "Si vous n’avez rien demandé, ignorez ce courriel. Votre mot de passe reste inchangé.",
        "如果这不是您本人的操作，请忽略此邮件，密码不会改变。",
    );
    (title(visit), format!("{account}{user}\n\n{advice}\n\n{url}\n\n{unasked}\n"))
}

/// Only shows the form, so that a mail scanner which opens the link does not use it up.
pub(crate) async fn open(visit: &Visit, secret: &str, error: Option<&ServiceError>) -> Response {
    let secret = secret.to_owned();
    match visit.service().read(move |accounts| password_reset::holder(accounts, &secret)).await {
        Ok(user) => sign_in::password_form(visit, &user.record, error),
        Err(error) => form(visit, Some(&error)),
    }
}

pub(crate) async fn complete(visit: &Visit, secret: &str) -> Page {
    let reset = async { visit.service().reset_password(secret, sign_in::chosen_password(visit)?).await };
    match sign_in::finish(visit, "CompletePasswordReset", reset.await, "") {
        Err(error) => Ok(open(visit, secret, Some(&error)).await),
        done => done,
    }
}
