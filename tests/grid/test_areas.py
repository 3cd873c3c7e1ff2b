"""Several areas of one VO, and several VOs with one issuer."""

from itertools import pairwise

import pytest
from botocore.exceptions import ClientError

from harness.grid_servers import TokenIssuer
from harness.grid_site import AREA, BUCKET, READER, WRITER, fresh_name
from harness.researcher import Researcher

SCRATCH, PROTECTED = "/group-scratch/disk", f"{AREA}/data/protected"
PRODUCTION, EXPERTS = "/juno/Role=production", "/juno/experts"


def map_group(site, group, asserted, vo="juno"):
    site.ctl.run("group", "map", group, "--issuer", f"vo:{vo}", "--asserted", asserted, "--role", "writer")


@pytest.fixture(scope="module")
def site(site):
    for group, asserted in (("scratch", "/juno"), ("experts", EXPERTS)):
        site.ctl.run("group", "create", group)
        map_group(site, group, asserted)
    map_group(site, "scratch", "/juno/visitors")
    site.ctl.run("quota", "set", "--group", "scratch", "--bytes", "100kB")
    site.ctl.run("vo", "set-area", "SCRATCH", "--vo", "juno", "--path", SCRATCH)
    site.ctl.run(
        "vo", "set-area", "PROTECTED", "--vo", "juno", "--path", PROTECTED, "--only-writers-of", "experts"
    )
    return site


def abilities(site, folders=(AREA, SCRATCH, PROTECTED), **credential):
    """For each folder, the initials of those of get, create, overwrite and delete that succeed."""

    def in_folder(folder):
        path = site.store(f"{folder}/{fresh_name()}")
        requests = {
            "g": ("GET", path),
            "c": ("PUT", f"{path}.new"),
            "o": ("PUT", path),
            "d": ("DELETE", path),
        }
        statuses = {letter: site.status(*request, **credential) for letter, request in requests.items()}
        assert set(statuses.values()) <= {200, 201, 204, 403}, statuses
        return "".join(letter for letter, status in statuses.items() if status != 403)

    return [in_folder(folder) for folder in folders]


@pytest.mark.parametrize(
    ("groups", "expected"),
    [
        (["/juno"], ["g", "gcod", "g"]),
        (["/juno/visitors"], ["", "gcod", ""]),
        ([PRODUCTION], ["gcod", "", "g"]),
        ([PRODUCTION, EXPERTS], ["gcod", "", "gcod"]),
        (["/juno", EXPERTS], ["g", "gcod", "g"]),
    ],
)
def test_tokens_proxies_and_accounts_have_the_same_role_in_each_area(site, issuer, groups, expected):
    person = site.pki.person()
    proxy = site.pki.voms_proxy(person, *groups)
    assert abilities(site, token=issuer.token(groups=groups)) == expected
    assert abilities(site, cert=proxy) == expected
    assert abilities(site, ["/group-scratch/other", "/group-experts"], cert=proxy) == ["", ""]
    site.ctl.create_user(name := f"user{fresh_name()}")
    site.ctl.run("user", "link", name, "--issuer", "x509", "--subject", person.subject)
    assert abilities(site, cert=proxy) == expected


def test_scopes_name_a_further_area_by_its_full_path(site, issuer):
    folders = [AREA, SCRATCH, PROTECTED, "/group-scratch/other", AREA + SCRATCH]
    for scope, expected in {
        "storage.read:/": ["g", "g", "g", "", "g"],
        f"storage.create:{SCRATCH} storage.modify:/disk": ["", "c", "", "", ""],
        "storage.modify:/group-scratch": ["", "cod", "", "", ""],
        "storage.modify:/data": ["", "", "cod", "", ""],
    }.items():
        assert abilities(site, folders, token=issuer.token(scope)) == expected, scope


def test_a_writer_of_the_bucket_has_no_indirect_way_to_change_a_protected_folder(site, issuer, folder):
    token, kept, outside = (
        issuer.token(groups=[PRODUCTION]),
        site.store(f"{PROTECTED}/kept"),
        site.store(f"{AREA}/a"),
    )
    for method, path, to in [
        ("DELETE", f"{AREA}/data", ""),
        ("MOVE", f"{AREA}/data", f"{AREA}/moved"),
        ("MOVE", kept, f"{AREA}/moved"),
        ("MOVE", outside, kept),
        ("COPY", outside, kept),
        ("PUT", PROTECTED, ""),
    ]:
        assert site.status(method, path, token=token, headers={"Destination": site.url + to}) == 403, (
            method,
            path,
        )
    person, key = Researcher.invited(site.demo, folder, "ada"), kept.split("/", 2)[2]
    site.ctl.run("group", "add", "juno", person.name, "--role", "writer")
    for s3 in (person.s3(), site.s3(site.credentials(site.pki.voms_proxy(site.pki.person(), WRITER)))):
        assert s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": key}]})["Errors"]
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.create_multipart_upload(Bucket=BUCKET, Key=key)
    assert site.read(kept) == b"data"
    site.ctl.run("group", "add", "juno", person.name, "--role", "manager")
    person.s3().delete_object(Bucket=BUCKET, Key=key)


