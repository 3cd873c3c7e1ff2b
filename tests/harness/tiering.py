"""Back ends and imports, as an operator uses them."""

from .clients import boto3_client
from .histories import MIB, SSE_C, history, noise, put_parts, read, set_versioning
from .layout import drives, shards
from .provoked import Provoked
from .shard_files import read_shard
from .waiting import wait_for

BACKEND_FAILS = Provoked("a back end was stopped, unmounted or damaged", ("a back end has lost a blob",))
MOVED_S = 120
# No back end may ever see this text, which is in the names and the bytes of objects.
SECRET = "confidential"


def keys_file(folder, keys):
    path = folder / f"{keys.access_key}.keys"
    path.write_text(f"access_key = {keys.access_key}\nsecret_key = {keys.secret_key}\n")
    return str(path)


class DirectoryBackend:
    def __init__(self, path):
        path.mkdir()
        self.path, self.options = path, ("--directory", str(path))

    def files(self):
        """The blobs, without the owner marker."""
        return sorted(path for path in self.path.glob("*/*/??/*"))

    def contents(self):
        return {str(path): path.read_bytes() for path in self.path.rglob("*") if path.is_file()}


class S3Backend:
    def __init__(self, site, folder, bucket="blobs"):
        self.s3, self.bucket = boto3_client(site), bucket
        self.s3.create_bucket(Bucket=bucket)
        access = ("--keys-file", keys_file(folder, site.keys), "--region", site.region)
        trust = ("--ca-file", site.ca_certificate) if site.ca_certificate else ()
        self.options = ("--s3", f"{site.endpoints[0]}/{bucket}", *access, *trust)

    def contents(self):
        listed = self.s3.list_objects_v2(Bucket=self.bucket).get("Contents", [])
        return {entry["Key"]: read(self.s3, self.bucket, entry["Key"]) for entry in listed}


def use_backend(site, backend, storage_class="GLACIER", name="archive"):
    """Stores a class on a new back end. Old copies and deleted data are freed at once."""
    ctl = site.ctl()
    ctl.run("config", "set", "storage.gc_grace_s", "0")
    ctl.run("backend", "add", name, *backend.options)
    ctl.run("class", "set", storage_class, "--backend", name, "--wait", timeout_s=MOVED_S)


def settle(site):
    site.ctl().run("moves", "--wait", timeout_s=MOVED_S)


def state_of(site, name="archive"):
    (found,) = (
        backend for backend in site.ctl().json("backend", "list")["backends"] if backend["name"] == name
    )
    return found


def stored_shards(demo):
    found = [
        read_shard(drive, shard.read_bytes())
        for node in range(demo.nodes)
        for drive in drives(demo.path(node))
        for shard in shards(drive)
    ]
    return [shard for shard in found if shard]


def wait_until_drives_hold(demo, keys):
    wait_for(lambda: {shard.key for shard in stored_shards(demo)} == keys, MOVED_S, f"the drives hold {keys}")


def check_life_of_backend(demo, backend):
    """Adds a back end, moves objects there and back, and removes it. Clients must not notice."""
    ctl, s3, bucket = demo.ctl(), boto3_client(demo.site()), f"{SECRET}-bucket"
    s3.create_bucket(Bucket=bucket)
    set_versioning(s3, bucket)
    cold, large = {"Bucket": bucket, "StorageClass": "GLACIER"}, noise("large", 33 * MIB + 5)
    s3.put_object(**cold, Key="large", Body=large)
    s3.put_object(**cold, Key=SECRET, Body=SECRET.encode() * 20_000, Metadata={SECRET: SECRET}, Tagging="a=b")
    s3.put_object(**cold, Key=SECRET, Body=noise("newer", 128 << 10), ServerSideEncryption="AES256")
    s3.put_object(**cold, Key="sse-c/whole", Body=noise("sse-c", 300_000), **SSE_C)
    s3.put_object(**cold, Key="small", Body=noise("small", (128 << 10) - 1))
    s3.put_object(Bucket=bucket, Key="standard", Body=noise("standard", 300_000))
    put_parts(s3, bucket, "sse-c/parts", {1: 5 * MIB + 1, 3: 20_000}, StorageClass="GLACIER", **SSE_C)
    queue = {
        "QueueArn": "arn:mucura:sqs:us-east-1::moves",
        "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"],
    }
    queue["Events"].append("s3:LifecycleTransition")
    s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    ctl.run("events", "--queue", "moves")
    before = history(s3, bucket)

    use_backend(demo, backend)
    wait_until_drives_hold(demo, {"small", "standard"})
    assert history(boto3_client(demo.site(), demo.nodes - 1), bucket) == before
    for start, end in ((0, 0), (65_000, 66_000), (32 * MIB - 3, 32 * MIB + 3), (4 * MIB - 1, len(large) - 1)):
        assert read(s3, bucket, "large", Range=f"bytes={start}-{end}") == large[start : end + 1]
    stored = backend.contents()
    assert len([name for name in stored if "/owner" not in name]) == 7
    for name, blob in stored.items():
        assert SECRET not in name.rpartition("mucura-")[2] and SECRET.encode() not in blob
        assert large[:32] not in blob and large[-32:] not in blob
    assert [state_of(demo)[field] for field in ("state", "blobs", "classes")] == ["up", 7, ["GLACIER"]]
    ctl.run("jobs", "run", "backend-scrub")
    assert wait_for(lambda: state_of(demo)["verified"], MOVED_S, "the scrub has read all blobs")
    assert state_of(demo)["damaged_blobs"] == 0 and demo.status()["summary"]["health"] != "critical"

    assert "drain the back end first" in ctl.attempt("backend", "remove", "archive").stderr
    ctl.run("backend", "drain", "archive", "--wait", timeout_s=MOVED_S)
    wait_for(lambda: state_of(demo)["blobs"] == 0, MOVED_S, "the old copies are deleted")
    assert ctl.json("backend", "remove", "archive", timeout_s=MOVED_S)["warning"] is None
    assert backend.contents() == {}
    assert history(s3, bucket) == before
    assert ctl.run("events", "--queue", "moves", "--json") == ""


def run_import(demo, source, bucket, folder, *options, wait=True):
    """Runs a pass over a bucket of the site `source`, and returns its report."""
    access = ("--keys-file", keys_file(folder, source.keys), "--region", source.region)
    start = ("import", "start", bucket, "--from", source.endpoints[0], *access, *options)
    return demo.ctl().verdict(*start, *(["--wait"] if wait else []), timeout_s=600)


def writes_of(report):
    return [report["import"][count] for count in ("copied", "changed", "removed")]
