//! Operations on objects, and what they share.

pub(crate) mod attributes;
pub(crate) mod byte_ranges;
pub mod checksums;
pub mod conditions;
pub(crate) mod copy;
pub(crate) mod delete;
pub mod encryption;
pub mod get_object;
pub(crate) mod locked_body;
pub(crate) mod new_object;
pub(crate) mod object_attributes;
pub(crate) mod object_setting_list;
pub(crate) mod object_settings;
pub(crate) mod part_span;
pub(crate) mod post_object;
pub mod put_object;
pub(crate) mod settings;
pub(crate) mod storage_class;
pub(crate) mod torrent;
pub mod writer;
