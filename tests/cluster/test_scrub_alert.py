"""MucuraScrubOverdue fires when the last complete scrub of a drive is older than `storage.scrub_days`."""

import json
import subprocess

import pytest

from harness.demo import REPOSITORY
from harness.waiting import wait_for
from harness.wire import get

pytestmark = pytest.mark.full

AGE = 'mucura_drive_scrub_age_seconds{drive="1"}'
PERIOD = "mucura_scrub_period_seconds"
DAY_S = 24 * 3600


@pytest.mark.needs("promtool")
def test_the_alert_fires_an_hour_after_the_scrub_is_due(new_demo, folder):
    demo = new_demo(nodes=1, drives=3)
    demo.ctl().run("config", "set", "storage.scrub_days", "2")
    demo.ctl().run("scrub")

    def series():
        lines = get(f"{demo.health[0]}/metrics", timeout_s=10).body.decode().splitlines()
        found = dict(line.rsplit(" ", 1) for line in lines if line.startswith((AGE, PERIOD)))
        return found if AGE in found else None

    real = wait_for(series, 60, "the node reports the age of the drive's last scrub")
    # The values of the real node, continued for three days in which no scrub ends.
    inputs = [
        {"series": AGE, "values": f"{real[AGE]}+60x{3 * DAY_S // 60}"},
        {"series": PERIOD, "values": f"{real[PERIOD]}x{3 * DAY_S // 60}"},
    ]
    query = 'count(ALERTS{alertname="MucuraScrubOverdue",alertstate="firing"})'
    checks = [
        {"expr": query, "eval_time": "48h30m", "exp_samples": []},
        {"expr": query, "eval_time": "49h30m", "exp_samples": [{"labels": "{}", "value": 1}]},
    ]
    rules = {
        "rule_files": [str(REPOSITORY / "deploy" / "prometheus" / "alerts.yml")],
        "tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": checks}],
    }
    (folder / "test.yml").write_text(json.dumps(rules))
    command = ["promtool", "test", "rules", folder / "test.yml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
