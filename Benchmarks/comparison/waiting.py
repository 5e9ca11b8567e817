"""Compare Wiber with nats-server for publishers that wait for their acknowledgements.

Each load runs against Wiber, against nats-server with its defaults, and against nats-server with `sync_interval:
always`. A second part adds a delay to each of Wiber's syncs, as on a cloud volume. With its defaults, nats-server
waits for none. The tables are printed in Markdown.
"""

import argparse
import re
import statistics
from collections import namedtuple
from pathlib import Path

from comparison.report import number, table
from comparison.rows import SIZES
from comparison.servers import preloading
from comparison.workloads import Bench
from wibertests.rig.paths import ROOT

SERVERS = ("nats", "wiber", "nats-sync")
# `goals` has the ratios to nats-server with its defaults, on one node and on three.
Load = namedtuple("Load", "title goals options figure", defaults=["rate"])
LOADS = [
    Load("1 publisher", (0.5, 1), {"window": 1}),
    Load("16 publishers", (1.1, 1.6), {"connections": 16, "window": 1, "keys": 1_000}),
    Load("200 publishers, 1 KiB", (1.6, 2.2), {"connections": 200, "window": 1, "keys": 1_000, "size": 1_024}),
    Load("200 publishers, 100 topics", (1.4, 2.5), {"connections": 200, "window": 1, "keys": 100, "topics": 100}),
    Load("Window 200, 4 KiB", (1.2, 2), {"window": 200, "size": 4_096}),
    Load("Window 50, 64 KiB", (1, 1.5), {"window": 50, "size": 65_536}),
    Load("To a worker at 10,000/s, p99", (1, None), {"rate": 10_000, "workers": 2}, "p99"),
]
# The loads of the part with slow syncs.
SLOW_LOADS = LOADS[:3]


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench waiting", description=__doc__)
    add = parser.add_argument
    add("--rows", type=re.compile, default="", metavar="REGEX", help="run only the loads whose title matches")
    add("--nodes", type=int, choices=SIZES, help="run only clusters of this size")
    add("--part", choices=("disk", "slow"), help="run only on the disk as it is, or only with slow syncs")
    add("--delay", type=float, default=1.5, help="milliseconds that the slow part adds to each sync (default: 1.5)")
    add("--rounds", type=int, default=3, help="repeat each load this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply durations by this factor; below 1, windows too")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def cells(bench, load, is_slow):
    # The delay cannot reach the syncs of nats-server, which makes its system calls without the C library.
    servers = SERVERS[:2] if is_slow else SERVERS
    samples = {server: [] for server in servers}
    for server in bench.turns(servers):
        samples[server].append(bench.store(server, **{"seconds": 2, "ids": 1, "size": 256} | load.options))

    def median(server, figure=load.figure):
        return statistics.median(sample[figure] for sample in samples[server])

    def ratio(rival):
        return median("wiber") / median(rival) if load.figure == "rate" else median(rival) / median("wiber")

    def value(server):
        return number(median(server), "/s") if load.figure == "rate" else number(median(server) / 1_000, " ms")

    basic = [load.title, value("wiber"), value("nats"), number(ratio("nats"))]
    if is_slow:
        return basic
    goal = load.goals[bench.nodes > 1]
    verdict = f"{number(goal)}, {'met' if ratio('nats') >= goal else '**missed**'}" if goal else ""
    return basic + [
        verdict,
        value("nats-sync"),
        number(ratio("nats-sync")),
        number(median("wiber", "cpu"), " µs"),
        number(median("wiber", "busiest"), " µs"),
    ]


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    columns = ["Wiber", "nats-server", "Ratio", "Goal", "With `always`", "Ratio", "Wiber's CPU", "Its busiest thread"]
    for part in [options.part] if options.part else ("disk", "slow"):
        loads = [load for load in (LOADS if part == "disk" else SLOW_LOADS) if options.rows.search(load.title)]
        for nodes in [options.nodes] if options.nodes else SIZES:
            bench = Bench(nodes, options)
            if part == "slow":
                wrapper = preloading("slow_sync", options.directory) + [f"SYNC_DELAY={options.delay * 1_000:.0f}"]
                bench.configure({"wrapper": wrapper})
            try:
                rows = [cells(bench, load, is_slow=part == "slow") for load in loads]
            finally:
                bench.stop()
            title = SIZES[nodes] + (f", {options.delay:g} ms more" if part == "slow" else "")
            heading = [title, *(columns[:3] if part == "slow" else columns)]
            print(table(heading, rows), end="\n\n", flush=True)


if __name__ == "__main__":
    main()
