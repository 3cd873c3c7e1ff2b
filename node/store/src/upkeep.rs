//! What a node does by itself to keep its site whole: repair, scrub, collection of garbage, and the like.

pub(crate) mod audit;
pub(crate) mod cleanup;
pub(crate) mod collect;
pub(crate) mod copies;
pub(crate) mod deliver;
pub(crate) mod find_shards;
pub(crate) mod found_bodies;
pub(crate) mod lifecycle;
pub(crate) mod lost_drives;
mod lost_versions;
mod missing_window;
pub(crate) mod pace;
pub(crate) mod planner;
pub(crate) mod poll;
pub(crate) mod rates;
pub(crate) mod rebalance;
pub(crate) mod repair;
pub(crate) mod rewrap;
pub(crate) mod scrub;
pub(crate) mod session;
pub(crate) mod slow_drives;
pub(crate) mod trash;
pub(crate) mod usage;
