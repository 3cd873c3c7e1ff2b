"""Researchers write, rename, copy, delete and restore files."""

import time
from contextlib import ExitStack
from functools import partial
from posixpath import basename, dirname
from urllib.parse import quote

from harness.fleet import KEYS

from ..actor import ROUTES, Actor
from ..centre import eventually
from ..changes import changing_files, listed_shares
from ..checks import GRACE_S, confirm
from ..checks.access import judge_read
from ..client import Refused, Unavailable, ensure, parse_xml, require
from ..draw import FOLDERS, NAMES, TOP_FOLDERS
from ..model import DOUBTFUL, PART_BYTES, Departure, bytes_of, covers, is_folder
from ..permissions import WRITERS, may, must
from ..world import Violation
from .registry import step

CHUNK_BYTES = 40_000


@step(20, path="file_name", size=("inline",) * 5 + ("small",) * 5 + ("large",))
def write(world, site, user, bucket, path, size, route):
    actor = Actor(world, site, user, route)
    _upload(actor, bucket, path, size, lambda data: actor.request("PUT", bucket, path, body=data))


@step(2, path="file_name")
def write_if_absent(world, site, user, bucket, path):
    """A job uses its scoped key if it has one. Away from the home site, the request is forwarded."""
    actor, condition = Actor(world, site, user, "s3"), {"If-None-Match": "*"}
    for key in (it for it in user.credentials if it.scope and must(site).writes(it, bucket, path)):
        actor.credential = key
    home = [it for it in world.running(bucket) if it is bucket.home and it is not site]
    existed = all(bucket.files(it, path) for it in (site, *home))
    _upload(
        actor, bucket, path, "inline", lambda data: actor.request("PUT", bucket, path, condition, data), *home
    )
    if existed:
        actor.report("trashed", bucket, path, f"replaces {bucket}/{path} despite If-None-Match")


@step(1, path=lambda draw: draw.one_of(draw.keys))
def change_metadata(world, site, user, bucket, path):
    require(world.is_calm and DOUBTFUL not in bucket.facts, "the sites may disagree about the file")
    actor, size = Actor(world, site, user, "s3"), require(bucket.files(site).get(path), "there is no file")
    headers = {"x-amz-copy-source": quote(f"{bucket}/{path}"), "x-amz-metadata-directive": "REPLACE"}
    with changing_files(world, site, bucket) as change:
        change.removes_old_versions(path)
        actor.request("PUT", bucket, path, headers | {"x-amz-meta-step": str(world.step)})
    if size in bucket.holdings:
        bucket.holdings[size].renamed_in = world.step
    actor.has_changed(bucket, path)
    _expect_files(actor, bucket, {path: size})


@step(3, path="file_name", size=("one-part",) * 7 + ("two-parts",))
def write_parts(world, site, user, bucket, path, size):
    actor = Actor(world, site, user, "s3")

    def send(data):
        upload = parse_xml(actor.request("POST", bucket, path, uploads="")).findtext("{*}UploadId")
        parts = ""
        for number, at in enumerate(range(0, len(data), PART_BYTES), 1):
            part = data[at : at + PART_BYTES]
            sent = actor.request("PUT", bucket, path, body=part, uploadId=upload, partNumber=str(number))
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{sent.headers['etag']}</ETag></Part>"
        body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
        actor.request("POST", bucket, path, body=body, uploadId=upload)

    _upload(actor, bucket, path, size, send)


@step(1, path="file_name")
def write_chunks(world, site, user, bucket, path):
    actor = Actor(world, site, user, "sync")

    def send(data):
        upload = f"{site.client.console_url}/remote.php/dav/uploads/{user}/{time.monotonic_ns()}"
        destination = {"Destination": actor.url(bucket, path)}
        actor.webdav("MKCOL", upload, destination)
        for number, at in enumerate(range(0, len(data), CHUNK_BYTES), 1):
            actor.webdav("PUT", f"{upload}/{number}", destination, data[at : at + CHUNK_BYTES])
        actor.webdav("MOVE", f"{upload}/.file", destination | {"Overwrite": "T"})

    _upload(actor, bucket, path, "chunked", send)


