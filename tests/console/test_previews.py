"""Previews show what is in a file, and read only what they need."""

import base64
import io
import json
import math

import numpy
import pyarrow.parquet
import uproot
from playwright.sync_api import expect

from harness.console import open_folder, store

PNG = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg=="
)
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
        "joined.csv": (b"a,b\r\n1,2\r\n \r\n3,4\n5,6\r\n", "tbody tr:nth-child(3) td:text-is('5')"),
        "job.log": (LOG.encode(), "pre:has-text('segfault à la fin')"),
        "powershell.log": (LOG.encode("utf-16"), "pre:has-text('segfault à la fin')"),
        "a.md": (b"# Title", "h1:text-is('Title')"),
        "fit.ipynb": (json.dumps(notebook), "pre:text-is('\"chi2\" = NaN')"),
        "plot.svg": (b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>', "img[src^=blob]"),
        "damaged.root": (b"not ROOT", ":text('This is not a ROOT file')"),
        "damaged.parquet": (b"not Parquet", ":text('There is no preview')"),
        "program": (b"\x7fELF\0\0", ":text('There is no preview')"),
    }
    store(ada, {key: body for key, (body, _) in files.items()})
    for key, (_, selector) in files.items():
        expect(preview(ada, key).locator(selector).first, key).to_be_attached()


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
    store(ada, {"plot.png": PNG, "note.pdf": b"%PDF-1.4\n%%EOF\n", "damaged.png": b"text"})
    open_folder(ada, "?file=plot.png")
    expect(page.get_by_role("img", name="plot.png")).to_have_js_property("naturalWidth", 1)
    page.get_by_role("link", name="damaged.png").click()
    expect(page.get_by_text("There is no preview")).to_be_visible()
    page.get_by_role("link", name="note.pdf").click()
    with page.context.expect_event(
        "response", lambda response: "note.pdf?x-mucura-inline" in response.url
    ) as opened:
        page.get_by_role("link", name="Open in a new tab").click()
    headers = opened.value.headers
    assert headers["content-type"] == "application/pdf" and headers["content-disposition"].startswith(
        "inline"
    )
    assert page.url.endswith("?file=note.pdf")
