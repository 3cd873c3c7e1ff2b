//! The first page, the page of an account, and the page for errors.

use axum::response::Response;
use maud::{Markup, html};
use mucura_admin_api::calls::accounts::UserDetails;
use mucura_identity::identities::PASSWORD;
use mucura_identity::{AccountError, Principal, certificates, issuers};
use mucura_people::ServiceError;
use serde_json::Value;

use crate::describe;
use crate::layout::{new_password_fields, redirect};
use crate::sign_in::ISSUER_PATH;
use crate::visit::Visit;
use crate::{address, app, certificate, operator};

pub(crate) const ACCOUNT_PATH: &str = "/identities";

pub(crate) type Page = Result<Response, ServiceError>;

pub(crate) fn no_such_page() -> ServiceError {
    AccountError::NotFound("there is no such page".into()).into()
}

pub(crate) fn failure(visit: &Visit, error: &ServiceError) -> Response {
    let content = html! {
        a.button href={ (visit.console.config.url) "/sign-in" } {
            (visit.say("Go to the sign-in page", "Aller à la page de connexion", "前往登录页面"))
        }
        (operator::link(visit))
    };
    visit.page(visit.say("That did not work", "Cela n’a pas fonctionné", "操作未成功"), Some(error), content)
}

/// The first page: the web application, or the account in a browser without scripts.
pub(crate) async fn first(visit: &Visit) -> Page {
    if operator::of(visit).await?.is_some() {
        return Ok(view(visit));
    }
    let Some(person) = visit.person().await? else { return Ok(redirect("/sign-in", [])) };
    let (title, content) = describe_account(visit, person).await?;
    Ok(app::page(visit, "main", &Value::Null, &title, html! { (missing_application()) (content) }))
}

/// Any other view of the web application. The script finds out who is signed in.
pub(crate) fn view(visit: &Visit) -> Response {
    let content = html! {
        (missing_application())
        p { (visit.say("This page needs JavaScript.", "Cette page nécessite JavaScript.", "此页面需要 JavaScript。")) }
    };
    app::page(visit, "main", &Value::Null, "Mucura", content)
}

fn missing_application() -> Markup {
    html! { @if let Err(why) = crate::licences() { p.done lang="en" { "Note: " (why) "." } } }
}

/// The page on which people change how they sign in. Its forms need no script.
pub(crate) async fn account(visit: &Visit) -> Page {
    let Some(person) = visit.person().await? else { return Ok(redirect("/sign-in", [])) };
    let (title, content) = describe_account(visit, person).await?;
    Ok(visit.page(&title, None, content))
}

async fn describe_account(visit: &Visit, person: Principal) -> Result<(String, Markup), ServiceError> {
    let read = visit
        .service()
        .read(move |accounts| Ok((describe::user(accounts, person.user)?, issuers::all(accounts)?)));
    let (user, issuers) = read.await?;
    let (config, takes_certificates) = (&visit.console.config, visit.service().config().grid.url.is_some());
    let content = html! {
        (summary(visit, &user, &config.s3_url))
        h2 { (visit.say("Connect a computer", "Connecter un ordinateur", "连接计算机")) }
        pre {
            "mucuractl login " (config.url) "\n"
            "mkdir -p ~/.aws && mucuractl client-config aws >> ~/.aws/config\n"
            "aws --profile mucura s3 ls"
        }
        p.hint { (visit.say("The first command shows a code. ", "La première commande affiche un code. ", "第一条命令会显示一个代码。")) a href="/device" { (visit.say("Enter it here.", "Saisissez-le ici.", "请在此输入。")) } }
        @if user.identities.iter().any(|identity| identity == PASSWORD) {
            @if visit.service().config().mailer.is_some() && !user.email.is_empty() {
                p { a href=(address::PATH) { (address::title(visit)) } }
            }
            details {
                summary { (visit.say("Change your password", "Changer votre mot de passe", "修改您的密码")) }
                form method="post" action="/password" { (new_password_fields(visit, &user.name)) button { (visit.say("Change password", "Changer le mot de passe", "修改密码")) } }
            }
        }
        @if takes_certificates || !issuers.is_empty() {
            details {
                summary { (visit.say("Add another way to sign in", "Ajouter un autre moyen de connexion", "添加其他登录方式")) }
                @if takes_certificates {
                    a.button.plain href={ (certificate::BEGIN_PATH) "?link=" (visit.session_proof()) } { (visit.say("Add a certificate", "Ajouter un certificat", "添加证书")) }
                }
                @for known in &issuers {
                    a.button.plain href={ (ISSUER_PATH) (known.name) "?link=" (visit.session_proof()) } { (visit.say("Add ", "Ajouter ", "添加 ")) (known.name) }
                }
            }
        }
        form method="post" action="/sign-out" { button.plain { (visit.say("Sign out", "Se déconnecter", "退出登录")) } }
    };
    Ok((format!("{}{}", visit.say("Signed in as ", "Connecté en tant que ", "已登录："), user.name), content))
}

fn summary(visit: &Visit, user: &UserDetails, s3_url: &str) -> Markup {
    let lines = |items: Vec<String>| html! { @if items.is_empty() { (visit.say("none", "aucun", "无")) } @for item in items { div { (item) } } };
    let groups = user.groups.iter().map(|group| format!("{} ({})", group.group, group.role));
    let identities = user.identities.iter().map(|identity| match identity.split_once(' ') {
        Some((certificates::KIND, subject)) => subject.to_owned(),
        _ => identity.split(' ').nth(1).unwrap_or(identity).to_owned(),
    });
    html! {
        dl {
            dt { (visit.say("S3 endpoint", "Point d’accès S3", "S3 端点")) } dd { (s3_url) }
            dt { (visit.say("Your spaces", "Vos espaces", "您的空间")) } dd { (lines(user.buckets.clone())) }
            dt { (visit.say("Groups", "Groupes", "组")) } dd { (lines(groups.collect())) }
            dt { (visit.say("Signs in with", "Connexion par", "登录方式")) } dd { (lines(identities.collect())) }
            dt { (visit.say("Home site", "Site d’origine", "主站点")) } dd { (user.home) }
            @if let Some(expires) = &user.expires { dt { (visit.say("Account expires", "Expiration du compte", "账户到期")) } dd { (expires.get(..10).unwrap_or(expires)) } }
        }
    }
}
