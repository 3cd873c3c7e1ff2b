//! Background work: what a node does by itself, beside what clients ask of it.
//!
//! Each work is a type that implements [`Work`] and does one step at a time.
//! The runner calls these steps. It knows which node leads, what operators paused and
//! how often a work failed, so that no work has to.
//!
//! Invariants:
//! - A work may be dropped at any `await` of a step: when the store ends, when
//!   the work is paused, when its node no longer leads. What it must remember
//!   longer than that, it notes in the metadata ([`note`]).
//! - A work of the leader begins anew with each term of leadership, after its
//!   node has read everything that was committed before.

mod bell;
mod control;
mod division;
mod note;
mod permit;
mod rests;
mod runner;
mod status;
mod step;
pub(crate) mod walk;

pub(crate) use bell::Bell;
pub(crate) use control::SiteLog;
pub use control::{NodeWorks, WorkError};
pub use division::Division;
pub(crate) use runner::{Log, StepWaiter, Works};
pub use status::{WorkFault, WorkProgress, WorkState, WorkStatus};
pub use step::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
