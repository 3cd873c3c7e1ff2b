//! What all pages share. `maud` escapes every text that is put into them.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use maud::{DOCTYPE, Markup, html};
use mucura_identity::password;
use mucura_people::ServiceError;
use mucura_s3_wire::encode_listed;

use crate::console::Console;
use crate::error::to_api_error;
use crate::explain::explain;
use crate::language::Language;
use crate::visit::Visit;
use crate::{address, assets};

/// No bucket can have this name, so the grid port can serve it too.
pub(crate) const STYLE_PATH: &str = "/.mucura/sign-in.css";
/// Where release 0.5.0 served it. Its nodes still link here during an upgrade.
pub(crate) const FIRST_STYLE_PATH: &str = "/assets/sign-in.css";
const STYLE: &str = include_str!("style.css");
pub(crate) const HTML: [(HeaderName, &str); 1] = [(header::CONTENT_TYPE, "text/html; charset=utf-8")];

/// The outline of the logo, a clay jar.
const JAR: &str = "M6 1h8v1.8l-1.3 1v1.9c3.6 1.1 5.8 3.9 5.8 7.3 0 4.7-3.8 8-8.5 8s-8.5-3.3-8.5-8c0-3.4 2.2-6.2 \
                   5.8-7.3V3.8L6 2.8z";
const JAR_PATTERN: &str = "M2 12l2.7 2 2.6-2 2.7 2 2.7-2 2.6 2 2.7-2";

/// The style sheet of all pages, with the font of the web application if the program has one.
pub(crate) fn style(console: &Console) -> String {
    let (url, font) = (&console.config.url, assets::entry("inter-latin-wght-normal", "woff2"));
    let rule = font.map(|path| {
        format!("@font-face {{ font-family: Inter; font-weight: 100 900; font-display: swap; src: url({url}{path}); }}\n")
    });
    rule.unwrap_or_default() + STYLE
}

impl Visit {
    /// A page. If there is an error, it stands above the content and sets the status.
    pub(crate) fn page(&self, title: &str, error: Option<&ServiceError>, content: Markup) -> Response {
        let (status, message) = error.map(|error| status_and_message(self, error)).unzip();
        let page = html! {
            (DOCTYPE)
            html lang=(self.language().tag()) data-theme=[self.theme()] {
                head { (head(&self.console, title)) link rel="stylesheet" href=(STYLE_PATH); }
                body { (body(self, title, message, content)) }
            }
        };
        (status.unwrap_or(StatusCode::OK), HTML, page.into_string()).into_response()
    }
}

pub(crate) fn head(console: &Console, title: &str) -> Markup {
    let icon = format!(
        "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='-1 0 22 22'%3E\
         %3Cpath fill='%23a8461f' d='{JAR}'/%3E%3C/svg%3E"
    );
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width, initial-scale=1";
        title { (title) " · " (console.site_name()) }
        link rel="icon" href=(icon);
    }
}

pub(crate) fn body(visit: &Visit, title: &str, error: Option<Markup>, content: Markup) -> Markup {
    let next = match crate::sign_in::next(visit) {
        "" => visit
            .query(address::SECRET)
            .map(|secret| format!("&{}={}", address::SECRET, encode_listed(&secret)))
            .unwrap_or_default(),
        next => format!("&next={next}"),
    };
    html! {
        header {
            svg width="20" height="22" viewBox="0 0 20 22" aria-hidden="true" { path d=(JAR) {} path d=(JAR_PATTERN) {} }
            a href={ (visit.console.config.url) "/" } { "Mucura" } " " small { (visit.console.site_name()) }
        }
        main {
            h1 { (title) }
            @if let Some(message) = error { (message) }
            (content)
        }
        footer {
            @for language in Language::ALL {
                a lang=(language.tag()) href={ "?lang=" (language.tag()) (next) } { (language.own_name()) }
            }
        }
    }
}

fn status_and_message(visit: &Visit, error: &ServiceError) -> (StatusCode, Markup) {
    let described = to_api_error(error);
    let status = match error {
        ServiceError::TooManyAttempts => StatusCode::TOO_MANY_REQUESTS,
        ServiceError::Provider { .. } => StatusCode::BAD_GATEWAY,
        _ => described.code.status(),
    };
    let [english, french, chinese] = explain(&described);
    let mut letters = described.message.chars();
    let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
    let message = html! {
        div.error role="alert" {
            p { (visit.say(english, french, chinese)) }
            details {
                summary { (visit.say("Technical details", "Détails techniques", "技术详情")) }
                p lang="en" { (first) (letters.as_str()) "." }
            }
        }
    };
    (status, message)
}

pub(crate) fn redirect(
    to: &str,
    cookies: impl IntoIterator<Item = Option<(HeaderName, HeaderValue)>>,
) -> Response {
    let mut response = (StatusCode::SEE_OTHER, [(header::LOCATION, to.as_bytes())]).into_response();
    for (name, value) in cookies.into_iter().flatten() {
        response.headers_mut().append(name, value);
    }
    response
}

/// The fields with which a person chooses a password.
pub(crate) fn new_password_fields(visit: &Visit, user: &str) -> Markup {
    let least = password::CHARS_MIN;
    let label = visit.say(
        format!("New password (at least {least} characters)"),
        format!("Nouveau mot de passe (au moins {least} caractères)"),
        format!("新密码（至少 {least} 个字符）"),
    );
    html! {
        // Password managers store the password under this name.
        input type="hidden" name="name" value=(user) autocomplete="username";
        label { (label) input type="password" name="password" autocomplete="new-password" minlength=(least) required; }
        label {
            (visit.say("The same password again", "Le même mot de passe", "再次输入密码"))
            input type="password" name="again" autocomplete="new-password" required;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_can_lead_to_a_url_beyond_ascii() {
        assert_eq!(redirect("/files/thèse", []).headers()[header::LOCATION], "/files/thèse");
    }
}
