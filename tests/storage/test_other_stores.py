"""MinIO, Garage and Swift as back ends, and MinIO and Garage as sources of imports."""

import json
import os
import signal
import zipfile

import pytest

from harness import other_stores, processes
from harness.clients import boto3_client
from harness.demo import Demo
from harness.errors import refused
from harness.histories import (
    MIB,
    fill_history,
    fill_locks,
    fill_objects,
    history,
    listed_versions,
    noise,
    put_parts,
    read,
)
from harness.manual import Terminal
from harness.programs import rclone_environment, run
from harness.site import Keys
from harness.tiering import S3Backend, check_life_of_backend, keys_file, run_import, writes_of
from harness.waiting import wait_for

pytestmark = pytest.mark.full


class SwiftBackend:
    def __init__(self, swift, folder):
        self.swift = swift
        swift.request("PUT", "blobs")
        keys = keys_file(folder, other_stores.SWIFT_KEYS)
        self.options = ("--swift", swift.auth_url, "--container", "blobs", "--keys-file", keys)

    def contents(self):
        names = [entry["name"] for entry in self.swift.request("GET", "blobs?format=json").json()]
        return {name: self.swift.request("GET", f"blobs/{name}").content for name in names}


@pytest.mark.parametrize(
    "store", [pytest.param(name, marks=pytest.mark.needs(name)) for name in ("minio", "garage")]
)
def test_an_s3_store_conforms_and_works_as_a_back_end(new_demo, folder, store):
    with getattr(other_stores, store)(folder / store) as site:
        check_life_of_backend(new_demo(), S3Backend(site, folder))


@pytest.mark.disk
def test_swift_conforms_and_works_as_a_back_end(new_demo, folder):
    with other_stores.swift(folder / "swift") as swift:
        check_life_of_backend(new_demo(), SwiftBackend(swift, folder))


@pytest.mark.disk
def test_swift_is_found_through_keystone(new_demo, folder):
    with other_stores.swift(folder / "swift") as swift, other_stores.keystone(swift) as keystone:
        values = {"https://keystone.example.org:5000": keystone}
        terminal = Terminal("docs/operators/tiering.md", folder, values).connect(new_demo(nodes=1))
        os.rename(keys_file(folder, Keys("physics:ada", "wrong")), folder / "cloud.keys")
        terminal.run("mucuractl backend add cloud", status=1)
        os.rename(keys_file(folder, other_stores.SWIFT_KEYS), folder / "cloud.keys")
        swift.request("PUT", "mucura")
        assert "has passed its tests" in terminal.run("mucuractl backend add cloud")


def copied(demo):
    return demo.ctl().json("import", "status")["imports"][0]["copied"]


@pytest.mark.needs("minio")
def test_an_import_from_minio_that_is_killed_twice_equals_its_source(new_demo, folder):
    demo = new_demo()
    with other_stores.minio(folder / "minio") as minio:
        source, s3 = boto3_client(minio), boto3_client(demo.site())
        source.create_bucket(Bucket="runs")
        fill_history(source, "runs")
        source.put_object(
            Bucket="runs", Key="encrypted", Body=noise(1, 70_000), ServerSideEncryption="AES256"
        )
        for number in range(1100):
            source.put_object(Bucket="runs", Key=f"files/{number % 300}", Body=noise(number, 9000))
            if number % 50 == 0:
                put_parts(source, "runs", f"files/{number % 300}", {1: 5 * MIB, 2: 1 + number})
        total = len(listed_versions(source, "runs"))

        run_import(demo, minio, "runs", folder, wait=False)
        for share, victims in ((0.15, lambda: [demo.leader()]), (0.5, lambda: range(3))):
            wait_for(lambda share=share: copied(demo) >= total * share, 300, "the import advances", 0.02)
            # The source stands still, so that the pass cannot end before the nodes are killed.
            server = processes.listener(int(minio.endpoints[0].rpartition(":")[2]))
            os.kill(server, signal.SIGSTOP)
            assert copied(demo) < total
            nodes = list(victims())
            for node in nodes:
                demo.kill(node)
            os.kill(server, signal.SIGCONT)
            for node in nodes:
                demo.launch_node(node)
            wait_for(lambda: all(map(demo.ready, range(3))), 120, "the nodes are back")
        wait_for(lambda: demo.ctl().json("import", "status", "runs")["import"]["ended"], 300, "the pass ends")
        assert copied(demo) == total

        again = run_import(demo, minio, "runs", folder)
        assert (writes_of(again), again["problems"], again["import"]["compared"]) == ([0, 0, 0], [], total)
        demo.ctl().run("import", "finish", "runs", "--yes")
        assert history(s3, "runs", with_ids=False) == history(source, "runs", with_ids=False)
        assert "Uploads" not in s3.list_multipart_uploads(Bucket="runs")
        for old in source.list_object_versions(Bucket="runs", Prefix="many")["Versions"]:
            assert (
                s3.head_object(Bucket="runs", Key="many", VersionId=old["VersionId"])["ETag"] == old["ETag"]
            )


