//! What a node knows of its site: drives, where they are, how they are, and the placement of chunks.

pub(crate) mod backends;
pub(crate) mod chunk_records;
pub(crate) mod chunk_sets;
pub(crate) mod classes;
pub(crate) mod clock;
pub(crate) mod drives;
pub(crate) mod fetches;
pub(crate) mod health;
mod labels;
pub(crate) mod leaving;
pub(crate) mod load;
pub(crate) mod metadata;
pub(crate) mod misplaced;
pub(crate) mod nodes;
pub(crate) mod plan;
mod pools;
pub(crate) mod rebuilt;
pub(crate) mod removal;
pub(crate) mod room;
pub(crate) mod safety;
pub(crate) mod settings;
pub(crate) mod status;
pub(crate) mod survey;
pub(crate) mod topology;
pub(crate) mod unreadable;
