//! Calls about the encryption keys of the site.

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<StartRewrap>(), Declaration::of::<GetRewrap>()];

object! {
    /// The encryption keys of one node. All nodes should have the same keys.
    pub struct NodeKeys {
        /// The number of the key that new data keys are wrapped with.
        pub active: u32,
        /// All keys, by number.
        pub keys: Vec<KeyFingerprint>,
    }
}

object! {
    /// An encryption key, without its secret.
    pub struct KeyFingerprint {
        /// The number of the key.
        pub number: u32,
        /// Identifies the key without revealing it.
        pub fingerprint: String,
    }
}

object! {
    /// Starts a rewrap: the leader re-encrypts data keys from an old encryption key to the active key. The
    /// old key can then be removed from the key file. If a rewrap is already running, the call only returns
    /// its state.
    #[serde(deny_unknown_fields)]
    pub struct StartRewrap {
        /// The number of the old key. By default all keys except the active key.
        pub from: Option<u32>,
    }
}

object! {
    /// The progress of a rewrap.
    pub struct Rewrap {
        /// The number of the old key; `null` for all keys except the active key.
        pub from: Option<u32>,
        /// The number of the key that the data keys are rewrapped with.
        pub to: KeyFingerprint,
        /// Number of encrypted versions and uploads that were checked.
        pub seen: u64,
        /// Number of those whose data key was rewrapped.
        pub rewrapped: u64,
        /// Number of those whose data key could not be unwrapped, because the old key is missing or wrong.
        pub left: u64,
        /// Whether all versions and uploads were checked.
        pub finished: bool,
    }
}

fn example_rewrap() -> Rewrap {
    let to = KeyFingerprint { number: 2, fingerprint: "9f2c61d07ab3e845".to_owned() };
    Rewrap { from: Some(1), to, seen: 5120, rewrapped: 4800, left: 0, finished: false }
}

impl Call for StartRewrap {
    type Answer = Rewrap;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Rewrap) {
        (Self { from: Some(1) }, example_rewrap())
    }
}

object! {
    /// Returns the progress of the last `StartRewrap`.
    #[serde(deny_unknown_fields)]
    pub struct GetRewrap {}
}

object! {
    /// The last `StartRewrap`.
    pub struct LastRewrap {
        /// The progress; `null` if no rewrap was ever started.
        pub rewrap: Option<Rewrap>,
    }
}

impl Call for GetRewrap {
    type Answer = LastRewrap;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, LastRewrap) {
        (Self {}, LastRewrap { rewrap: Some(example_rewrap()) })
    }
}