@step(0.5, folder=FOLDERS, count=(6, 6, 6, 150))
def write_many(world, site, user, bucket, folder, count):
    """The larger count makes a backlog that does not arrive in one piece."""
    require(len(world.contents) < 150, "the history has enough files")
    actor = Actor(world, site, user, "s3")
    paths = [f"{folder}part-{number:03}" for number in range(int(count))]
    with changing_files(world, site, bucket) as change:
        change.removes(*paths)
        for path in paths:
            actor.request("PUT", bucket, path, body=bytes_of(world.new_content("job-output")))
    actor.has_changed(bucket, paths[0])


def _upload(actor, bucket, path, kind, send, *forwarded_to):
    world, sites, size = actor.world, (actor.site, *forwarded_to), actor.world.new_content(kind)
    with ExitStack() as changes:
        # The last site is looked at first afterwards, so it counts as the writer.
        for site in sites:
            changes.enter_context(changing_files(world, site, bucket, actor.route)).removes(path)
        actor.make_parents(bucket, path)
        try:
            send(bytes_of(size))
        except Refused as error:
            is_due = world.is_calm and actor.credential.keys
            is_due = is_due and all(must(it).writes(actor.credential, bucket, path) for it in sites)
            if not is_due or not all(_is_unexplained(error, it, bucket) for it in sites):
                raise
            if not eventually(lambda: [actor.make_parents(bucket, path), send(bytes_of(size))], GRACE_S):
                actor.report("refused", bucket, path, f"gets {error} for a write of {bucket}/{path}")
                raise
    actor.has_changed(bucket, path)
    _expect_files(actor, bucket, {path: size})


def _is_unexplained(error, site, bucket):
    if "quota" in str(error).lower() or bucket.deny.at(site) != {None} or site.damaged_drive:
        return False
    return str(error).startswith(("401", "403", "5"))


def _expect_files(actor, bucket, expected):
    """A site is strongly consistent, so the next listing shows an acknowledged change."""
    files = bucket.files(actor.site)
    for key, size in expected.items():
        if files.get(key) != size:
            action = f"finds {files.get(key)} instead of {size} bytes at {bucket}/{key} after a change"
            actor.report("no-effect", bucket, key, action)


@step(10, route=lambda draw: draw.one_of(it for it in ROUTES if it != "s3" or not is_folder(draw.path)))
def rename(world, site, user, bucket, path, to, route):
    _transfer(Actor(world, site, user, route), "MOVE", bucket, path, bucket, to)


@step(2)
def rename_after_plan(world, site, user, bucket, path, to):
    """The plan must mention new readers if the files end up under a link that did not have them."""

    def links():
        listed = listed_shares(site, bucket).values()
        return {(it["id"], it["path"]) for it in listed if not it["recipient"] and it["access"] == "read"}

    actor, before = Actor(world, site, user), links()
    plan = actor.call("PlanOperation", request=_request("move", bucket, path, bucket, to))
    _transfer(actor, "MOVE", bucket, path, bucket, to)
    opened = [root for _, root in before & links() if covers(root, to) and not covers(root, path)]
    if opened and not (plan["gains"]["shares"] or plan["gains"]["by_link"]):
        actor.report("unauthorised", bucket, to, f"is not told that a link gets {bucket}/{path}")


def _other_bucket(draw):
    others = [it for it in draw.world.buckets_at(draw.site) if it is not draw.bucket]
    return draw.one_of(it for it in others if may(draw.site).has_role(draw.user, it, WRITERS))


@step(3, into=_other_bucket, route=("webdav", "sync", "console"))
def move_to_bucket(world, site, user, bucket, path, into, to, route):
    _transfer(Actor(world, site, user, route), "MOVE", bucket, path, into, to)


