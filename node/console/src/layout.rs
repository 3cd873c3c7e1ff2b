//! What all pages share. `maud` escapes every text that is put into them.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use maud::{DOCTYPE, Markup, html};
use mucura_identity::password;
use mucura_people::ServiceError;

use crate::console::Console;
use crate::error::to_api_error;

/// No bucket can have this name, so the grid port can serve it too.
pub(crate) const STYLE_PATH: &str = "/.mucura/sign-in.css";
/// Where release 0.5.0 served it. Its nodes still link here during an upgrade.
pub(crate) const FIRST_STYLE_PATH: &str = "/assets/sign-in.css";
pub(crate) const STYLE: &str = include_str!("style.css");

/// A page. If there is an error, it stands above the content and sets the status.
pub(crate) fn page(
    console: &Console,
    title: &str,
    error: Option<&ServiceError>,
    content: Markup,
) -> Response {
    let (status, message) = error.map(status_and_message).unzip();
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · " (console.site_name()) }
                link rel="stylesheet" href=(STYLE_PATH);
                link rel="icon" href="data:,";
            }
            body {
                header { a href={ (console.config.url) "/" } { "Mucura" } " · " (console.site_name()) }
                main {
                    h1 { (title) }
                    @if let Some(message) = message { p.error role="alert" { (message) } }
                    (content)
                }
            }
        }
    };
    let content_type = [(header::CONTENT_TYPE, "text/html; charset=utf-8")];
    (status.unwrap_or(StatusCode::OK), content_type, page.into_string()).into_response()
}

fn status_and_message(error: &ServiceError) -> (StatusCode, String) {
    let described = to_api_error(error);
    let status = match error {
        ServiceError::TooManyAttempts => StatusCode::TOO_MANY_REQUESTS,
        ServiceError::Provider { .. } => StatusCode::BAD_GATEWAY,
        _ => described.code.status(),
    };
    let mut letters = described.message.chars();
    let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
    (status, format!("{first}{}.", letters.as_str()))
}

pub(crate) fn redirect(
    to: &str,
    cookies: impl IntoIterator<Item = Option<(HeaderName, HeaderValue)>>,
) -> Response {
    let mut response = (StatusCode::SEE_OTHER, [(header::LOCATION, to)]).into_response();
    for (name, value) in cookies.into_iter().flatten() {
        response.headers_mut().append(name, value);
    }
    response
}

/// The fields with which a person chooses a password.
pub(crate) fn new_password_fields(user: &str) -> Markup {
    html! {
        // Password managers store the password under this name.
        input type="hidden" name="name" value=(user) autocomplete="username";
        label {
            "New password (at least " (password::CHARS_MIN) " characters)"
            input type="password" name="password" autocomplete="new-password" minlength=(password::CHARS_MIN) required;
        }
        label { "The same password again" input type="password" name="again" autocomplete="new-password" required; }
    }
}
