"""`tests/run gate` selects the slower tests that a change can break."""

import subprocess

import pytest

from runner import gate
from runner.inputs import ROOT, TESTS

RULES = gate.SETTINGS["rules"].values()


@pytest.mark.parametrize(
    ("path", "selected", "not_selected"),
    [
        ("node/chunks/src/volume.rs", "power_cut/test_power_cut.py", "desk/test_drives.py"),
        ("node/files/src/copy.rs", "desk/test_drives.py", "power_cut/test_power_cut.py"),
        ("deploy/prometheus/alerts.yml", "cluster/test_alerts.py", "cluster/test_ansible.py"),
        ("tests/cluster/test_rotate.py", "cluster/test_rotate.py", "cluster/test_alerts.py"),
    ],
)
def test_a_path_selects_its_own_tests(path, selected, not_selected):
    plan = gate.plan([path], [])
    assert {*gate.DEFAULT_TIER, "selected"} <= {*plan.suites}
    assert selected in plan.tests and not_selected not in plan.tests


@pytest.mark.parametrize(
    ("path", "is_selected"),
    [
        ("node/identity/src/users.rs", True),
        ("tests/collaboration/known_faults.toml", True),
        ("deploy/file", False),
    ],
)
def test_the_code_of_the_product_selects_the_collaboration_test(path, is_selected):
    assert ("short-collaboration" in gate.plan([path], []).suites) == is_selected


def test_the_tests_of_a_page_run_only_if_its_commands_change():
    pages = ["docs/users/quota.md"]
    assert gate.plan(pages, []) == gate.Plan(["repo"])
    assert gate.plan(pages, pages) == gate.Plan(["repo", "selected"], ["accounts/test_storage_manual.py"])


def test_changed_tests_that_do_not_fit_are_named():
    plan = gate.plan([str(file.relative_to(ROOT)) for file in TESTS.glob("cluster/test_*.py")], [])
    assert len(plan.tests) == gate.SETTINGS["further_files_max"]
    assert {"cluster/test_ansible.py", "cluster/test_work.py"} <= {*plan.left}


def test_every_crate_has_a_rule_and_every_rule_names_what_exists():
    paths = [path for rule in RULES for path in rule["paths"]]
    assert [it.name for it in ROOT.glob("node/*") if not gate.matches(f"node/{it.name}", paths)] == []
    assert [path for path in paths if not any(ROOT.glob(path))] == []
    assert [path for path in gate.SETTINGS["too_slow"] if not any(TESTS.glob(path))] == []
    for test in (test for rule in RULES for test in rule["tests"]):
        file, _, function = test.partition("[")[0].partition("::")
        assert f"def {function}" in (TESTS / file).read_text()


def test_committed_renamed_and_new_files_count_as_changes(new_checkout):
    checkout = new_checkout("suite_repo() { check false; }")

    def commit():
        for command in ("add --all", "-c user.name=a -c user.email=a@b commit --no-gpg-sign -m change"):
            subprocess.run(["git", *command.split()], cwd=checkout.path, check=True)

    checkout.write("deploy/file", "text")
    commit()
    (checkout.path / "deploy/file").rename(checkout.path / "moved")
    commit()
    checkout.write("README.md", "")
    status, lines = checkout.run("gate --since HEAD")
    assert (status, lines[-2:]) == (1, ["failed: repo", "0 passed, 1 failed"])
    assert "rule: deployment, because of deploy/file" in checkout.run("gate --since HEAD~ --plan")[1]
    for arguments in ("gate", "gate --since", "gate --since unknown", "--since HEAD"):
        status, (message,) = checkout.run(arguments)
        assert status == 2 and "--since" in message
