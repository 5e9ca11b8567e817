"""Compare Wiber with RabbitMQ, nats-server, Redis and the floor, a server that only syncs and replies.

A full run takes about ten minutes. It rewrites the chart, docs/benchmarks.md and the README, and
keeps its results in Benchmarks/results.json. A partial run only prints its tables.
Set WIBER_BINARY to measure an existing binary. The exit status is 1 if a measurement failed.
"""

import argparse
import contextlib
import itertools
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from comparison import pages, products
from comparison.loads import LOADS, PRODUCTS, SYNC_DELAY, cell_name, obstacle, outcome
from comparison.rows import SIZES
from comparison.servers import Failure, build, describe_machine, run_main
from wibertests.rig.paths import ROOT

WARM_UP_SECONDS, SECONDS = 1, 3
OTHERS = """other benchmarks, each with its own --help:
  ./dev bench sizing        CPU and memory for many loads; rewrites docs/scaling.md
  ./dev bench applications  publishers and event streams on the application port
  ./dev bench copies        mirrors and sources between clusters
  ./dev bench costs         a lone commit, an idle node and a start
  ./dev bench fairness      the wait of a small tenant beside a flood
  ./dev bench growth        an event store with up to 20 million subjects
  ./dev bench jobs          a job queue with keys, and a million waiting retries
  ./dev bench recovery      a failover with 10,000 topics or MQTT sessions, and on slow nodes
  ./dev bench memory        a node with 512 MiB under a mixed load
  ./dev bench mqtt          MQTT with QoS 1, also against mosquitto
  ./dev bench neighbors     one account while another floods the cluster
  ./dev bench sqs           jobs through the SQS API, beside the application port's own requests
  ./dev bench threads       the effect of I/O threads
  ./dev bench workflows     large, small and long workflows, and a queue's history, beside plain jobs

./dev bench all runs this comparison, sizing, and the Swift suites that measure."""


def parse_options():
    parser = argparse.ArgumentParser(
        prog="./dev bench", description=__doc__, epilog=OTHERS, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    for name, names in ("loads", [load.name for load in LOADS]), ("products", list(PRODUCTS)):
        add(f"--{name}", nargs="+", choices=names, default=names, metavar="NAME", help="run only some of: %(choices)s")
    add("--nodes", type=int, choices=SIZES, help="run only clusters of this size")
    add("--rounds", type=int, default=1, help="repeat the whole run, and report medians (default: 1)")
    add("--scale", type=float, default=1, help="multiply durations by this factor; below 1, counts too")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data and raw results here")
    add("--render", type=Path, metavar="FILE", help="rewrite the pages from saved results, and measure nothing")
    options = parser.parse_args()
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    options.directory = options.directory.resolve()
    return options


def scaled(load, scale):
    options = {"ids": 1, "size": 256, "warm_up": WARM_UP_SECONDS * scale, "seconds": SECONDS * scale} | load.options
    for name in options.keys() & {"connections", "keys", "topics", "window", "workers"}:
        options[name] = max(2, round(options[name] * min(scale, 1)))
    return options


def measure_loads(product, nodes, loads, options, record):
    """Runs loads that share a kind of disk. A load that follows a failure gets a new cluster."""
    with contextlib.ExitStack() as running:
        cluster = None
        for load in loads:
            try:
                wrapper = [build("slow_sync", options.directory), SYNC_DELAY] if load.has_slow_disk else []
                cluster = cluster or running.enter_context(products.start(product, nodes, options.directory, wrapper))
                if options.scale >= 1:
                    os.sync()  # No load pays for the unsynced writes of the one before.
                sample = round(cluster.rate(load.kind, scaled(load, options.scale)), 1)
            except (Failure, OSError, AssertionError, LookupError, subprocess.TimeoutExpired) as error:
                sample, cluster = f"{type(error).__name__}: {error}", None
                running.close()
            record(cell_name(load, nodes, product), sample)


def measure(options):
    options.directory.mkdir(parents=True, exist_ok=True)
    (options.directory / "servers.log").write_text("")
    results = {
        "machine": describe_machine(options.directory),
        "versions": list(dict.fromkeys(filter(None, map(products.version, options.products)))),
        "seconds": SECONDS * options.scale,
        "rounds": options.rounds,
        "cells": {},
    }
    saved, start = options.directory / time.strftime("overview-%Y%m%d-%H%M%S.json"), time.monotonic()
    print(f"The raw results go to {saved}, next to servers.log.", file=sys.stderr)

    def record(name, sample):
        print(f"{time.monotonic() - start:4.0f} s  {name}: {sample}", file=sys.stderr)
        # The file is published, and an error message may have local paths.
        results["cells"].setdefault(name, []).append("failed" if isinstance(sample, str) else sample)
        saved.write_text(json.dumps(results, indent=1))

    sizes = [options.nodes] if options.nodes else SIZES
    for _, nodes, product in itertools.product(range(options.rounds), sizes, options.products):
        wanted = [load for load in LOADS if load.name in options.loads and obstacle(load, nodes, product) is None]
        for _, loads in itertools.groupby(wanted, lambda load: load.has_slow_disk):
            measure_loads(product, nodes, loads, options, record)
    return results


def main():
    options = parse_options()
    results = json.loads(options.render.read_text()) if options.render else measure(options)
    print(pages.tables(results))
    outcomes = {cell_name(*cell): outcome(results, *cell) for cell in itertools.product(LOADS, SIZES, PRODUCTS)}
    if options.render or (options.scale >= 1 and "not run" not in outcomes.values()):
        pages.write(results, ROOT)
    if failed := [name for name, value in outcomes.items() if value == "failed"]:
        sys.exit(f"These measurements failed: {', '.join(failed)}")


if __name__ == "__main__":
    run_main(main)
