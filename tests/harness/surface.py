"""The surface of the programs: every name on which scripts, dashboards and configuration files rely.

Each name is one line of text that begins with its kind. tests/compat/README.md says how to record a release.
"""

import json
import re
import subprocess
from collections.abc import Iterable, Iterator
from typing import Any

from . import admin_api
from .ctl import Ctl, CtlFailed
from .demo import Demo, binary
from .raw import RawS3
from .site import Keys
from .tiering import DirectoryBackend, keys_file
from .waiting import wait_for
from .wire import get

PROGRAMS = ("mucura", "mucuractl", "mucura-chaos")
# Commands of `mucuractl` that change nothing in a site which `populate` has filled.
QUERIES = (
    "backend list",
    "bucket copies",
    "bucket list",
    "class list",
    "clock",
    "config",
    "config get storage.scrub_days",
    "conflicts runs",
    "doctor",
    "drive list",
    "encryption status",
    "events",
    "events --queue uploads --no-ack",
    "import status",
    "import status imported",
    "key list ada",
    "metadata",
    "moves",
    "plan add --drives 2 --size 1TiB",
    "plan drain --drive 1",
    "plan profile 2+1",
    "policy explain --user ada --action s3:GetObject --resource runs/a",
    "site list",
    "site losses",
    "site returns",
    "status",
    "unreadable",
    "upgrade check",
    "user list",
    "webhook list",
    "work",
)
NOTIFICATION = b"""<NotificationConfiguration><QueueConfiguration>
<Queue>arn:mucura:sqs:us-east-1::uploads</Queue><Event>s3:ObjectCreated:*</Event>
</QueueConfiguration></NotificationConfiguration>"""
_TYPES = {dict: "object", list: "list", str: "text", bool: "boolean", int: "number", float: "number"}
# The keys of these objects are data, not field names.
_MAPS = (".versions",)


def of_programs() -> set[str]:
    """Commands, flags, configuration keys and environment variables."""
    names = {name for program in PROGRAMS for name in _commands(program)}
    example, section = _output("mucura", "serve", "--print-example-config"), ""
    for heading, key in re.findall(r"^(?:\[(.+)\]|(\w+) =)", example, re.M):
        if heading:
            section = heading
        else:
            names.add(f"configuration {section}.{key}")
    return names | {f"variable {name}" for name in re.findall(r"\bMUCURA_\w+", example)}


def openapi_document() -> dict[str, Any]:
    return dict(json.loads(_output("mucuractl", "openapi")))


def of_admin_api() -> set[str]:
    """The routes of the admin API and the fields of its requests and responses, from the examples in the
    OpenAPI document."""
    names = set()
    for path, methods in openapi_document()["paths"].items():
        ((method, call),) = methods.items()
        names.add(f"route {method.upper()} {path}")
        names.update(_example_fields(f"admin {call['operationId']}", call))
    return names


def of_self_service_api(site: Demo) -> set[str]:
    """Like `of_admin_api`, from the document that the console serves."""
    document = json.loads(get(f"{site.described['console'][0]}/api/v1/openapi.json", timeout_s=10).body)
    names = set()
    for path, methods in document["paths"].items():
        ((method, call),) = methods.items()
        name = f"self-service {method.upper()} {path}"
        names |= {name, *_example_fields(name, call)}
    return names


def _example_fields(name: str, call: dict[str, Any]) -> Iterator[str]:
    for part, body in (("request", call.get("requestBody")), ("response", call["responses"]["200"])):
        if body and (example := body["content"]["application/json"]["example"]):
            yield from _fields(f"{name} {part} $", example)


def populate(site: Demo, other: Demo) -> set[str]:
    """Gives `site` one of each thing that `QUERIES` list. Returns the fields of what it was answered."""
    names: set[str] = set()

    def run(demo: Demo, command: str, *arguments: str) -> Any:
        answer = demo.ctl().json(*command.split(), *arguments)
        names.update(_fields(f"json mucuractl {command} $", answer))
        return answer

    run(other, "site accept", "--yes", run(site, "site invite")["invitation"])
    user = run(site, "user create", "ada", "--email=ada@example.org")
    run(site, "key create", "ada")
    run(site, "node token")
    secret = site.root / "webhook.secret"
    secret.write_text("secret")
    # No bucket names the webhook, so nothing is sent to it.
    run(site, "webhook add", "unused", f"http://127.0.0.1:{site.spare_port(0)}/", f"--secret-file={secret}")
    s3 = RawS3(site.endpoints[0], Keys(user["access_key"], user["secret_key"]), site.site().region)
    assert s3.request("PUT", "/runs").status == 200
    assert s3.request("PUT", "/runs", [("notification", "")], body=NOTIFICATION).status == 200
    run(site, "bucket replicate", "runs", "--to", other.status()["site"])
    assert s3.put("runs", "a", bytes(100_000)).status == 200
    assert s3.get("runs", "a").status == 200
    replica = RawS3(other.endpoints[0], s3.keys, s3.region)
    wait_for(lambda: replica.get("runs", "a").status == 200, 60, "the object is replicated")
    # Applying this change is an action of a background job, which has metrics of its own.
    assert replica.put("runs", "b", b"").status == 200
    wait_for(lambda: s3.get("runs", "b").status == 200, 60, "an object is replicated the other way")
    run(site, "backend add", "archive", *DirectoryBackend(site.root / "archive").options)
    run(site, "class set", "GLACIER", "--backend=archive")
    source = (f"--from={site.endpoints[0]}/runs", f"--keys-file={keys_file(site.root, s3.keys)}")
    # The command exits with 3, because the replication configuration is not copied.
    report = site.ctl().verdict("import", "start", "imported", *source, "--wait")
    names.update(_fields("json mucuractl import start $", report))
    # The metrics about stored chunks would otherwise wait half a minute for the next count.
    run(site, "work run", "site-count")
    return names | set(_fields("json mucura demo $", site.described))


