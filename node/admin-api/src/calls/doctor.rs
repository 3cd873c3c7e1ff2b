//! The calls that have a node examine its machine, or test an outside service.

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role, call};
use crate::calls::imports::StartImport;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ExamineNode>(), Declaration::of::<TestService>()];

object! {
    /// Checks the machine of the called node: its file systems, clock, certificate, limits and connections to
    /// the other nodes. The node writes and syncs a small file on each disk.
    #[serde(deny_unknown_fields)]
    pub struct ExamineNode {}
}

object! {
    /// The results of a node's checks.
    pub struct Examination {
        /// The called node.
        pub node: NodeId,
        /// The version of its program.
        pub version: String,
        /// The result of each check.
        pub findings: Vec<Finding>,
    }
}

choice! {
    /// The severity of a result.
    pub enum Severity {
        /// The check passed.
        Fine = "fine",
        /// The node works, but performance or safety is reduced.
        Warning = "warning",
        /// Data or availability is in danger.
        Fault = "FAULT",
    }
}

object! {
    /// The result of one check.
    pub struct Finding {
        /// The severity of the result.
        pub severity: Severity,
        /// What was checked, such as `/mnt/disk1` or `node 2`.
        pub subject: String,
        /// What was found, and what to do about it.
        pub text: String,
    }
}

impl Call for ExamineNode {
    type Answer = Examination;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Examination) {
        let finding = Finding {
            severity: Severity::Fine,
            subject: "/mnt/disk1".to_owned(),
            text: "xfs, a sync takes 4.2 ms".to_owned(),
        };
        (Self {}, Examination { node: NodeId(1), version: "0.1.0".to_owned(), findings: vec![finding] })
    }
}

object! {
    /// Tests from the called node a service that the site is about to use. It changes nothing.
    #[serde(deny_unknown_fields)]
    pub struct TestService {
        /// The URL of an issuer, whose discovery document and keys are fetched.
        pub issuer_url: Option<String>,
        /// An import, whose source is listed.
        pub import: Option<StartImport>,
    }
}

object! {
    /// The result of a test of an outside service.
    pub struct ServiceTested {
        /// Why the node cannot use the service; `null` if it can.
        pub failure: Option<String>,
    }
}

call!(TestService => ServiceTested, POST, Root, {
    (Self { issuer_url: Some("https://iam.example.org/".to_owned()), import: None }, ServiceTested { failure: None })
});