@step(3, into=lambda draw: draw.bucket if draw.random.random() < 0.6 else _other_bucket(draw))
def copy(world, site, user, bucket, path, into, to, route):
    _transfer(Actor(world, site, user, route), "COPY", bucket, path, into, to)


def _request(action, bucket, path, into=None, to=""):
    place = (
        {"to_bucket": into.name, "to_folder": dirname(to.rstrip("/")), "new_name": basename(to.rstrip("/"))}
        if into
        else {}
    )
    return {"action": action, "bucket": bucket.name, "paths": [path], **place}


def _operate(actor, request):
    """Confirms the plan of an operation, as the console does, and waits until all its files are done."""
    consent = actor.call("PlanOperation", request=request)["consent"]
    operation = actor.call("StartOperation", request=request, consent=consent)

    def ended():
        now = actor.call("GetOperation", id=operation["id"])
        return now["state"] != "running" and now

    result = operation if operation["state"] != "running" else eventually(ended)
    if not result:
        actor.call("StopOperation", id=operation["id"])
        raise Unavailable("the operation makes no progress")
    ensure(
        result["state"] == "done" and not result["skipped"], result["stop_reason"] or result["skipped_files"]
    )
    return result


def _undo_request(actor):
    return {"action": "undo", "operation": actor.call("ListOwnOperations")["operations"][0]["id"]}


def _transfer(actor, method, bucket, path, into, to, request=None):
    world, site, route = actor.world, actor.site, actor.route
    with ExitStack() as stack:
        changes = {it: stack.enter_context(changing_files(world, site, it, route)) for it in {bucket, into}}
        sources = require(bucket.files(site, path), "nothing is there")
        new_keys = {key: Departure(path, to).follow(key) for key in sources}
        changes[into].removes(*new_keys.values())
        if method == "MOVE":
            (changes[bucket].removes_old_versions if into is bucket else changes[bucket].removes)(path)
        actor.make_parents(into, to)
        if route in ("webdav", "sync"):
            headers = {"Destination": actor.url(into, to), "Overwrite": "F" if is_folder(to) else "T"}
            actor.request(method, bucket, path, headers)
        elif route == "console":
            result = _operate(actor, request or _request(method.lower(), bucket, path, into, to))
            ensure(result["to"]["key"] == to, "the copy has got another name")
        elif method == "MOVE":
            actor.request(
                "PUT", into, to, {"x-amz-rename-source": quote(f"/{bucket}/{path}")}, renameObject=""
            )
        else:
            for old, new in new_keys.items():
                response = actor.request("PUT", into, new, {"x-amz-copy-source": quote(f"/{bucket}/{old}")})
                ensure(not response.code, response.code)
        actor.has_changed(into, *new_keys.values())
        if method == "MOVE":
            _judge_sources(actor, method, bucket, sources)
            actor.has_changed(bucket, *sources)
            _depart(actor, changes[bucket], Departure(path, to if into is bucket else None))
    if method == "COPY":
        if is_folder(path) and route != "s3":
            # The copy of a folder has what its user sees in it, so the destination shows what was read.
            arrived = into.files(site, to)
            sources = {
                key: size
                for key, size in sources.items()
                if new_keys[key] in arrived or must(site).reads(actor.credential, bucket, key, size)
            }
        _judge_sources(actor, method, bucket, sources)
    _expect_files(actor, into, {new_keys[key]: size for key, size in sources.items()})


def _judge_sources(actor, method, bucket, sources):
    for key, size in sources.items():
        for violation in judge_read(actor.world, actor.site, bucket, actor.credential, method, [key], size):
            actor.world.report(violation)


