"""Evaluates the shipped alert rules with promtool."""

import json
import subprocess

from .demo import REPOSITORY

RULES = REPOSITORY / "deploy" / "prometheus" / "alerts.yml"


def assert_firing(folder, series, alerts):
    """After 25 hours, exactly these alerts fire. Each series has its start and its step for four minutes."""
    inputs = [{"series": name, "values": f"{values}x400"} for name, values in series.items()]
    samples = [{"labels": f'{{alertname="Mucura{name}"}}', "value": 1} for name in alerts]
    check = {
        "expr": 'group by (alertname) (ALERTS{alertstate="firing"})',
        "eval_time": "25h",
        "exp_samples": samples,
    }
    test = {"interval": "4m", "input_series": inputs, "promql_expr_test": [check]}
    (folder / "test.yml").write_text(
        json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "20m", "tests": [test]})
    )
    command = ["promtool", "test", "rules", folder / "test.yml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
