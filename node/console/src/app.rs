//! The pages that load the web application, and their content security policies.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, header};
use maud::{DOCTYPE, Markup, html};
use serde_json::Value;

use crate::assets::{self, ASSET_PATH};
use crate::layout::{self, HTML};
use crate::visit::Visit;

pub(crate) const VIEWER_PATH: &str = "/viewer";
/// The first segments of the paths that the application routes itself.
const VIEWS: [&str; 6] = ["files", "sharing", "trash", "activity", "account", "operate"];

pub(crate) fn is_view(path: &str) -> bool {
    path.split('/').nth(1).is_some_and(|first| VIEWS.contains(&first))
}

/// A page that runs the script of an entry point, and gives it `data`. A browser without scripts shows `fallback`,
/// and so does every browser if the program was built without the application.
pub(crate) fn page(visit: &Visit, entry: &str, data: &Value, title: &str, fallback: Markup) -> Response {
    let (Some(script), Some(style)) = (assets::entry(entry, "js"), assets::entry("styles", "css")) else {
        return visit.page(title, None, fallback);
    };
    let (url, config) = (&visit.console.config.url, &visit.console.config);
    let page = html! {
        (DOCTYPE)
        html lang=(visit.language().tag()) data-theme=[visit.theme()] {
            head {
                (layout::head(&visit.console, title))
                // React Aria adds an inline style unless an element has this ID. The style sheet has its rule.
                link #react-aria-pressable-style rel="stylesheet" href={ (url) (style) };
                script type="module" src={ (url) (script) } {}
                noscript { link rel="stylesheet" href=(layout::STYLE_PATH); }
            }
            body {
                div #app data-origin=(url) data-page=(data.to_string()) {}
                noscript { (layout::body(visit, title, None, fallback)) }
            }
        }
    };
    // `'self'` would include the files of users under /s3/.
    let (assets, style_sheet) = (format!("{url}{ASSET_PATH}"), layout::STYLE_PATH);
    let forms = if entry == "main" { "" } else { &config.s3_url };
    let policy = format!(
        "default-src 'none'; script-src {assets}; worker-src {assets}; style-src {assets} {url}{style_sheet}; \
         font-src {assets}; img-src 'self' data:; media-src 'self'; connect-src 'self'; frame-src {url}{VIEWER_PATH}; \
         form-action 'self' {forms}; frame-ancestors 'none'; base-uri 'none'"
    );
    with_policy(page, &policy)
}

/// The frame in which the contents of files are interpreted. It has no origin, and can connect to nothing. JSROOT
/// compiles the formulas that it finds in a file, so the frame must allow `eval`.
pub(crate) fn viewer(visit: &Visit) -> Response {
    let url = &visit.console.config.url;
    let page = html! {
        (DOCTYPE)
        html lang=(visit.language().tag()) data-theme=[visit.theme()] {
            head {
                (layout::head(&visit.console, visit.say("Preview", "Aperçu", "预览")))
                link rel="stylesheet" href=[assets::entry("viewer-styles", "css")];
                script type="module" src=[assets::entry("viewer", "js")] {}
            }
            body {}
        }
    };
    let assets = format!("{url}{ASSET_PATH}");
    let policy = format!(
        "sandbox allow-scripts; default-src 'none'; script-src {assets} 'unsafe-eval'; \
         style-src {assets} 'unsafe-inline'; font-src {assets} data:; img-src data: blob:; form-action 'none'; \
         frame-ancestors {url}; base-uri 'none'"
    );
    with_policy(page, &policy)
}

fn with_policy(page: Markup, policy: &str) -> Response {
    let mut response = (HTML, page.into_string()).into_response();
    // Without a valid policy, the strict one of all other pages applies.
    response.headers_mut().extend(
        HeaderValue::from_bytes(policy.as_bytes()).map(|policy| (header::CONTENT_SECURITY_POLICY, policy)),
    );
    response
}