@pytest.mark.needs("minio")
def test_locks_settings_and_foreign_etags_come_from_minio(new_demo, folder):
    demo = new_demo(nodes=1)
    with other_stores.minio(folder / "minio") as minio:
        source, s3 = boto3_client(minio), boto3_client(demo.site())
        source.create_bucket(Bucket="runs", ObjectLockEnabledForBucket=True)
        fill_locks(source, "runs")
        source.put_bucket_tagging(Bucket="runs", Tagging={"TagSet": [{"Key": "project", "Value": "juno"}]})
        rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}
        source.put_bucket_lifecycle_configuration(Bucket="runs", LifecycleConfiguration={"Rules": [rule]})
        public = {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject"]}
        policy = {"Version": "2012-10-17", "Statement": [public | {"Resource": ["arn:aws:s3:::runs/free"]}]}
        source.put_bucket_policy(Bucket="runs", Policy=json.dumps(policy))
        assert run_import(demo, minio, "runs", folder)["problems"] == []
        assert history(s3, "runs", with_ids=False) == history(source, "runs", with_ids=False)
        assert json.loads(s3.get_bucket_policy(Bucket="runs")["Policy"]) == policy
        assert s3.get_bucket_lifecycle_configuration(Bucket="runs")["Rules"] == [rule]
        assert s3.get_bucket_tagging(Bucket="runs")["TagSet"] == [{"Key": "project", "Value": "juno"}]

        source.put_object(Bucket="runs", Key="kms", Body=noise(2, 70_000), ServerSideEncryption="aws:kms")
        (problem,) = run_import(demo, minio, "runs", folder)["problems"]
        assert (problem["kind"], problem["key"]) == ("differs", "kms")
        assert read(s3, "runs", "kms") == noise(2, 70_000)
        assert writes_of(run_import(demo, minio, "runs", folder)) == [0, 0, 0]
        demo.ctl().run("import", "finish", "runs", "--yes")
        version = source.head_object(Bucket="runs", Key="COMPLIANCE")["VersionId"]
        with refused("AccessDenied"):
            s3.delete_object(Bucket="runs", Key="COMPLIANCE", VersionId=version)


@pytest.mark.needs("minio", "mc")
def test_users_and_service_accounts_come_from_minio(new_demo, folder):
    demo = new_demo(nodes=1)
    statement = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::*"]}
    (folder / "read.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    terminal = Terminal("docs/operators/import.md", folder, {"ALIAS": "old"})
    with other_stores.minio(folder / "minio") as minio:
        url = minio.endpoints[0].replace("//", f"//{minio.keys.access_key}:{minio.keys.secret_key}@")
        terminal.environment |= {"MC_HOST_old": url, "MC_CONFIG_DIR": str(folder / "mc")}
        for user in ("ann", "bob"):
            terminal.shell(f"mc admin user add old {user} secret-of-{user}")
        for user, key, options in (
            ("ann", "FULL", ""),
            ("ann", "READER", "--policy read.json"),
            ("ann", "EXPIRING", "--expiry $(date -d '30 days' +%F)"),
            ("bob", "OFBOB", ""),
        ):
            keys = f"--access-key {key} --secret-key secret-of-{key}"
            terminal.shell(f"mc admin user svcacct add old {user} {keys} {options}")
        terminal.shell("mc admin user disable old bob")
        terminal.run("mc admin cluster iam export")
    with zipfile.ZipFile(folder / "old-iam-info.zip") as archive:
        files = [archive.extract(f"iam-assets/{name}.json", folder) for name in ("users", "svcaccts")]
    users = demo.ctl().json("import", "users", *files)["users"]
    assert [(user["name"], user["keys"]) for user in users] == [("ann", 4), ("bob", 2)]

    def holder(key):
        s3 = boto3_client(demo.site(), keys=Keys(key, f"secret-of-{key}"))
        return s3.list_buckets()["Owner"]["DisplayName"]

    assert holder("ann") == holder("FULL") == "ann"
    for key in ("READER", "EXPIRING", "bob", "OFBOB"):
        with refused("InvalidAccessKeyId"):
            holder(key)


@pytest.mark.needs("garage")
def test_a_user_and_a_bucket_come_from_garage(new_demo, folder):
    demo = new_demo(nodes=1)
    with other_stores.garage(folder / "garage") as garage:
        source = boto3_client(garage)
        source.create_bucket(Bucket="runs")
        fill_objects(source, "runs")
        terminal = Terminal("docs/operators/import.md", folder, {"KEY_NAME": "ada"}).connect(demo)
        terminal.environment["GARAGE_CONFIG_FILE"] = str(folder / "garage" / "garage.toml")
        terminal.run("garage key info")
        demo.ctl().run("import", "users", str(folder / "garage-keys.txt"))
        report = run_import(demo, garage, "runs", folder)
        assert (report["problems"], report["import"]["owner"]) == ([], "ada")
        assert writes_of(run_import(demo, garage, "runs", folder)) == [0, 0, 0]
        s3 = boto3_client(demo.site(), keys=garage.keys)
        expected = history(source, "runs")
        for version in expected:
            # Garage has no default for the type of an object.
            version["head"]["ContentType"] = version["head"]["ContentType"] or "binary/octet-stream"
        assert history(s3, "runs") == expected


@pytest.mark.alone
@pytest.mark.needs("minio")
def test_the_memory_of_an_import_does_not_grow_with_the_bucket(folder, tmp_path):
    # The source is kept in memory, because its many small files can take minutes to delete from a disk.
    with other_stores.minio(tmp_path / "minio") as minio:
        source, peaks = boto3_client(minio), []
        for bucket, count in (("few", 4000), ("many", 24_000)):
            source.create_bucket(Bucket=bucket)
            files = tmp_path / bucket
            files.mkdir()
            for number in range(count):
                (files / f"{number:0200}").write_bytes(b"x")
            run(
                "rclone",
                "copy",
                "--transfers=16",
                str(files),
                f"node0:{bucket}",
                environment=rclone_environment(minio),
                timeout_s=600,
            )
            # A larger cache would fill with the new metadata, and look like growth.
            settings = {"MUCURA_METADATA_ENGINE": "redb", "MUCURA_METADATA_CACHE_MIB": "8"}
            demo = Demo(folder / f"site-{bucket}", 1, environment=settings)
            try:
                assert writes_of(run_import(demo.start(), minio, bucket, folder))[0] == count
                peaks.append(processes.peak_rss_bytes(demo.pid(0)))
            finally:
                demo.kill_all()
        print(f"peak memory: {[peak >> 20 for peak in peaks]} MiB")
        assert peaks[1] < peaks[0] + 64 * MIB
