"""Measure how long a small tenant waits beside a flood, and what turns among keys cost.

A topic gets a backlog of a million messages. Four workers then drain it, while 50 small tenants publish a message each
within a second. Each load runs with a consumer whose keys take turns, with a plain one, and with nats-server. The
tables are printed in Markdown.
"""

import argparse
import re
import statistics
import time
from collections import namedtuple
from pathlib import Path

from comparison.report import number, table
from comparison.rows import SIZES
from comparison.servers import PATIENCE, Failure
from comparison.workloads import Bench
from wibertests.rig.paths import ROOT

BACKLOG = 1_000_000
# `flood` is the share of the backlog that one key has. The rest follows it, and is spread over `keys` keys.
Load = namedtuple("Load", "title keys flood in_flight is_grouped", defaults=[False])
LOADS = [
    Load("10 keys, one floods", 10, 0.99, "500"),
    Load("100,000 keys, one floods", 100_000, 0.9, "500"),
    Load("10 keys, all flood", 10, 0, "100"),
    Load("10 keys, one after another", 10, 0, "100", is_grouped=True),
    Load("1,000 keys, one after another", 1_000, 0, "5", is_grouped=True),
    Load("100,000 keys, all flood, in order", 100_000, 0, "1"),
]


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench fairness", description=__doc__)
    add = parser.add_argument
    add("--rows", type=re.compile, default="", metavar="REGEX", help="run only the loads whose title matches")
    add("--nodes", type=int, choices=SIZES, help="run only clusters of this size")
    add("--rounds", type=int, default=3, help="repeat each load this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply the numbers of messages and keys by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def await_keys(cluster, stream):
    deadline = time.monotonic() + PATIENCE
    while cluster.ask([(f"$JS.API.CONSUMER.KEYS.{stream}.worker", None)])[0]["unread"]:
        if time.monotonic() > deadline:
            raise Failure("the consumer has not read the keys of its backlog")


def measure(bench, load, kind):
    target = bench.target("nats" if kind == "nats" else "wiber", has_keys=True)
    stream, total = target.names[0], bench.scaled(BACKLOG)
    metadata = {"wiber.key": "subject:3", "wiber.key.in_flight": load.in_flight} if kind == "fair" else {}
    target.cluster.add_consumers(stream, ["worker"], deliver_policy="new", metadata=metadata)
    flood, keys = round(total * load.flood), min(load.keys, total // 10)
    if flood:
        bench.publish(target, PATIENCE, messages=flood, keys=1)
    layout = {"run": total // keys} if load.is_grouped else {"shuffle": 1}
    bench.publish(target, PATIENCE, messages=total - flood, keys=keys, **layout)
    if kind == "fair":
        await_keys(target.cluster, stream)
    bench.settle()
    sample = bench.publish(target, min(1, bench.scale), window=100, rate=50, keys=100, workers=4, backlog=total)
    target.cluster.delete_streams(target.names)
    return sample


def cells(bench, load):
    samples = {"fair": [], "plain": [], "nats": []}
    for kind in bench.turns(tuple(samples)):
        samples[kind].append(measure(bench, load, kind))

    def median(kind, figure):
        return statistics.median(sample[figure] for sample in samples[kind])

    waits = [("fair", "p50"), ("fair", "p99"), ("plain", "p50")]
    rate = median("fair", "drain_rate")
    return [
        load.title,
        *(number(median(*wait) / 1_000, " ms") for wait in waits),
        number(rate, "/s"),
        *(number(rate / median(kind, "drain_rate")) for kind in ("plain", "nats")),
    ]


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    columns = ["Wait", "Wait, p99", "Wait without turns", "Rate", "Ratio to a plain consumer", "To nats-server"]
    for nodes in [options.nodes] if options.nodes else SIZES:
        bench = Bench(nodes, options)
        try:
            rows = [cells(bench, load) for load in LOADS if options.rows.search(load.title)]
        finally:
            bench.stop()
        print(table([SIZES[nodes], *columns], rows), end="\n\n", flush=True)


if __name__ == "__main__":
    main()
