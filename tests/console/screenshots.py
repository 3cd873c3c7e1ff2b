"""Takes pictures of a real console with example data, at two linked sites.

Run it with `tests/run sites -- console/screenshots.py`. It writes the pictures of the manual to
docs/images, and one of every screen in both themes to target/screens. The screens of users are
also taken at the width of a phone.
"""

import io
import json

import numpy
import pyarrow.parquet
import pytest
import uproot
from playwright.sync_api import expect

from harness.console import (
    begin,
    fill_dialog,
    from_menu,
    open_folder,
    press,
    show_plan,
    sign_in_with_key,
    store,
    submit,
    upload,
    wait_until_loaded,
)
from harness.demo import REPOSITORY, STEADY_LEADER
from harness.documents import pdf
from harness.researcher import PASSWORD, Researcher
from harness.waiting import wait_for

IMAGES = REPOSITORY / "docs" / "images"
SCREENS = REPOSITORY / "target" / "screens"
OF_USERS = [
    "files",
    "files/user-alice/",
    "files/user-alice/analysis/",
    "files/user-alice/analysis/plots/?q=*.root",
    "trash",
    "account/storage",
    "password-reset",
    "link/withdrawn/",
    "sharing/given",
    "sharing/received",
    "account",
    "account/keys",
    "account/computers",
    "account/connect",
    "account/connect?for=sync",
    "identities",
    "device",
]
OF_OPERATORS = [
    "nodes",
    "storage",
    "jobs",
    "sites",
    "buckets",
    "accounts",
    "accounts?user=alice",
    "usage",
    "usage?tab=month",
    "usage?tab=now",
    "explain?user=bob&action=s3:GetObject&resource=user-alice/analysis/fit.py",
    "audit",
    "drills",
    "keys",
    "settings",
]
PREVIEWED = [
    "events.parquet",
    "calibration.csv",
    "fit.ipynb",
    "README.md",
    "submit.log",
    "note.pdf",
    "fit.py&tab=versions",
    "fit.py&tab=details",
]


def example_files(folder):
    random, table = numpy.random.default_rng(1), io.BytesIO()
    mass = numpy.concatenate([random.normal(91, 3, 60_000), random.uniform(60, 120, 40_000)])
    with uproot.recreate(folder / "dimuon.root") as file:
        file["mass"] = numpy.histogram(mass, bins=60)
        file["eta_phi"] = numpy.histogram2d(random.normal(0, 1, 9000), random.uniform(-3, 3, 9000), bins=20)
        file.mktree("events", {"mass": "float64"}).extend({"mass": mass})
    pyarrow.parquet.write_table(pyarrow.table({"event": range(len(mass)), "mass": mass.round(2)}), table)
    cells = [
        {"cell_type": "markdown", "source": "## Fit of the Z peak"},
        {"cell_type": "code", "source": "fit(mass)", "outputs": [{"text": "m = 91.02 GeV"}]},
    ]
    others = [
        "job-logs/1.log",
        "ntuples/a.root",
        "plots/mass.png",
        "run-0001.root",
        "run-0002.root",
    ]
    return {name: random.bytes(random.integers(2_000, 3_000_000)) for name in others} | {
        "dimuon.root": (folder / "dimuon.root").read_bytes(),
        "events.parquet": table.getvalue(),
        "calibration.csv": "channel,gain\n" + "".join(f"{n},{1 + n / 97:.3f}\n" for n in range(500)),
        "fit.ipynb": json.dumps({"cells": cells}),
        "note.pdf": pdf("The Z peak", 2),
        "fit.py": "import uproot\n",
        "README.md": "# Dimuon analysis\n\nThis is **example** data near $m_Z^2$.\n\n- Run `fit.py` first.\n",
        "submit.log": "".join(f"event {n} processed\n" for n in range(20_000)),
    }


@pytest.fixture
def alice(new_demo, new_page, folder):
    """A user at lyon with files, shares and a key. Her last file has not reached beijing."""
    lyon, beijing = (
        new_demo(nodes, environment=STEADY_LEADER, options=["--name", name])
        for nodes, name in ((3, "lyon"), (1, "beijing"))
    )
    ctl = lyon.ctl()
    beijing.ctl().run("site", "accept", "--yes", ctl.json("site", "invite")["invitation"])
    alice, bob = (Researcher(lyon, folder, name) for name in ("alice", "bob"))
    for person in (alice, bob):
        person.accept(ctl.json("user", "invite", person.name, "--replicate")["url"])
        person.client = person.log_in().s3()
    ctl.run("quota", "set", "--user", "alice", "--bytes", "500GB")
    ctl.run("group", "create", "juno", "--manager", "alice")
    ctl.run("group", "create-bucket", "juno", "juno-raw")
    ctl.run("group", "add", "juno", "bob")
    ctl.run("key", "create", "alice", "--name", "laptop")
    store(
        alice,
        {f"analysis/{name}": body for name, body in example_files(folder).items()} | {"draft.txt": b"a"},
    )
    store(alice, {"analysis/fit.py": b"import hist", "old/a.log": b"a", "thesis/main.tex": b"%"})
    for key in ("draft.txt", "old/a.log"):
        alice.client.delete_object(Bucket=alice.bucket, Key=key)
    alice.run("share", "add", "user-alice/analysis/ntuples/", "--with", "bob")
    bob.run("share", "add", "user-bob/theory/", "--with", "alice")
    alice.link = alice.json("share", "link", "user-alice/analysis/plots/")["url"]
    alice.file_link = alice.json("share", "link", "user-alice/analysis/note.pdf")["url"]
    alice.drop_box = alice.json("share", "drop-box", "alice-inbox", "--bytes", "10GB")["url"]
    wait_for(lambda: ctl.json("site", "list")["sites"][0]["in_step"], 60, "beijing is up to date")
    wait_for(
        lambda: (
            alice.client.head_object(Bucket=alice.bucket, Key="analysis/submit.log")["ReplicationStatus"]
            == "COMPLETED"
        ),
        60,
        "the files have arrived",
    )
    beijing.ctl().run("jobs", "pause", "site-bytes")
    wait_for(lambda: "paused" in beijing.ctl().run("jobs", "--all"), 60, "the transfer has paused")
    store(alice, {"analysis/run-0003.root": bytes(2_400_000)})
    alice.page = new_page()
    return alice


