//! What a call of the admin API is.

use std::time::Duration;

use http::Method;
use mucura_s3_wire::sigv4::Expected;
use schemars::{Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::description::DescribedObject;

/// Every call has this path, with its name after it.
pub const PATH_PREFIX: &str = "/admin/v1/";
/// The region and the service that requests of the admin API are signed for.
pub const SIGNED_FOR: Expected<'static> = Expected { region: "mucura", service: "mucura-admin" };

/// One call of the admin API, implemented by the type of its request. The name of that type is also
/// the name of the call in the path.
pub trait Call: DescribedObject + Serialize + DeserializeOwned + Send + Sync + 'static {
    type Answer: DescribedObject + Serialize + DeserializeOwned + Send + 'static;

    /// `GET` for a call that changes nothing and has no fields; every other call is a `POST` whose
    /// body is the request in JSON.
    const METHOD: Method;

    /// How long a node may take over the call.
    const PATIENCE: Duration = Duration::from_secs(30);

    /// A request and its answer, for the OpenAPI document.
    fn example() -> (Self, Self::Answer);
}

/// A call without its types, for a list of all calls.
pub struct Declaration {
    pub name: &'static str,
    pub method: Method,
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
