"""The page "Computers" lists what each computer shows, and asks about its mass deletions."""

import pytest
import requests
from playwright.sync_api import expect

from harness.console import accessibility_violations
from harness.desk import Desk

pytestmark = pytest.mark.full

PROPERTIES = "<propfind xmlns='DAV:'><prop><getetag/></prop></propfind>"


def test_a_user_allows_a_mass_deletion_and_removes_a_share_after_a_warning(ada, folder):
    bo = Desk.new(ada.demo, folder, "bo")
    bo.put({f"paper/data/{number}": b"x" for number in range(10)})
    bo.share("paper", ada, write=True)
    mount, page = f"paper ({bo.name})", ada.page
    headers = {"Origin": ada.console, "x-mucura-request": "1"}
    key = page.request.post(
        f"{ada.console}/api/v1/CreateOwnKey", data={"name": "<b>laptop"}, headers=headers
    ).json()

    def client(method, path):
        url, login = f"{ada.console}/remote.php/webdav/Shared/{path}", (key["access_key"], key["secret_key"])
        body = PROPERTIES if method == "PROPFIND" else None
        return requests.request(
            method, url, auth=login, headers={"User-Agent": "mirall"}, data=body, timeout=60
        )

    assert client("PROPFIND", mount).ok and client("DELETE", f"{mount}/data").status_code == 403
    page.reload()
    page.get_by_role("status").filter(has_text="waits for your decision").get_by_role("link").click()
    card, dialog = page.get_by_role("region", name="<b>laptop"), page.get_by_role("dialog")
    expect(card).to_contain_text(f"10 of 10 in {mount}")
    expect(card).to_contain_text(f"/Shared/{mount}/data")
    assert accessibility_violations(page) == []
    card.get_by_role("button", name="Delete for everybody").click()
    dialog.get_by_role("button", name="Delete for everybody").click()
    expect(card).not_to_contain_text("10 of 10")
    assert client("DELETE", f"{mount}/data").ok

    card.get_by_role("button", name="Remove").click()
    expect(dialog).to_contain_text("work that it has not uploaded")
    dialog.get_by_role("button", name="Remove").click()
    expect(card).to_contain_text("Not on this computer")
    assert "paper" not in client("PROPFIND", "").text