def test_take_screenshots(alice, folder):
    page, frame = alice.page, alice.page.frame_locator("iframe")

    def take(name, url=None, shown=None):
        for theme in ("dark", "light"):
            page.emulate_media(color_scheme=theme)
            if url:
                page.goto(url if "://" in url else f"{alice.console}/{url}")
            wait_until_loaded(page)
            if shown:
                expect(shown.first).to_be_attached()
            page.screenshot(path=SCREENS / f"{name.replace('/', '-')[:40]}.{theme}.png")
        if "operate" not in page.url and "lang=" not in page.url:
            page.set_viewport_size({"width": 375, "height": 800})
            page.screenshot(path=SCREENS / f"{name.replace('/', '-')[:40]}.phone.png")
            page.set_viewport_size({"width": 1440, "height": 900})

    take("sign-in", "sign-in")
    page.get_by_label("User name").fill("alice")
    page.get_by_label("Password").fill(PASSWORD)
    press(page, "Sign in")
    for name, url in [
        ("link", alice.link),
        ("drop-box", alice.drop_box),
        *zip(OF_USERS, OF_USERS, strict=True),
    ]:
        take(name, url)
    take("linked-file", alice.file_link, frame.locator("canvas"))
    analysis = f"files/{alice.bucket}/analysis/?file="
    for name in PREVIEWED:
        take(
            name,
            analysis + name,
            None if "tab" in name else frame.locator("body:not(:has(> .message)) main > *"),
        )
    take("root-file", f"{analysis}dimuon.root", frame.locator(".canvas svg text"))
    (folder / "run-0004.root").write_bytes(bytes(120_000_000))
    page.route(lambda url: "partNumber=4" in url, lambda route: route.abort())
    upload(page, folder / "run-0004.root")
    expect(page.get_by_text("The connection is lost")).to_be_visible()
    press(page, "Pause")
    expect(page.get_by_text("are stored already")).to_be_visible()
    page.screenshot(path=IMAGES / "console-files.png")
    press(page, "Cancel the upload of run-0004.root")
    expect(page.get_by_role("region", name="Uploads")).to_have_count(0)
    open_folder(alice, "analysis/")
    begin(page, "Share folder")
    take("share", shown=page.get_by_role("button", name="juno"))
    fill_dialog(page, {"User name": "nobody"})
    press(page.get_by_role("dialog"), "Share folder")
    take("error", shown=page.get_by_role("alert"))
    press(page, "Cancel")
    from_menu(page, "fit.py", "Move")
    take("move")
    press(page.get_by_role("dialog"), "job-logs")
    submit(page)
    press(page, "Menu of note.pdf")
    take("menu")
    page.goto(f"{alice.console}/sharing/given")
    begin(page, "Change link", on="plots")
    take("change-link")
    page.goto(f"{alice.console}/account/storage")
    begin(page, "Clean up automatically")
    show_plan(page)
    take("clean-up")
    take("refused", "files/user-bob/private/")

    take("operator-sign-in", "sign-in?next=operate")
    sign_in_with_key(page, alice.demo)
    for view in OF_OPERATORS:
        take(f"operate/{view}", f"operate/{view}")
    page.goto(f"{alice.console}/operate/nodes")
    begin(page, "Drain", on="Drive 3")
    show_plan(page)
    take("plan")
    for language in ("fr", "zh"):
        for size in ({"width": 375, "height": 800}, {"width": 1440, "height": 900}):
            page.set_viewport_size(size)
            for name, url in {"files": f"files/{alice.bucket}/analysis/", "overview": "operate"}.items():
                take(f"{language}-{size['width']}-{name}", f"{url}?lang={language}")
    take("overview", "operate?lang=en", page.get_by_text("At most"))
    page.emulate_media(color_scheme="dark")
    page.screenshot(path=IMAGES / "console-overview.png")
