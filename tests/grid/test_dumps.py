"""The files that `mucuractl vo dump` and `bucket dump` write."""

import zlib
from datetime import datetime

from harness.grid_site import AREA, BUCKET
from harness.researcher import operator_of


def test_each_file_has_one_line_with_its_size_checksum_and_date(site, folder, place):
    for name, body in {
        "/a": b"first",
        "/b/": b"",
        "/b/c\nd\te\\n": b"",
        "/\u00e9 t": b"x",
        "-beside": b"",
    }.items():
        site.store(place + name, body)
    paths, details = folder / "paths", folder / "details"
    summary = operator_of(site.demo).json(
        "vo", "dump", f"s3:/{place}/", f"--paths={paths}", f"--details={details}"
    )

    rows = [line.split("\t") for line in details.read_text().splitlines()]
    expected = {"a": b"first", "b/c\\nd\\te\\\\n": b"", "\u00e9 t": b"x"}
    assert [row[:3] for row in rows] == [
        [f"{place}/{name}", str(len(body)), f"{zlib.adler32(body):08x}"] for name, body in expected.items()
    ]
    assert paths.read_text().splitlines() == [row[0] for row in rows]
    stored = site.root.head_object(Bucket=BUCKET, Key=f"{place}/a".split("/", 2)[2])["LastModified"]
    assert datetime.fromisoformat(rows[0][3]).replace(microsecond=0) == stored
    assert (summary["files"], summary["bytes"]) == (3, 6)


def test_a_dump_of_several_pages_has_each_file_once(site, folder, place):
    expected = [site.store(f"{place}/0/{number:02}") for number in range(41)]
    for copy in range(1, 50):
        assert (
            site.status(
                "COPY", f"{place}/0", auth=site.basic, headers={"Destination": f"{site.url}{place}/{copy}"}
            )
            == 201
        )
        expected += [f"{place}/{copy}/{number:02}" for number in range(41)]
    site.ctl.run("bucket", "dump", place, f"--paths={folder}/paths")
    assert (folder / "paths").read_text().splitlines() == sorted(expected)


def test_a_refused_dump_leaves_the_previous_file(site, folder):
    operator, previous = operator_of(site.demo), folder / "previous"
    previous.write_text("previous")
    for command, reason in {
        f"vo dump {BUCKET}": "in no area",
        f"vo dump {AREA}-beside": "in no area",
        f"bucket dump {BUCKET}": "root",
        f"vo dump {AREA}/misspelt": "no folder",
        "vo dump missing": "no bucket",
        f"vo dump {AREA} --details {folder}": "not a regular file",
    }.items():
        assert reason in operator.attempt(*command.split(), f"--paths={previous}").stderr
    assert [path.read_text() for path in folder.iterdir()] == ["previous"]