def test_an_area_has_its_own_quota_and_entry_in_the_report(site, issuer):
    token = issuer.token("storage.create:/")
    assert [
        site.status("PUT", f"{area}/big", token=token, data=bytes(200_000)) for area in (AREA, SCRATCH)
    ] == [201, 507]
    shares = site.ctl.json("vo", "report")["storageservice"]["storageshares"]
    main, scratch = (share for share in shares if share["vos"] == ["juno"])
    assert (main["name"], main["path"]) == ("juno", [AREA, PROTECTED])
    assert (scratch["name"], scratch["path"], scratch["totalsize"]) == ("SCRATCH", [SCRATCH], 100_000)


def test_a_session_loses_an_area_that_is_removed(site):
    site.ctl.run("vo", "set-area", "SHORT", "--vo", "juno", "--path", "group-scratch/short")
    s3 = site.s3(site.credentials(site.pki.voms_proxy(site.pki.person(), READER)))
    s3.put_object(Bucket="group-scratch", Key="short/a", Body=b"stays")
    site.ctl.run("vo", "remove-area", "SHORT", "--yes")
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.get_object(Bucket="group-scratch", Key="short/a")
    assert site.read("/group-scratch/short/a") == b"stays"


def test_faulty_areas_are_refused(site):
    before = site.ctl.json("vo", "list")
    for command, reason in {
        "set-area juno --vo juno --path group-experts": "already has an area juno",
        f"set-area NEW --vo juno --path {SCRATCH}/": "SCRATCH already has this path",
        "set-area NEW --vo none --path group-experts": "no VO none",
        "set-area N/W --vo juno --path group-experts": "name of an area",
        "set-area NEW --vo juno --path group-experts --only-writers-of none": "no group none",
        "set SCRATCH --area group-experts": "has an area of this name",
        "remove-area juno --yes": "no VO has a further area juno",
    }.items():
        assert reason in site.ctl.attempt("vo", *command.split()).stderr
    assert site.ctl.json("vo", "list") == before


def test_two_vos_share_an_issuer_only_with_full_paths(site):
    with TokenIssuer() as shared:

        def set_vo(name, *options):
            return site.ctl.attempt(
                "vo", "set", name, "--area", f"group-{name}", "--issuer", shared.url, *options
            )

        for name in ("dune", "nova"):
            site.ctl.run("group", "create", name)
        assert set_vo("dune").returncode == 0
        assert "set both" in set_vo("nova", "--full-paths").stderr
        for name in ("dune", "nova"):
            assert set_vo(name, "--full-paths").returncode == 0
            map_group(site, name, f"/{name}", name)
        assert "set both" in set_vo("dune").stderr
        for token, expected in [
            (shared.token("storage.read:/"), ["", "", ""]),
            (shared.token("storage.read:/group-dune"), ["g", "", ""]),
            (
                shared.token(f"storage.read:{AREA} storage.create:/group-nova/", groups=["/dune"]),
                ["", "c", ""],
            ),
            (shared.token(groups=["/juno", "/nova", "/dune"]), ["", "gcod", ""]),
        ]:
            assert abilities(site, ["/group-dune", "/group-nova", AREA], token=token) == expected


def test_the_printed_configurations_fit_the_tokens_of_rucio_and_the_report(site, issuer, folder):
    administrator = Researcher.invited(site.demo, folder, "ada")
    for area in (AREA, SCRATCH):
        words = administrator.run("client-config", "rucio", "--path", f"{area}/rucio").split()
        options = dict(pairwise(words))
        scope = "storage.modify:" + options["--prefix"].removeprefix(options.get("--value", ""))
        token = issuer.token(scope, aud=options["--hostname"])
        assert abilities(site, [f"{area}/rucio", area], token=token) == ["cod", ""]
    report = (
        administrator.run("client-config", "dirac", "--path", AREA).split("OccupancyLFN = ")[1].split()[0]
    )
    assert site.request("GET", report, cert=site.pki.save(site.pki.person())).json()["storageservice"]
    assert site.status("GET", "/.well-known/wlcg-tape-rest-api") == 404
