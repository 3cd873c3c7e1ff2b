//! The admin API of a node, on a listener of its own: the calls of operators, signed with Signature Version 4.
//!
//! The crate `mucura-admin-api` declares the calls. Their handlers are in files of the same names here. To
//! add a call to a group, implement [`handler::Handler`] for its request in the group's file, and add it to
//! `ROUTES` there.
//!
//! Invariant: a handler only checks its request and calls one operation of the store or of this node.

mod accounts;
mod activity;
mod authority;
mod backends;
mod backups;
mod buckets;
mod clock;
mod config;
mod console;
mod copies;
mod doctor;
mod drives;
pub(crate) mod dumps;
mod encryption;
mod error;
mod events;
mod groups;
mod handler;
mod help_desk;
mod history;
mod hold;
mod imports;
mod issuers;
mod keys;
mod locations;
mod losses;
mod metadata;
mod missing;
mod nodes;
mod nonces;
mod one_space;
mod placement;
mod plans;
mod policy;
mod quotas;
mod reports;
mod roles;
mod rotate;
mod settings_file;
mod shares;
mod site;
mod sites;
mod switchover;
mod trash;
mod users;
mod vos;
mod webhooks;
mod work;

use axum::Router;
use axum::routing::{any, get};
use http::header::CONTENT_TYPE;
use mucura_admin_api::{OPENAPI_PATH, openapi_text};

pub(crate) use crate::admin::console::ConsoleCalls;
pub(crate) use crate::admin::handler::json;
pub(crate) use crate::admin::nonces::Nonces;
use crate::serve::RunningNode;

/// The handlers of all calls, by group.
const GROUPS: [&[handler::Route]; 43] = [
    nonces::ROUTES,
    site::ROUTES,
    config::ROUTES,
    settings_file::ROUTES,
    clock::ROUTES,
    doctor::ROUTES,
    nodes::ROUTES,
    drives::ROUTES,
    plans::ROUTES,
    placement::ROUTES,
    backends::ROUTES,
    imports::ROUTES,
    metadata::ROUTES,
    backups::ROUTES,
    hold::ROUTES,
    sites::ROUTES,
    switchover::ROUTES,
    buckets::ROUTES,
    copies::ROUTES,
    locations::ROUTES,
    one_space::ROUTES,
    losses::ROUTES,
    users::ROUTES,
    accounts::ROUTES,
    help_desk::ROUTES,
    keys::ROUTES,
    groups::ROUTES,
    roles::ROUTES,
    issuers::ROUTES,
    vos::ROUTES,
    dumps::ROUTES,
    quotas::ROUTES,
    reports::ROUTES,
    activity::ROUTES,
    history::ROUTES,
    trash::ROUTES,
    shares::ROUTES,
    policy::ROUTES,
    events::ROUTES,
    webhooks::ROUTES,
    encryption::ROUTES,
    rotate::ROUTES,
    work::ROUTES,
];

pub(crate) fn router(node: RunningNode) -> Router {
    Router::new()
        .route(OPENAPI_PATH, get(async || ([(CONTENT_TYPE, "application/json")], openapi_text())))
        .route("/admin/v1/{*name}", any(handler::answer))
        .with_state(node)
}
