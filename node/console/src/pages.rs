//! The page of a signed-in user, and the page for errors.

use axum::response::Response;
use maud::{Markup, html};
use mucura_admin_api::calls::accounts::UserDetails;
use mucura_identity::identities::PASSWORD;
use mucura_identity::{AccountError, certificates, issuers};
use mucura_people::ServiceError;

use crate::certificate;
use crate::console::Console;
use crate::describe;
use crate::layout::{new_password_fields, page, redirect};
use crate::sign_in::ISSUER_PATH;
use crate::visit::Visit;

pub(crate) type Page = Result<Response, ServiceError>;

pub(crate) fn no_such_page() -> ServiceError {
    AccountError::NotFound("there is no such page".to_owned()).into()
}

pub(crate) fn failure(console: &Console, error: &ServiceError) -> Response {
    page(
        console,
        "That did not work",
        Some(error),
        html! { a.button href={ (console.config.url) "/sign-in" } { "Go to the sign-in page" } },
    )
}

pub(crate) async fn account(visit: &Visit) -> Page {
    let Some(person) = visit.person().await? else { return Ok(redirect("/sign-in", [])) };
    let read = visit
        .service()
        .read(move |accounts| Ok((describe::user(accounts, person.user)?, issuers::all(accounts)?)));
    let (user, issuers) = read.await?;
    let (config, takes_certificates) = (&visit.console.config, visit.service().config().grid.url.is_some());
    let content = html! {
        (summary(&user, &config.s3_url))
        h2 { "Connect a computer" }
        pre {
            "mucuractl login " (config.url) "\n"
            "mkdir -p ~/.aws && mucuractl client-config aws >> ~/.aws/config\n"
            "aws --profile mucura s3 ls"
        }
        p.hint { "The first command shows a code. " a href="/device" { "Enter it here." } }
        @if user.identities.iter().any(|identity| identity == PASSWORD) {
            details {
                summary { "Change your password" }
                form method="post" action="/password" { (new_password_fields(&user.name)) button { "Change password" } }
            }
        }
        @if takes_certificates || !issuers.is_empty() {
            details {
                summary { "Add another way to sign in" }
                @if takes_certificates {
                    a.button.plain href={ (certificate::BEGIN_PATH) "?link=" (visit.session_proof()) } { "Add a certificate" }
                }
                @for known in &issuers {
                    a.button.plain href={ (ISSUER_PATH) (known.name) "?link=" (visit.session_proof()) } { "Add " (known.name) }
                }
            }
        }
        form method="post" action="/sign-out" { button.plain { "Sign out" } }
    };
    Ok(page(&visit.console, &format!("Signed in as {}", user.name), None, content))
}

fn summary(user: &UserDetails, s3_url: &str) -> Markup {
    let lines =
        |items: Vec<String>| html! { @if items.is_empty() { "none" } @for item in items { div { (item) } } };
    let groups = user.groups.iter().map(|group| format!("{} ({})", group.group, group.role));
    let identities = user.identities.iter().map(|identity| match identity.split_once(' ') {
        Some((certificates::KIND, subject)) => subject.to_owned(),
        _ => identity.split(' ').nth(1).unwrap_or(identity).to_owned(),
    });
    html! {
        dl {
            dt { "S3 endpoint" } dd { (s3_url) }
            dt { "Your buckets" } dd { (lines(user.buckets.clone())) }
            dt { "Groups" } dd { (lines(groups.collect())) }
            dt { "Signs in with" } dd { (lines(identities.collect())) }
            dt { "Home site" } dd { (user.home) }
            @if let Some(expires) = &user.expires { dt { "Account expires" } dd { (expires.get(..10).unwrap_or(expires)) } }
        }
    }
}
