//! What the health checks answer. Anybody may ask for them, unsigned.

use crate::description::object;

object! {
    /// The response of `/health/live`.
    pub struct Liveness {
        /// Always `true`. A process that hangs does not respond.
        pub live: bool,
    }
}

object! {
    /// The response of `/health/ready`.
    pub struct Readiness {
        /// Whether the node can serve clients.
        pub ready: bool,
        /// Why the node cannot serve clients; empty if it can.
        pub reasons: Vec<String>,
    }
}
