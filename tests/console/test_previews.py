"""Previews show what is in a file, and read only what they need."""

import base64
import io
import json
import math

import awkward
import numpy
import pyarrow.parquet
import pytest
import uproot
from playwright.sync_api import expect

from harness.console import open_folder, store
from harness.documents import PNG, pdf

LOG = "événement\r\n" * 50_000 + "segfault à la fin\r\n"


def preview(person, key):
    open_folder(person, f"?file={key}")
    return person.page.frame_locator("iframe")


def test_tables_texts_and_documents_are_shown_as_they_were_saved(ada):
    table = io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.table({"run": [4711]}), table)
    notebook = {
        "cells": [{"cell_type": "code", "outputs": [{"text": ['"chi2" = NaN'], "y": [math.nan, -math.inf]}]}]
    }
    files = {
        "t.parquet": (table.getvalue(), "td:text-is('4711')"),
        "excel.csv": ("nom;valeur\r\nété;1,5\r\n".encode("cp1252"), "td:text-is('été')"),
        "china.csv": ("探测器,能量(MeV)\r\n中心探测器,12.5\r\n".encode("gbk"), "th:text-is('探测器')"),
        "france.csv": (b"1,5;0,25\r\n2,5;0,31\r\n", "td:text-is('0,25')"),
        "titled.csv": (b"Gains, run 7, 2026\n1,5;0,25\n2,5;0,31\n", "td:text-is('0,31')"),
        "comment.csv": (b"# run 7, calibrated, v2\n" * 30 + b"gain;x\n1,5;2\n", "th:text-is('gain')"),
        "title.csv": (b"Gains\ngain,x\n1,2\n", "pre:text-is('Gains') + table th:text-is('x')"),
        "numpy.csv": (b"# made by fit.py\n# run,mass\n1,91\n", "th:text-is('mass')"),
        "wide.csv": (b"a," * 119 + b"a", ":text('The first 100 of 120 columns')"),
        "joined.csv": (b"a,b\r\n1,2\r\n \r\n3,4\n5,6\r\n", "tbody tr:nth-child(3) td:text-is('5')"),
        "job.log": (LOG.encode(), "pre:has-text('segfault à la fin')"),
        "powershell.log": (LOG.encode("utf-16"), "pre:has-text('segfault à la fin')"),
        "a.md": (b"# $5 or $6 for $m^2$", "h1:has-text('$5 or $6') math msup"),
        "fit.ipynb": (json.dumps(notebook), "pre:text-is('\"chi2\" = NaN')"),
        "plot.svg": (b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>', "img[src^=blob]"),
        "damaged.root": (b"not ROOT", ":text('This is not a ROOT file')"),
        "damaged.parquet": (b"not Parquet", ":text('There is no preview')"),
        "program": (b"\x7fELF\0\0", ":text('There is no preview')"),
    }
    store(ada, {key: body for key, (body, _) in files.items()})
    ada.page.reload()
    for key, (_, selector) in files.items():
        ada.page.get_by_role("link", name=key, exact=True).click()
        frame = ada.page.get_by_role("complementary", name=key).frame_locator("iframe")
        expect(frame.locator(selector).first, key).to_be_attached()


def test_a_histogram_and_a_branch_are_drawn_from_ranges_of_a_root_file(ada, folder):
    random, lengths = numpy.random.default_rng(1), []
    with uproot.recreate(folder / "z.root") as file:
        file["mass"] = numpy.histogram(random.normal(91, 3, 10_000), bins=40)
        tree = file.mktree("events", {"pt": "float64"})
        for _ in range(20):
            tree.extend({"pt": random.uniform(500, 600, 100_000)})
    store(ada, {"z.root": (folder / "z.root").read_bytes()})
    ada.page.on(
        "response", lambda sent: sent.status == 206 and lengths.append(int(sent.headers["content-length"]))
    )
    frame = preview(ada, "z.root")
    expect(frame.locator(".canvas text", has_text="90").first).to_be_attached()
    assert 0 < sum(lengths) < 100_000
    frame.get_by_role("button", name="events").click()
    expect(frame.locator(".canvas text", has_text="560").first).to_be_attached()
    assert sum(lengths) < (folder / "z.root").stat().st_size / 5


def test_an_image_is_shown_and_a_pdf_opens_in_a_tab_of_its_own(ada):
    page = ada.page
    store(ada, {"plot.png": PNG, "note.pdf": pdf("page", 11), "damaged.png": b"text"})
    open_folder(ada, "?file=plot.png")
    expect(page.get_by_role("img", name="plot.png")).to_have_js_property("naturalWidth", 1)
    page.get_by_role("link", name="damaged.png").click()
    expect(page.get_by_text("There is no preview")).to_be_visible()
    page.get_by_role("link", name="note.pdf").click()
    expect(page.frame_locator("iframe").get_by_text("The first 10 of 11 pages")).to_be_visible()
    with page.context.expect_event(
        "response", lambda response: "note.pdf?x-mucura-inline" in response.url
    ) as opened:
        page.get_by_role("link", name="Open in a new tab").click()
    headers = opened.value.headers
    assert headers["content-type"] == "application/pdf" and headers["content-disposition"].startswith(
        "inline"
    )
    assert page.url.endswith("?file=note.pdf")


def test_the_fields_of_an_rntuple_and_the_last_branch_of_a_wide_tree_are_drawn(ada, folder):
    values = numpy.arange(100.0)
    with uproot.recreate(folder / "wide.root") as file:
        file.mkrntuple(
            "tuple",
            {
                "energy": values + 700,
                "jets": awkward.unflatten(awkward.zip({"pt": values + 300}), [2, 0] * 50),
            },
        )
        columns = {f"branch_{number}": values + (500 if number == 399 else 0) for number in range(400)}
        file.mktree("tree", dict.fromkeys(columns, "float64")).extend(columns)
    store(ada, {"wide.root": (folder / "wide.root").read_bytes()})
    frame = preview(ada, "wide.root")
    expect(frame.locator(".canvas text", has_text="760").first).to_be_attached()
    frame.get_by_role("button", name="jets.pt").click()
    expect(frame.locator(".canvas text", has_text="360").first).to_be_attached()
    frame.get_by_role("button", name="tree").click()
    frame.get_by_role("searchbox").fill("H_399")
    expect(frame.get_by_text("1 of 400")).to_be_visible()
    frame.get_by_role("button", name="branch_399").click()
    expect(frame.locator(".canvas text", has_text="560").first).to_be_attached()


@pytest.mark.full
def test_a_histogram_covers_every_value_that_it_claims_or_counts_the_others(ada, folder):
    random = numpy.random.default_rng(1)
    columns = {
        "mass": numpy.concatenate([random.normal(mass, 2, 5000) for mass in (91, 125)]),
        "first": numpy.concatenate([[1000.5], random.normal(91, 2, 9999)]),
        "gaps": numpy.concatenate([[math.nan, math.inf], random.normal(91, 2, 9998)]),
        "none": numpy.full(10_000, math.nan),
    }
    with uproot.recreate(folder / "z.root") as file:
        tree = file.mktree("tree", dict.fromkeys(columns, "float64"))
        for half in (slice(5000), slice(5000, None)):
            tree.extend({name: values[half] for name, values in columns.items()})
        file.mkrntuple("tuple", columns)
    store(ada, {"z.root": (folder / "z.root").read_bytes()})
    frame = preview(ada, "z.root")
    for source in ("tuple", "tree"):
        frame.get_by_role("button", name=source).click()
        expect(frame.locator(".note")).to_contain_text("entries" if source == "tree" else "stored values")
        for name, label in (("mass", "125"), ("first", "900")):
            frame.get_by_role("button", name=name).click()
            expect(frame.locator(".xaxis_container text", has_text=label).first).to_be_attached()
            expect(frame.locator(".note")).not_to_contain_text("outside")
        frame.get_by_role("button", name="gaps").click()
        expect(frame.locator(".note")).to_contain_text("2 values are outside the axis or not a number")
        frame.get_by_role("button", name="none").click()
        expect(frame.get_by_text("It has no numbers to draw")).to_be_visible()


@pytest.mark.full
def test_a_notebook_marks_each_plot_and_picture_that_it_leaves_out(ada):
    outputs = [
        {"text/html": '<div id="plot"></div><script>draw()</script>', "text/plain": "a plot"},
        {"application/javascript": "draw()"},
        {"application/vnd.plotly.v1+json": {}, "text/plain": "Figure()"},
        {"text/html": "<table><tr><td>&lt;script&gt;</td></tr></table>"},
        {"text/latex": "$m$", "text/plain": "m"},
    ]
    attachments = {"a.png": {"image/png": base64.b64encode(PNG).decode()}}
    cells = [
        {"cell_type": "code", "outputs": [{"data": data} for data in outputs]},
        {
            "cell_type": "markdown",
            "source": "![](attachment:a.png) ![](fig/b.png)",
            "attachments": attachments,
        },
    ]
    store(ada, {"fit.ipynb": json.dumps({"cells": cells})})
    frame = preview(ada, "fit.ipynb")
    expect(frame.locator(".omission")).to_contain_text(["Interactive"] * 3 + ["“fig/b.png” is not shown"])
    expect(frame.locator(".omission")).to_have_count(4)
    expect(frame.locator("img")).to_have_js_property("naturalWidth", 1)
