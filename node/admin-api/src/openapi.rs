//! Generates the OpenAPI document of the admin API from the declarations of its calls.

use std::sync::LazyLock;

use http::Method;
use schemars::generate::SchemaSettings;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use crate::call::{Declaration, PATH_PREFIX};
use crate::calls::{self, nonces::GetNonce};
use crate::description::DescribedObject as _;
use crate::refusal::{ErrorCode, Refusal};
use crate::self_service;

/// Every node serves the document at this path of its admin address, without authentication.
pub const OPENAPI_PATH: &str = "/admin/v1/openapi.json";

const DESCRIPTION: &str = "The API with which operators manage a Mucura site. Every node serves it over HTTPS. \
    A request must not have unknown fields. A later release may add fields to a response.";
const SELF_SERVICE: &str = "The API with which users manage their own accounts and groups. Nodes serve it on the \
    port of the console. A request must not have unknown fields. A later release may add fields to a response.";
const LOGIN_KEY: &str = "The token of the device flow (RFC 8628) at `/auth/device` and `/auth/token`.";
const SIGNATURE: &str = "AWS Signature Version 4 with the root key or an admin key of the site, the region `mucura` and the \
    service `mucura-admin`. The header `x-amz-content-sha256` must contain the SHA-256 of the body.";
const NONCE: &str = "A nonce that `GetNonce` has returned at the same node within the last minute. Each nonce is \
    valid for one request.";

/// Returns the OpenAPI 3.1 document of all calls.
pub fn openapi_document() -> &'static Value {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
        let mut document = generate("Mucura admin API", DESCRIPTION, PATH_PREFIX, calls::groups());
        document["security"] = json!([{ "sigv4": [] }]);
        document["components"]["securitySchemes"] = json!({ "sigv4": { "type": "apiKey", "in": "header", "name": "Authorization", "description": SIGNATURE } });
        document["components"]["parameters"] = json!({
            "nonce": {
                "name": "nonce", "in": "query", "required": true, "description": NONCE,
                "schema": { "type": "string" },
            },
        });
        document
    });
    &DOCUMENT
}

/// The same document as text. Anybody can ask a node for it, so it is written only once.
pub fn openapi_text() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| format!("{}\n", openapi_document()));
    &TEXT
}

/// Returns the OpenAPI 3.1 document of the self-service API.
pub fn self_service_openapi_document() -> &'static Value {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
        let (prefix, groups) = (self_service::PATH_PREFIX, self_service::GROUPS);
        let mut document = generate("Mucura self-service API", SELF_SERVICE, prefix, groups);
        document["security"] = json!([{ "login": [] }]);
        document["components"]["securitySchemes"] =
            json!({ "login": { "type": "http", "scheme": "bearer", "description": LOGIN_KEY } });
        document
    });
    &DOCUMENT
}

/// The document of the self-service API as text, which is written only once.
pub fn self_service_openapi_text() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| format!("{}\n", self_service_openapi_document()));
    &TEXT
}

fn generate(title: &str, description: &str, prefix: &str, groups: &[(&str, &[Declaration])]) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.definitions_path = "/components/schemas".into();
    });
    let mut generator = settings.into_generator();
    let mut paths = Map::new();
    for (group, declarations) in groups {
        for call in *declarations {
            let method = call.method.as_str().to_lowercase();
            let mut operation = operation(call, group, &mut generator);
            if prefix == PATH_PREFIX && call.method == Method::POST && call.name != GetNonce::NAME {
                operation["parameters"] = json!([{ "$ref": "#/components/parameters/nonce" }]);
            }
            paths.insert(format!("{prefix}{}", call.name), json!({ method: operation }));
        }
    }
    let statuses = ErrorCode::ALL.iter().map(|code| format!("`{code}` {}", code.status().as_u16()));
    let statuses = statuses.collect::<Vec<_>>().join(", ");
    let error = json!({
        "description": format!("The request failed. The HTTP status depends on the code: {statuses}."),
        "content": { "application/json": { "schema": generator.subschema_for::<Refusal>() } },
    });
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": title,
            "version": env!("CARGO_PKG_VERSION"),
            "description": description,
            "license": { "name": "Apache 2.0", "identifier": env!("CARGO_PKG_LICENSE") },
        },
        "tags": groups.iter().map(|(group, _)| json!({ "name": group })).collect::<Vec<_>>(),
        "paths": paths,
        "components": {
            "schemas": generator.take_definitions(true),
            "responses": { "Error": error },
        },
    })
}

fn operation(call: &Declaration, group: &str, generator: &mut SchemaGenerator) -> Value {
    let (request, response) = ((call.request)(generator), (call.answer)(generator));
    // The tests of `calls` show that every example can be written.
    let (request_example, response_example) =
        (call.example)().map(|example| (example.request, example.answer)).unwrap_or_default();
    let description = description(&request, generator);
    let mut operation = json!({
        "operationId": call.name,
        "tags": [group],
        "summary": description.split_inclusive(". ").next().unwrap_or_default().trim_end(),
        "description": format!("{description} Role: {}.", call.role),
        "x-mucura-role": call.role,
        "responses": {
            "200": {
                "description": self::description(&response, generator),
                "content": content(&response, &response_example),
            },
            "default": { "$ref": "#/components/responses/Error" },
        },
    });
    if call.method == Method::POST {
        operation["requestBody"] =
            json!({ "required": true, "content": content(&request, &request_example) });
    }
    operation
}

fn content(schema: &Schema, example: &str) -> Value {
    let example: Value = serde_json::from_str(example).unwrap_or_default();
    json!({ "application/json": { "schema": schema, "example": example } })
}

/// Returns the doc comment of the type that `reference` names, on one line.
fn description(reference: &Schema, generator: &SchemaGenerator) -> String {
    let name = reference.get("$ref").and_then(Value::as_str).and_then(|path| path.rsplit('/').next());
    let schema = name.and_then(|name| generator.definitions().get(name));
    schema.and_then(|schema| schema["description"].as_str()).unwrap_or_default().replace('\n', " ")
}
