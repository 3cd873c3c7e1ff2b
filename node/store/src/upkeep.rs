//! What a node does by itself to keep its site whole: repair, scrub, collection of garbage, and the like.

pub(crate) mod backend_garbage;
pub(crate) mod backend_marker;
pub(crate) mod backend_probe;
pub(crate) mod backend_scrub;
pub(crate) mod cleanup;
pub(crate) mod collect;
pub(crate) mod compare_metadata;
pub(crate) mod copies;
pub(crate) mod deliver;
pub(crate) mod find_shards;
mod found_blobs;
pub(crate) mod found_bodies;
mod found_places;
mod found_uploads;
pub(crate) mod lifecycle;
pub(crate) mod lost_drives;
mod lost_versions;

pub(crate) mod chunked_uploads;
pub(crate) mod conflicts;
pub(crate) mod folders;
pub(crate) mod move_scan;
pub(crate) mod mover;
pub(crate) mod pace;
pub(crate) mod planner;
pub(crate) mod poll;
pub(crate) mod rates;
pub(crate) mod rebalance;
mod recover_body;
pub(crate) mod renames;
pub(crate) mod repair;
pub(crate) mod rewrap;
pub(crate) mod scrub;
pub(crate) mod session;
pub(crate) mod slow_drives;
pub(crate) mod trash;
pub(crate) mod usage;
