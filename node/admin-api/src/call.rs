//! What a call of the admin API is.

use std::time::Duration;

use http::Method;
use mucura_s3_wire::sigv4::Expected;
use schemars::{Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::description::{DescribedObject, choice};

/// Every call has this path, with its name after it.
pub const PATH_PREFIX: &str = "/admin/v1/";
/// The region and the service that requests of the admin API are signed for.
pub const SIGNED_FOR: Expected<'static> = Expected { region: "mucura", service: "mucura-admin" };

choice! {
    /// Who may make a call. In the admin API, each of root, operator, help desk and auditor includes those after it.
    pub enum Role {
        /// Any user who has signed in. Only the self-service API has such calls.
        User = "user",
        /// A manager of the group concerned. Only the self-service API has such calls.
        GroupManager = "group manager",
        /// Reads the status and settings of the site.
        Auditor = "auditor",
        /// Also sees why requests of a user fail, mails a link for a new password, and restores deleted files.
        HelpDesk = "help-desk",
        /// Also looks after nodes, drives, background jobs, approvals and suspensions.
        Operator = "operator",
        /// The holder of a backup key, who can only download the metadata. Root includes this role, and no other does.
        Backup = "backup",
        /// The holder of the root key, who alone can reach other people's data.
        Root = "root",
    }
}

impl Role {
    /// Whether the holder of this role may make an admin call that needs the role `needed`.
    pub fn includes(self, needed: Self) -> bool {
        matches!(
            (self, needed),
            (Self::Root, _)
                | (Self::Operator, Self::Operator | Self::HelpDesk | Self::Auditor)
                | (Self::HelpDesk, Self::HelpDesk | Self::Auditor)
                | (Self::Auditor, Self::Auditor)
                | (Self::Backup, Self::Backup)
        )
    }
}

/// Implements [`Call`]: the request, its response, the method, the role and an example of both.
macro_rules! call {
    ($request:ty => $answer:ty, $method:ident, $role:ident, $example:expr) => {
        impl $crate::call::Call for $request {
            type Answer = $answer;
            const METHOD: http::Method = http::Method::$method;
            const ROLE: $crate::call::Role = $crate::call::Role::$role;

            fn example() -> (Self, $answer) {
                $example
            }
        }
    };
}

pub(crate) use call;

/// One call of the admin API, implemented by the type of its request. The name of that type is also
/// the name of the call in the path.
pub trait Call: DescribedObject + Serialize + DeserializeOwned + Send + Sync + 'static {
    type Answer: DescribedObject + Serialize + DeserializeOwned + Send + 'static;

    /// `GET` for a call that changes nothing and has no fields; every other call is a `POST` whose
    /// body is the request in JSON.
    const METHOD: Method;

    /// The role that the call needs. There is no default, so that no call is open by mistake.
    const ROLE: Role;

    /// How long a node may take over the call.
    const PATIENCE: Duration = Duration::from_secs(30);

    /// A request and its answer, for the OpenAPI document.
    fn example() -> (Self, Self::Answer);
}

/// A call without its types, for a list of all calls.
pub struct Declaration {
    pub name: &'static str,
    pub method: Method,
    pub role: Role,
    pub timeout: Duration,
    /// Returns a reference to the schema of the request, which the generator then defines.
    pub request: fn(&mut SchemaGenerator) -> Schema,
    pub answer: fn(&mut SchemaGenerator) -> Schema,
    /// Writes the example as JSON.
    pub example: fn() -> serde_json::Result<Exchange>,
    /// Reads a request and an answer as their types, and writes them again.
    pub reread: fn(&Exchange) -> serde_json::Result<Exchange>,
}

/// A request with its answer, both in JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    pub request: String,
    pub answer: String,
}

impl Declaration {
    pub(crate) const fn of<C: Call>() -> Self {
        Self {
            name: C::NAME,
            method: C::METHOD,
            role: C::ROLE,
            timeout: C::PATIENCE,
            request: SchemaGenerator::subschema_for::<C>,
            answer: SchemaGenerator::subschema_for::<C::Answer>,
            example: || {
                let (request, answer) = C::example();
                write(&request, &answer)
            },
            reread: |exchange| {
                let request: C = serde_json::from_str(&exchange.request)?;
                let answer: C::Answer = serde_json::from_str(&exchange.answer)?;
                write(&request, &answer)
            },
        }
    }
}

fn write(request: &impl Serialize, answer: &impl Serialize) -> serde_json::Result<Exchange> {
    let request = serde_json::to_string_pretty(request)?;
    Ok(Exchange { request, answer: serde_json::to_string_pretty(answer)? })
}
