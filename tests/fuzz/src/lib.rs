//! What anybody can send to a node, fed to the code that reads it. Nothing may panic, take for ever, or be let in.
//!
//! Each target has examples in `examples/`, written by hand. The test here runs them all. `tests/run fuzz` changes them
//! again and again, and keeps what reaches new code.

mod chunks;
mod credentials;
mod documents;
mod grid;
mod signatures;

use mucura_access::policy::Policy;

/// A target by its name, which is also that of its folder of examples.
pub const TARGETS: &[(&str, fn(&[u8]))] = &[
    ("signatures", signatures::read),
    ("documents", documents::read),
    ("policies", read_policy),
    ("chunks", chunks::read),
    ("tokens", credentials::read_token),
    ("jwts", credentials::read_jwt),
    ("sts", credentials::read_sts),
    ("certificates", grid::read_der),
    ("trust", grid::read_trust_file),
    ("webdav", grid::read_webdav),
];

/// The target of this name.
pub fn target(name: &str) -> Option<fn(&[u8])> {
    TARGETS.iter().find(|(known, _)| *known == name).map(|(_, read)| *read)
}

fn read_policy(text: &[u8]) {
    if let Ok(text) = std::str::from_utf8(text) {
        Policy::parse(text, "bucket").ok();
        Policy::compact_session(text).ok();
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_target_reads_its_examples() {
        for &(name, read) in TARGETS {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples").join(name);
            let examples: Vec<_> = folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
            assert!(!examples.is_empty(), "{name} has no examples");
            for example in examples {
                read(&std::fs::read(&example).unwrap());
            }
        }
    }
}
