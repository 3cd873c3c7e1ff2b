"""Stored content never acts as the console's page: one test for each rule in docs/operators/console.md."""

import json
from urllib.parse import quote

from playwright.sync_api import expect

from harness.console import accept_invitation, open_folder, press, store, stored

PAGE = b"<title>stored</title><script>document.title = 'ran'</script>"


def test_scripts_cannot_read_the_cookie_of_the_session(ada):
    (cookie,) = (cookie for cookie in ada.page.context.cookies() if "session" in cookie["name"])
    assert (cookie["httpOnly"], cookie["sameSite"]) == (True, "Lax")
    assert cookie["name"].rpartition("-")[2].isdigit()
    assert ada.page.evaluate("document.cookie") == ""


def test_over_https_no_other_host_or_path_can_set_the_cookies(new_demo, new_page):
    demo, page = new_demo(nodes=1, options=["--tls"]), new_page(ignore_https_errors=True)
    page.goto(demo.described["console_url"])
    accept_invitation(page, demo.ctl().json("user", "invite", "ada")["url"])
    cookies = [
        (cookie["name"].rpartition("-")[0], cookie["secure"], cookie["httpOnly"])
        for cookie in page.context.cookies()
    ]
    assert sorted(cookies) == [("__Host-mucura-operator", True, True), ("__Host-mucura-session", True, True)]


def test_another_origin_of_the_host_can_neither_read_nor_change(ada, demo):
    store(ada, {"secret": b"kept"})
    rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET", "DELETE"], "AllowedHeaders": ["*"]}
    ada.client.put_bucket_cors(Bucket=ada.bucket, CORSConfiguration={"CORSRules": [rule]})
    url, page = f"{ada.console}/s3/{ada.bucket}/secret", ada.page
    page.goto(f"{demo.health[0]}/health/ready")
    attempt = (
        "([url, method]) => fetch(url, {method, credentials: 'include'}).then(() => 'read', () => 'blocked')"
    )
    assert [page.evaluate(attempt, [url, method]) for method in ("GET", "DELETE")] == ["blocked"] * 2
    for headers in ({"origin": ada.console}, {"origin": demo.health[0], "x-mucura-request": "1"}):
        assert page.request.delete(url, headers=headers).status == 403
    assert stored(ada) == {"secret": b"kept"}


def test_a_stored_page_is_a_download_whatever_it_asks_for(ada):
    store(ada, {"page.html": PAGE, "page.png": PAGE}, ContentType="text/html", ContentDisposition="inline")
    base, query = f"{ada.console}/s3/{ada.bucket}", "?x-mucura-inline=1&response-content-type=text/html"
    with ada.page.expect_download() as download:
        ada.page.evaluate("url => { location = url }", f"{base}/page.html{query}")
    assert download.value.path().read_bytes() == PAGE
    store(ada, {"packed": b"not gzip"}, ContentEncoding="gzip", CacheControl="public")
    packed = ada.page.request.get(f"{base}/packed")
    assert (packed.body(), packed.headers["cache-control"]) == (b"not gzip", "no-store")
    assert packed.headers["x-mucura-content-encoding"] == "gzip"
    headers = ada.page.goto(f"{base}/page.png{query}").headers
    assert (headers["content-type"], headers["x-content-type-options"]) == ("image/png", "nosniff")
    assert "sandbox" in headers["content-security-policy"] and ada.page.title() != "ran"


def test_the_s3_port_runs_no_script_under_the_host_name_of_the_console(ada):
    store(ada, {"page.html": PAGE}, ContentType="text/html")
    ada.page.goto(ada.client.generate_presigned_url("get_object", {"Bucket": ada.bucket, "Key": "page.html"}))
    assert ada.page.title() == "stored"


def test_the_page_loads_no_stored_script(ada):
    store(ada, {"code.js": b"document.title = 'ran'"}, ContentType="text/javascript")
    load = """src => new Promise(resolve => {
        addEventListener('securitypolicyviolation', event => resolve(event.effectiveDirective));
        document.head.append(Object.assign(document.createElement('script'), {src}));
    })"""
    assert ada.page.evaluate(load, f"/s3/{ada.bucket}/code.js") == "script-src-elem"


def test_a_hostile_name_is_text_and_the_viewer_reaches_nothing(ada):
    name = "<img src=x onerror=document.title='ran'>.md"
    store(ada, {name: b"# Hostile\n<img src=x onerror=\"document.title = 'ran'\">" + PAGE})
    ada.page.goto(f"{ada.console}/files/{ada.bucket}/?file={quote(name)}")
    expect(ada.page.get_by_role("heading", name=name)).to_be_visible()
    body = ada.page.frame_locator("iframe").locator("body")
    expect(body).to_contain_text("Hostile")
    reached = """async () => {
        const tries = [() => document.cookie, () => localStorage.length, () => parent.document.title,
                       () => fetch('/api/session', {mode: 'no-cors'})];
        const results = await Promise.allSettled(tries.map(async attempt => attempt()));
        return [results.map(result => result.status), document.title === 'ran'];
    }"""
    assert body.evaluate(reached) == [["rejected"] * 4, False]
    assert ada.page.title() != "ran"


def test_no_kind_of_preview_runs_a_script_or_loads_anything(ada):
    page, requested = ada.page, []
    beacon = f"{ada.demo.health[0]}/beacon"
    markup = (
        f"<img src={beacon} onerror=\"document.title='ran'\"><script>document.title='ran'</script>hostile"
    )
    outputs = [{"data": {kind: markup}} for kind in ("text/html", "application/javascript", "text/plain")]
    files = {
        "a.html": markup,
        "a.csv": f"name\n{markup}",
        "a.md": f"{markup}<meta http-equiv=refresh content='0;url={beacon}'> [a](javascript:fail())",
        "a.ipynb": json.dumps({"cells": [{"cell_type": "code", "source": markup, "outputs": outputs}]}),
        "a.svg": f"<svg xmlns='http://www.w3.org/2000/svg' onload='fail()'><image href='{beacon}'/></svg>",
    }
    store(ada, files)
    page.on("response", lambda response: requested.append(response.url))
    for key in files:
        open_folder(ada, f"?file={key}")
        shown = page.frame_locator("iframe").locator("body:not(:has(> .message)) main")
        expect(shown.locator("> *").first, key).to_be_attached()
        assert shown.locator("script, meta, [onerror], [onload], [href]").count() == 0, key
        assert "ran" not in (page.title(), shown.evaluate("() => document.title")), key
    assert beacon not in requested


def test_a_copy_of_the_cookie_is_worthless_after_signing_out(ada):
    cookies = ada.page.context.cookies()
    press(ada.page, "Sign out")
    expect(ada.page.get_by_label("User name")).to_be_visible()
    ada.page.context.add_cookies(cookies)
    assert ada.page.request.get(f"{ada.console}/s3/{ada.bucket}").status == 401
