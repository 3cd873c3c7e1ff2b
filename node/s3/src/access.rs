//! Who may do what: the right that each operation needs, and the check of it.

pub(crate) mod actions;
pub(crate) mod decisions;
pub(crate) mod explain;
pub(crate) mod grant;
pub(crate) mod moves;
mod old_versions;
pub(crate) mod policy_facts;
mod reads;
pub(crate) mod rights;
pub(crate) mod way;
