//! Tests of whole mesh endpoints, which talk over real sockets on this machine.

mod admission;
mod batching;
mod between_sites;
mod bulk;
mod calls;
mod fixture;
mod flood;
mod hostile;
mod join;
mod liveness;
mod steering;
mod tcp;
