//! Runs a whole site on one machine, to try Mucura out and for tests. Each node is a `mucura serve` process,
//! and a child of the demo.
//!
//! The demo's directory holds its data, keys and port numbers, so that a demo that is started again is the
//! same site. A node that was killed stays down until `mucura demo-node` starts it again. When the demo ends,
//! even if it is killed, its nodes end too: each watches its standard input, a pipe whose other end the demo
//! holds.
//!
//! Invariant: no other module starts processes, except to run the operator's key command.

mod authority;
mod control;
mod hints;
mod lines;
mod node_command;
mod ports;
mod process;
mod sample_files;
mod samples;
mod several;
mod site;
mod state;
mod stored_sites;
mod supervisor;

#[cfg(test)]
pub(crate) use authority::Authority;
pub use node_command::{NodeAction, node_command};
pub use supervisor::{DemoOptions, run};
