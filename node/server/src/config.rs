//! The configuration of one node: one TOML file, every key of which an environment variable can override.
//! Settings of the whole site are in the metadata, not here.

mod environment;
mod faults;
mod keys;
mod root_key;
mod settings;
mod values;

pub use environment::Environment;
pub use faults::{ConfigError, Fault};
pub use keys::{KEYS, Key, example};
pub use root_key::{RootKey, RootKeyError};
pub use settings::{
    AdminSettings, AuditSettings, EncryptionSettings, LogSettings, MeshSettings, MetadataSettings,
    NodeSettings,
};
pub use settings::{GridSettings, RootSettings, S3Settings, Settings, StorageSettings};

/// The largest configuration file that is read, bytes. Real ones have a few KiB.
pub const CONFIG_BYTES_MAX: usize = 1 << 20;