def _depart(actor, change, departure):
    site, bucket, path = actor.site, change.bucket, departure.old
    grants = [it for it in may(site).grants(actor.credential, bucket, path) if it.may_write]
    if not may(site).writes(actor.credential, bucket, path):
        # A recipient has deleted the files of a share, and has no say about the folder above it.
        change.asks_where_shares_are()
        return
    if grants and not may(site).has_role(actor.user, bucket, WRITERS):
        listed = listed_shares(site, bucket)
        paths = {listed[it.id]["path"] for it in grants if it.id in listed}
        is_inside = any(covers(it, path) for it in paths - {path})
        if path in paths and not is_inside:
            return
        if is_folder(path) and not is_inside:
            actor.report(
                "unauthorised", bucket, path, f"takes the shared folder {bucket}/{path} away from its shares"
            )
    change.departs(departure, actor.route)


@step(6, path=lambda draw: draw.file if draw.random.random() < 0.65 else draw.folder)
def delete(world, site, user, bucket, path, route):
    _delete(Actor(world, site, user, route), bucket, path)


def _delete(actor, bucket, path, request=None):
    world, site, route = actor.world, actor.site, actor.route
    with changing_files(world, site, bucket) as change:
        keys = require(bucket.files(site, path), "nothing is there")
        change.removes(path)
        if route == "console":
            _operate(actor, request or _request("delete", bucket, path))
        else:
            for target in keys if route == "s3" else [path]:
                actor.request("DELETE", bucket, target)
        if route in ("webdav", "console") and is_folder(path):
            # A recipient who deletes a folder above a share leaves the files that are not shared.
            left = {it.key for it in bucket.look(site) if it.is_current}
            keys = [it for it in keys if it not in left or must(site).writes(actor.credential, bucket, it)]
        actor.has_changed(bucket, *keys)
        if route != "s3":
            _depart(actor, change, Departure(path, None))
    _expect_files(actor, bucket, dict.fromkeys(keys))


@step(
    4,
    user="manager",
    action=("move", "move", "copy", "delete"),
    into=lambda draw: draw.bucket if draw.random.random() < 0.6 else _other_bucket(draw),
)
def change_and_undo(world, site, user, action, bucket, path, into, to):
    """An undo must bring back exactly the earlier files, unless another site has changed some meanwhile."""
    actor = Actor(world, site, user)

    def files():
        return [it.files(site) if it.look(site) else {} for it in (bucket, into)]

    before = files()
    require(action == "delete" or not into.files(site, to), "the destination exists")
    if action == "delete":
        _delete(actor, bucket, path)
        with changing_files(world, site, bucket):
            _operate(actor, _undo_request(actor))
    else:
        _transfer(actor, action.upper(), bucket, path, into, to)
        if action == "move":
            _transfer(actor, "MOVE", into, to, bucket, path, _undo_request(actor))
        else:
            _delete(actor, into, to, _undo_request(actor))
    if len(world.sites) == 1 and not world.laptops and files() != before:
        actor.report(
            "no-effect", bucket, path, f"does not get {bucket}/{path} back by the undo of a {action}"
        )


def _trashed_key(draw):
    keys = (it["key"] for it in draw.site.client.trash(draw.bucket.name))
    return draw.one_of(key for key in keys if set(key.split("/")) <= NAMES)


@step(3, user="manager", path=_trashed_key)
def restore_version(world, site, user, bucket, path):
    """Restores the last version of a key that went to the trash."""
    actor = Actor(world, site, user)
    versions = [
        it
        for it in actor.call("ListOwnTrash", bucket=bucket.name, prefix=path)["versions"]
        if it["key"] == path
    ]
    restore(actor, bucket, max(require(versions, "the trash lacks it"), key=lambda it: it["removed"]))


def restore(actor, bucket, version):
    with changing_files(actor.world, actor.site, bucket) as change:
        change.may_add_readers = False
        change.removes(version["restores_to"] or version["key"])
        fields = {"bucket": bucket.name, "key": version["key"], "id": version["id"]}
        try:
            result = actor.call("RestoreOwnVersion", **fields)
        except Refused as refusal:
            if "--allow-new-readers" not in str(refusal):
                raise
            change.may_add_readers = True
            result = actor.call("RestoreOwnVersion", **fields, allow_new_readers=True)
        ensure(result["restored"], "nothing was restored")
    actor.has_managed(bucket, WRITERS, "restores a version")
    if version["size"] not in bucket.files(actor.site).values():
        actor.report(
            "no-effect", bucket, version["key"], f"does not find the restored {bucket}/{version['key']}"
        )


