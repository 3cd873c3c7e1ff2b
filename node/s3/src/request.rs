//! A request from its head to its context: who sent it, by which connection.

pub(crate) mod account;
pub(crate) mod audit;
pub(crate) mod call;
pub(crate) mod connection;
pub(crate) mod fair_use;
pub(crate) mod ids;
pub(crate) mod incoming;
pub(crate) mod plain_head;
pub(crate) mod proof;
pub(crate) mod request_id;
pub(crate) mod sender;
pub(crate) mod shared;
pub(crate) mod signer;
pub(crate) mod step;
pub(crate) mod tasks;