def of_site(site: Demo) -> set[str]:
    """Settings, metrics with their labels, and the fields that `mucuractl --json` prints."""
    ctl = site.ctl(0)
    names = {f"setting {setting['name']}" for setting in ctl.json("config")["settings"]}
    for query in QUERIES:
        for answer in _answers(ctl, query):
            names.update(_fields(f"json mucuractl {query} $", answer))
    for url in site.health:
        text = get(f"{url}/metrics", timeout_s=10).body.decode()
        names.update(f"metric {name}" for name in re.findall(r"^# TYPE (.+)$", text, re.M))
        for metric, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.M):
            names.update(f"label {metric} {label}" for label in re.findall(r'(\w+)="[^"]*"', labels))
    return names


def serves(site: Demo, route: str) -> bool:
    """Whether the site has this route. A POST gets a field that no call has, so it changes nothing."""
    method, call = route.split()[1], route.rsplit("/", 1)[1]
    admin, keys = site.admin[0], site.keys
    if method == "GET":
        return admin_api.get(admin, keys, call).send(admin)[0] == 200
    request = admin_api.post(admin, keys, call, {"no_such_field": 0}, admin_api.get_nonce(admin, keys))
    status, answer = request.send(admin)
    return status == 400 and "no_such_field" in answer


def missing(released: Iterable[str], present: set[str]) -> list[str]:
    """The released names that are gone. A field that was null may have any type now. An optional field of a
    running site that is null at the moment counts with its type and with all that it can contain."""
    fields = [name.rsplit(" ", 1) for name in present if "$" in name]
    paths = {path for path, _ in fields}
    nulls = {path for path in paths if path.startswith("json ")}
    nulls -= {path for path, kind in fields if kind != "null"}
    below_null = tuple(path + separator for path in nulls for separator in " .[")

    def is_present(name: str) -> bool:
        was_null = name.endswith(" null") and name.removesuffix(" null") in paths
        return name in present or was_null or name.startswith(below_null)

    return sorted(name for name in released if not is_present(name))


def _answers(ctl: Ctl, query: str) -> list[Any]:
    try:
        output = ctl.run(*query.split(), "--json")
    except CtlFailed as failure:
        # The doctor prints its findings and then fails if it dislikes the machine, for example its tmpfs.
        # A check prints its answer and then exits with 3 if that is no.
        if query != "doctor" and ": 3\n" not in str(failure):
            raise
        output = str(failure)
    return [json.loads(line) for line in output.splitlines() if line.startswith("{")]


def _commands(*command: str) -> Iterator[str]:
    text, name = _output(*command, "--help"), " ".join(command)
    yield f"command {name}"
    for flags in re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.M):
        yield from (f"flag {name} {flag}" for flag in flags if flag)
    yield from (f"variable {variable}" for variable in re.findall(r"\[env: (\w+)", text))
    listed = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    yield from (f"alias {name} {alias}" for alias in re.findall(r"\[alias(?:es)?: ([\w-]+)\]", listed))
    for word in re.findall(r"^  ([\w-]+)", listed, re.M):
        if word != "help":
            yield from _commands(*command, word)


def _fields(path: str, value: Any) -> Iterator[str]:
    yield f"{path} {_TYPES.get(type(value), 'null')}"
    if isinstance(value, dict):
        for key, field in value.items():
            yield from _fields(f"{path}.{'*' if path.endswith(_MAPS) else key}", field)
    elif isinstance(value, list):
        for item in value:
            yield from _fields(f"{path}[]", item)


def _output(program: str, *arguments: str) -> str:
    return subprocess.check_output([binary(program), *arguments], text=True, timeout=30)
