"""The OpenAPI document is valid, and describes what real nodes accept and respond."""

import json

import pytest
from jsonschema import Draft202012Validator, ValidationError
from openapi_spec_validator import OpenAPIV31SpecValidator

from harness import admin_api, surface


@pytest.fixture(scope="module")
def document():
    return surface.openapi_document()


def calls(document):
    return [(method, call) for methods in document["paths"].values() for method, call in methods.items()]


def validate(document, body, value):
    schema = body["content"]["application/json"]["schema"]
    Draft202012Validator(schema | {"components": document["components"]}).validate(value)


def test_a_public_validator_accepts_the_document(document):
    OpenAPIV31SpecValidator(document).validate()
    assert all(call["summary"] and call["responses"]["200"]["description"] for _, call in calls(document))


def test_every_example_matches_its_schema(document):
    for _, call in calls(document):
        for body in filter(None, (call.get("requestBody"), call["responses"]["200"])):
            validate(document, body, body["content"]["application/json"]["example"])


@pytest.mark.parametrize("request_body", [{}, {"name": 1}, {"name": "alice", "emial": ""}])
def test_the_schema_rejects_what_the_node_rejects(document, shared_demo, request_body):
    admin, keys = shared_demo.admin[0], shared_demo.keys
    nonce = admin_api.get_nonce(admin, keys)
    status, text = admin_api.post(admin, keys, "CreateUser", request_body, nonce).send(admin)
    assert status == 400
    validate(document, document["components"]["responses"]["Error"], json.loads(text))
    with pytest.raises(ValidationError):
        validate(document, document["paths"]["/admin/v1/CreateUser"]["post"]["requestBody"], request_body)


def test_every_node_serves_the_document_without_a_signature(document, shared_demo):
    for admin in shared_demo.admin:
        status, text = admin_api.AdminRequest("GET", "/admin/v1/openapi.json", {}, b"").send(admin)
        assert (status, json.loads(text)) == (200, document)


def test_real_responses_match_their_schemas(document, shared_demo):
    admin = shared_demo.admin[0]
    queries = [call for method, call in calls(document) if method == "get"]
    assert len(queries) > 10
    for call in queries:
        status, text = admin_api.get(admin, shared_demo.keys, call["operationId"]).send(admin)
        assert status == 200, text
        validate(document, call["responses"]["200"], json.loads(text))