@step(2, user="manager", folder=("", "", *TOP_FOLDERS))
def restore_folder(world, site, user, bucket, folder):
    actor = Actor(world, site, user)
    with changing_files(world, site, bucket) as change:
        change.may_add_readers = False
        _restore_all(partial(actor.call, "RestoreOwnObjects"), bucket, prefix=folder)
    actor.has_managed(bucket, WRITERS, "restores files")


@step(1, user="manager", folder=("", "", *TOP_FOLDERS))
def restore_by_help_desk(world, site, user, bucket, folder):
    """The help desk has the permissions of the user, and cannot consent to new readers."""
    actor = Actor(world, site, user)
    with changing_files(world, site, bucket) as change:
        change.may_add_readers = False
        call = partial(site.client.admin, "RestoreForUser", user=user.name, minutes=100_000)
        _restore_all(call, bucket, prefix=folder)
    actor.has_managed(bucket, WRITERS, "has the help desk restore files")


def _restore_all(call, bucket, **fields):
    restored, place = 0, None
    while True:
        page = call(bucket=bucket.name, place=place, **fields)
        restored += page["restored"]
        if not (place := page["place"]):
            break
    ensure(restored, "nothing was restored")


@step(2, user="manager", route=("webdav", "console"))
def rename_and_go_back(world, site, user, bucket, path, to, route):
    """Renames by mistake, and goes back to the moment before."""
    actor, since_ms = Actor(world, site, user), int(time.time() * 1000) + 1
    eventually(lambda: time.time() * 1000 > since_ms)
    bucket.look(site)
    files, names = bucket.files(site), dict(bucket.file_now)
    rename(world, site, user, bucket, path, to, route)
    bucket.facts.add(DOUBTFUL)
    with changing_files(world, site, bucket) as change:
        change.removes_old_versions(to)
        call = partial(actor.call, "RestoreOwnObjects")
        _restore_all(call, bucket, prefix=path, since_ms=since_ms, replaced=True, allow_new_readers=True)
        change.asks_where_shares_are()
    returned = {key for key, _ in files.items() & bucket.files(site).items()}
    for key, size in bucket.file_now:
        if (name := names.get((key, size), key)) in returned:
            bucket.file_now[key, size] = name
    actor.has_managed(bucket, WRITERS, "restores files")


def prove_trash(world, site, bucket):
    """At the end of a history, the owner restores and reads what the oracle has only seen in the trash."""
    owners = [
        it
        for it in world.present_users()
        if must(site).has_role(it, bucket, WRITERS) and must(site).is_active(it)
    ]
    require(owners and bucket.deny.at(site) == {None}, "nobody can restore")
    actor, listed = Actor(world, site, owners[0]), {it.size for it in bucket.look(site)}

    def violations(version, holding):
        bucket.look(site)
        for key in [key for key, size in bucket.files(site).items() if size == holding.size][:1]:
            if site.client.s3(KEYS, "GET", f"{bucket}/{key}").body == bytes_of(holding.size):
                return
        reason = version.get("error", "it is unreadable")
        text = f"{bucket}/{holding} cannot be restored from the trash at {site}: {reason}"
        yield Violation("unreadable", holding, text, site.facts | bucket.facts_of(holding.size))

    trash = site.client.trash(bucket.name)
    for version in trash:
        holding = bucket.holdings.get(version["size"])
        is_only_copy = (
            version["size"] not in listed and [it["size"] for it in trash].count(version["size"]) == 1
        )
        if holding and site in holding.stored_at and is_only_copy and "part-" not in version["key"]:
            try:
                restore(actor, bucket, version)
            except Refused as error:
                require("quota" not in str(error).lower(), error)
                version["error"] = error
            confirm(world, lambda version=version, holding=holding: violations(version, holding))
