//! Carries UDP packets as a long or bad line between two sites would, for demos, tests and drills.
//!
//! Invariant: packets that its own slowness loses or delays are counted apart, and never look like a fault of a site.

mod direction;
mod preset;
mod relay;

pub use direction::Quality;
pub use preset::Preset;
pub use relay::{Counts, Relay, RelayError, Way};
