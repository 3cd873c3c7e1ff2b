//! Breaks what the sites of Mucura run on, so that tests and drills see what the sites do about it.
//!
//! Invariants:
//! - It imports nothing of `node/` but the text of `--version`: it sees a site as clients and operators do.
//! - What its own slowness causes is an error of its own, and never looks like a fault of a site.

mod check;
mod cli;
mod commands;
mod deployment;
mod faults;
mod history;
mod judge;
mod load;
mod machines;
mod plan;
mod program;
mod report;
mod request;
mod run;
mod seed;
mod shrink;
mod stage;
mod testbed;
mod text_file;
mod timing;
mod volume;
mod workload;

pub use check::{Verdict, check_key, contradiction};
pub use cli::main;
pub use deployment::{Deployment, Inventory, Refusal};
pub use faults::{FAULT_GROUPS, Fault, Radius};
pub use history::{Action, Operation, read_history};
pub use judge::Promise;
pub use load::{Audit, Load, Tally};
pub use machines::Machines;
pub use plan::{Drill, DrillPlan, Limits, Programs, Step};
pub use report::{Conclusion, Report, timestamp};
pub use run::hold_drill;
pub use seed::fresh_seed;
pub use shrink::shrink;
pub use stage::{Access, Plan, Stage};
pub use testbed::{ensure_testbed_possible, start_sandbox};
pub use volume::Volume;
