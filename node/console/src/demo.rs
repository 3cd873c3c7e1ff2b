//! The sign-in links of a demo's sample researchers. Only a console whose address is 127.0.0.1 accepts them.

use mucura_identity::demo_links;
use mucura_types::Timestamp;

use crate::pages::{Page, no_such_page};
use crate::sign_in;
use crate::visit::Visit;

pub(crate) const PATH: &str = "/auth/demo";

/// A link that signs in as this user, who must have a password. It can be valid for up to seven days.
pub fn researcher_link(console_url: &str, root_secret: &str, user: &str, until: Timestamp) -> String {
    format!("{console_url}{PATH}?link={}.{}.{user}", until.0, demo_links::proof(root_secret, user, until))
}

pub(crate) async fn sign_in(visit: &Visit) -> Page {
    let is_local = visit.console.config.url.contains("://127.0.0.1:");
    let link = visit.query("link").filter(|_| is_local).unwrap_or_default();
    let [until, proof, user] = Vec::from_iter(link.splitn(3, '.'))[..] else { return Err(no_such_page()) };
    let until = Timestamp(until.parse().unwrap_or_default());
    let signed_in = visit.service().sign_in_to_demo(user.to_owned(), until, proof.to_owned()).await;
    sign_in::finish(visit, "DemoSignIn", signed_in, "")
}
