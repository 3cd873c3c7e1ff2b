//! The bodies of objects: how they come in, where they are stored, and how they are read back.

pub(crate) mod client_stream;
pub(crate) mod digest;
pub(crate) mod moving;
pub(crate) mod note;
pub(crate) mod presence;
pub(crate) mod read;
pub(crate) mod reader;
pub(crate) mod remote;
pub(crate) mod request_body;
pub(crate) mod source;
pub(crate) mod split;
pub(crate) mod write;
