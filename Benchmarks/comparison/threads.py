"""Measure how much work an I/O thread takes off the event loop of one node.

Most loads run at a fixed rate, with `io_threads` of 0 and of 1. The loop's CPU time for each message then gives the
rate at which the loop would be full. That ceiling is computed, not measured: reaching it needs more cores. The tables
are printed in Markdown.
"""

import argparse
import base64
import contextlib
import json
import re
import resource
import selectors
import ssl
import statistics
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from comparison.report import number, table
from comparison.servers import PASSWORD, PATIENCE, Failure, Requester, retry
from comparison.workloads import Bench
from wibertests.rig.checks import expect, until
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT

LOOP = "wiber-shard"
THREADS = {LOOP: "Event loop", "wiber-io-1": "I/O thread", "wiber-log": "Log thread", "wiber-flush": "Flush thread"}


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench threads", description=__doc__)
    add = parser.add_argument
    add("--part", choices=PARTS, help="run only this part")
    add("--rounds", type=int, default=3, help="repeat each load but the reconnects this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply durations and counts by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def stored(bench):
    return bench.store("wiber", seconds=2, ids=1, size=256, connections=64, window=1, rate=6_000)


def fan_out(bench):
    """Publishes 40 core messages a second to 500 subscribers, and counts the deliveries."""
    cluster, count = bench.cluster("wiber"), bench.scaled(80)
    with contextlib.ExitStack() as held, selectors.DefaultSelector() as selector:
        clients = [Requester(cluster.port, is_secure=cluster.is_secure) for _ in range(bench.scaled(500) + 1)]
        publisher, *subscribers = map(held.enter_context, clients)
        for subscriber in subscribers:
            expect(subscriber.perform("SUB news 2"), "PONG")
            subscriber.socket.setblocking(False)
            selector.register(subscriber.socket, selectors.EVENT_READ)

        def load():
            start = time.monotonic()
            for index in range(count):
                time.sleep(max(0, start + index / 40 - time.monotonic()))
                publisher.publish("news", "x" * 127 + "!")
                missing = len(subscribers)
                while missing:
                    if not (events := selector.select(PATIENCE)):
                        raise Failure(f"{missing} subscribers did not get a message")
                    for key, _ in events:
                        with contextlib.suppress(ssl.SSLWantReadError):
                            missing -= key.fileobj.recv(4_096).count(b"!")
            return {"messages": count * len(subscribers)}

        return bench.measure("wiber", load)


def samples(options, load, is_secure):
    """Returns the samples without an I/O thread, and those with one. The two nodes take turns."""
    benches, found = [Bench(1, options), Bench(1, options)], ([], [])
    try:
        for threads in benches[0].turns((0, 1)):
            benches[threads].configure({"is_secure": is_secure, "io_threads": threads})
            found[threads].append(load(benches[threads]))
    finally:
        for bench in benches:
            bench.stop()
    return found


def fixed_rate(options):
    rows = []
    for title, load in ("64 connections that wait", stored), ("Each delivery to 500 subscribers", fan_out):
        for is_secure in False, True:
            found = samples(options, load, is_secure)
            loop = [statistics.median(sample["threads"][LOOP] for sample in runs) for runs in found]
            process = [statistics.median(sample["cpu"] for sample in runs) for runs in found]
            pairs = [" → ".join(number(value) for value in pair) + " µs" for pair in (loop, process)]
            ceiling = " → ".join(number(1e6 / value) for value in loop) + "/s"
            rows.append([title + ", TLS" * is_secure, *pairs, ceiling])
    return table(["Without → with an I/O thread", "Loop's CPU", "Process's CPU", "Ceiling, computed"], rows)


def full_speed(options):
    rows = []
    load = partial(Bench.store, server="wiber", seconds=2, ids=1, size=65_536, connections=4, window=12)
    for threads, runs in enumerate(samples(options, load, is_secure=True)):
        run = sorted(runs, key=lambda sample: sample["rate"])[len(runs) // 2]
        shares = [f"{run['threads'].get(name, 0) * run['rate'] / 1e4:.0f}%" for name in THREADS]
        rows.append([f"`io_threads: {threads}`", number(run["rate"], "/s"), *shares])
    return table(["64 KiB with TLS, at full speed", "Rate", *THREADS.values()], rows)


def reconnect(bench):
    """Connects many TLS clients beside a steady publisher, and returns the cells of a row."""
    target = bench.target("wiber")
    load = {"port": target.port, "subject": target.prefix, "tls": 1, "user": "shop", "password": PASSWORD}
    load |= {"window": 5_000, "rate": 500, "seconds": 15 * bench.scale}
    command = [bench.generator, *(f"{name}={value}" for name, value in load.items())]
    with spawn(*command, stdout=subprocess.PIPE) as steady, contextlib.ExitStack() as held:
        # The publisher gets a head start, so that its own handshake is not part of the flood.
        until(lambda: target.cluster.stream_info(target.names[0])["state"]["messages"] > 1, "the publisher")
        start, connect = time.monotonic(), partial(Requester, target.port, is_secure=True)
        with ThreadPoolExecutor(32) as pool:
            # During a flood, the node lets the oldest handshakes time out.
            for client in pool.map(retry, [connect] * bench.scaled(10_000)):
                held.enter_context(client)
        seconds = time.monotonic() - start
        p99 = json.loads(steady.communicate()[0])["p99"] / 1_000
        login = {"Authorization": "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()}
        address = target.cluster.nodes[0].http_url + "/metrics"
        with urllib.request.urlopen(urllib.request.Request(address, headers=login)) as page:
            turn = float(re.search(rb"^wiber_longest_turn_seconds (\S+)", page.read(), re.MULTILINE)[1])
    return [number(seconds, " s"), number(p99, " ms"), number(turn * 1_000, " ms")]


def reconnects(options):
    rows = []
    for threads in 0, 1:
        bench = Bench(1, options)
        bench.configure({"is_secure": True, "io_threads": threads})
        try:
            rows.append([f"`io_threads: {threads}`", *reconnect(bench)])
        finally:
            bench.stop()
    return table([f"{bench.scaled(10_000):,} TLS clients connect", "Time", "Publisher's p99", "Longest turn"], rows)


PARTS = {"fixed-rate": fixed_rate, "full-speed": full_speed, "reconnects": reconnects}


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for name in [options.part] if options.part else PARTS:
        print(PARTS[name](options), end="\n\n", flush=True)


if __name__ == "__main__":
    main()
