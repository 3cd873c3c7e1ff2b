"""Reads the Prometheus metrics of a node."""

from .wire import get


def metric(health_url, name, **labels):
    """The sum of all series of this name that have these labels. At least one must exist."""
    lines = get(f"{health_url}/metrics", timeout_s=10).body.decode().splitlines()
    wanted = [f'{label}="{value}"' for label, value in labels.items()]
    series = [line.rpartition(" ") for line in lines if line.startswith((f"{name} ", f"{name}{{"))]
    values = [float(value) for head, _, value in series if all(label in head for label in wanted)]
    assert values, f"the node has no series {name} with {labels}"
    return sum(values)
