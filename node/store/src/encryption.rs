//! Encryption of bodies at rest. A body is encrypted ("sealed") in segments under its object's own data key,
//! which is stored wrapped by a key of the site or of the customer. `docs/formats/encryption.md` describes
//! the bytes.
//!
//! Invariant: no byte of plaintext leaves this module before it was authenticated.

pub(crate) mod blob_key;
pub(crate) mod encrypted;
mod key_file;
pub(crate) mod key_keeper;
mod keys;
mod layout;
pub(crate) mod node_keys;
mod opening;
pub(crate) mod sealed;
mod sealing;
mod segments;
#[cfg(test)]
mod tests;

pub use key_file::{KEY_FILE_BYTES_MAX, KeyFileError, KeyFileFault, KeyFileReason, KeyText};
pub use keys::{
    CustomerKey, DataKey, KeyContext, KeyError, KeyFingerprint, KeyId, KeyRing, SealedKey, WrappedKey,
};
pub use layout::{PLAIN_BYTES_MAX, SEGMENT_BYTES, SealedLayout, SealedSpan};
pub use opening::open_sealed;
pub use sealing::SealingBody;
pub use segments::{BodyKey, BodySalt};
