"""Errors are explained in the reader's language, and researchers do not meet the words of S3."""

import json
import re

from playwright.sync_api import expect

from harness.console import WEB, press, store, upload
from harness.demo import REPOSITORY

EXPLANATIONS = json.loads((WEB / "src" / "text" / "errors.json").read_text())
JARGON = re.compile(r"\b(buckets?|objects?|tokens?|XML)\b|存储桶|令牌", re.I)


def test_the_reasons_of_the_server_are_explained_and_so_is_every_status():
    sources = "".join(path.read_text() for path in REPOSITORY.glob("node/*/src/**/*.rs"))
    explained = {reason for explanation in EXPLANATIONS for reason in explanation.get("reasons", [])}
    assert [reason for reason in explained if f'"{reason}"' not in sources] == []
    assert set(re.findall(r'(?:because|about|Reason::new)\(\s*"(\w+)"', sources)) <= explained
    assert set((REPOSITORY / "tests" / "compat" / "reasons.txt").read_text().split()) == explained
    for explanation in EXPLANATIONS:
        texts = explanation["text"]
        assert len(set(texts)) == 3 and not JARGON.search(" ".join(texts))
        if any("{}" in text for text in texts):
            assert all("{}" in text for text in texts) and "codes" not in explanation, texts
    codes = {code for explanation in EXPLANATIONS for code in explanation.get("codes", [])}
    assert codes >= {"0", "400", "401", "403", "404", "409", "429", "500", "503", "504"}


def test_only_operators_and_the_advanced_settings_use_the_words_of_s3():
    for path in (WEB / "src").glob("**/*.ts*"):
        source = re.sub(r"(?ms)^function (advancedSettings|OperatorItems)\(.*?^}", "", path.read_text())
        if path.parent.name != "operate":
            assert list(filter(JARGON.search, re.findall(r'\bt\(\s*"([^"]+)"', source))) == [], path


def test_errors_of_uploads_and_of_shares_are_translated(ada):
    page = ada.page
    store(ada, {"a": b"12345"})
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "5")
    upload(page, {"name": "b", "mimeType": "text/plain", "buffer": b"more"})
    expect(page.get_by_text("The quota is full. Free up space")).to_be_visible()
    page.get_by_label("Language").select_option("zh")
    expect(page.get_by_text("配额已用尽")).to_be_visible()
    page.get_by_label("语言").select_option("fr")
    press(page, "Partager le dossier")
    page.get_by_label("utilisateur").fill("<b>$&")
    press(page.get_by_role("dialog"), "Partager le dossier")
    expect(page.get_by_role("alert")).to_contain_text("« <b>$& » est introuvable. Saisissez")
