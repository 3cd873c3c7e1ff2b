"""Measures the processor time and the packets of an idle node, in a small site and in a large one.

Run it from the directory `tests`, with nothing else running: python -m speed.idle [SMALL LARGE]
"""

import argparse
import statistics
import tempfile
import time
from pathlib import Path

from harness.fleet import Fleet

DRIVES = 12
# Unused bulk connections are closed within this time.
SETTLING_S = 65
MEASURING_S = 20


def processor_s(pid: int) -> float:
    # The fields after the name; user and system time are the 14th and 15th of the whole line.
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / 100


def sent_packets() -> int:
    names, values = (
        line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line.startswith("Udp:")
    )
    return int(values[names.index("OutDatagrams")])


def measure(nodes: int, settling_s: float) -> float:
    """Prints a row of the table, and returns the mean load in percent of a core."""
    with tempfile.TemporaryDirectory() as folder, Fleet(Path(folder), nodes, DRIVES) as fleet:
        fleet.found(nodes)
        fleet.assert_holds(fleet.fill(100))
        time.sleep(settling_s)
        pids = [machine.process.pid for machine in fleet.machines if machine.process]
        before, packets = [processor_s(pid) for pid in pids], sent_packets()
        time.sleep(MEASURING_S)
        loads = [
            100 * (processor_s(pid) - used) / MEASURING_S for pid, used in zip(pids, before, strict=True)
        ]
        rate = (sent_packets() - packets) / MEASURING_S / nodes
    print(f"| {nodes} | {statistics.mean(loads):.1f} % | {max(loads):.1f} % | {rate:.0f} |", flush=True)
    return statistics.mean(loads)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("small", nargs="?", type=int, default=3, help="nodes of the small site")
    parser.add_argument("large", nargs="?", type=int, default=24, help="nodes of the large site")
    parser.add_argument("--settle-s", type=float, default=SETTLING_S, help="pause after the last request")
    arguments = parser.parse_args()
    print("| Nodes | Mean load of a core | Busiest node | Packets per node and second |\n|---|---|---|---|")
    small, large = (measure(nodes, arguments.settle_s) for nodes in (arguments.small, arguments.large))
    print(f"\nRatio of the mean loads: {large / small:.2f}")


if __name__ == "__main__":
    main()
