"""The rows of the comparison, and how each is measured.

A workload yields pairs of a server and a sample. A sample maps the names of figures to their values.
"""

import contextlib
import json
import os
import statistics
import tempfile
import time
from collections import namedtuple
from functools import partial
from pathlib import Path

from servers import WIBER, Cluster, Connection, run

SERVERS = ("nats", "wiber")


class Bench:
    """The running clusters of one size, which consecutive rows share."""

    def __init__(self, nodes, options):
        self.nodes, self.rounds, self.scale = nodes, options.rounds, options.scale
        self.directory = options.directory
        self.clusters = {}
        self.publisher = self.directory / "publisher"
        flags = "-std=c11 -D_GNU_SOURCE -O2 -Wall -Wextra -Werror".split()
        run("gcc", *flags, "-o", self.publisher, Path(__file__).with_name("publisher.c"))

    def cluster(self, server):
        if server not in self.clusters:
            self.clusters[server] = Cluster(server, self.nodes, self.directory)
            # Warm up, so that no row pays for the first log files or for growing the heap.
            self.store(server, seconds=0.5, window=100, size=4_096)
        return self.clusters[server]

    def stop(self):
        while self.clusters:
            self.clusters.popitem()[1].__exit__()

    def scaled(self, count):
        return max(2, round(count * self.scale))

    def turns(self, servers=SERVERS):
        """Yields each server once per round. The order alternates, so that none always goes first."""
        for index in range(self.rounds):
            yield from reversed(servers) if index % 2 else servers

    def measure(self, server, load):
        """Lets the previous load's background work end, runs `load`, and adds the CPU time per message."""
        deadline = time.monotonic() + 0.5 * self.scale
        for cluster in self.clusters.values():
            while time.monotonic() < deadline and cluster.cpu_share(0.02) > 0.1:
                pass
        before = self.cluster(server).cpu_seconds()
        sample = load()
        return sample | {"cpu": (self.cluster(server).cpu_seconds() - before) / sample["messages"] * 1e6}

    def publish(self, port, prefix, seconds, topics=1, connections=1, window=5_000, size=128, rate=0, limit=10**8):
        if window > 1 and self.scale < 1:
            window = self.scaled(window)
        return json.loads(run(self.publisher, port, prefix, topics, connections, window, size, rate, seconds, limit))

    def store(self, server, seconds=1, topics=1, **load):
        """Publishes to new streams. Deleting them keeps unsynced data from slowing the next server's disk."""
        cluster = self.cluster(server)
        prefix, names = cluster.add_streams(min(topics, self.scaled(topics)))
        port = cluster.leader_port(names[0])
        sample = self.measure(server, lambda: self.publish(port, prefix, seconds * self.scale, len(names), **load))
        cluster.delete_streams(names)
        return sample

    def wiber_bench(self, command, messages, port):
        line = f"bench {command} --messages {self.scaled(messages)} --server nats://127.0.0.1:{port} --output json"
        result = json.loads(run(WIBER, *line.split()))["results"][-1]
        latencies = {name: value * 1_000 for name, value in result.get("latency_ms", {}).items()}
        return {"messages": result["messages"], "rate": result["per_second"]} | latencies


def stored(bench, **load):
    for server in bench.turns():
        yield server, bench.store(server, **load)


def sync_latency(bench):
    """Overwrites consecutive blocks of a file, as the write-ahead log does, and times each fdatasync."""
    count, times = bench.scaled(500), []
    with tempfile.TemporaryFile(dir=bench.directory, buffering=0) as file:
        for _ in range(count):
            file.write(bytes(4_096))
        os.fsync(file)
        for index in range(count):
            os.pwrite(file.fileno(), os.urandom(4_096), index * 4_096)
            start = time.perf_counter()
            os.fdatasync(file)
            times.append(time.perf_counter() - start)
    return {"p50": statistics.median(times) * 1e6}


def one_at_a_time(bench):
    for server in bench.turns(("nats-sync", "wiber", "disk")):
        yield server, sync_latency(bench) if server == "disk" else bench.store(server, seconds=0.5, window=1)


def half_load(bench):
    """Offers both servers the same load: half of the slower one's maximum."""
    rate = min(bench.store(server, seconds=0.5)["rate"] for server in SERVERS) / 2
    for server, sample in stored(bench, rate=rate):
        yield server, sample | {"offered": rate}


def core(command, messages, bench):
    for server in bench.turns():
        yield server, bench.measure(server, partial(bench.wiber_bench, command, messages, bench.cluster(server).port))


def consume(command, messages, bench):
    streams, loads = {}, {}
    for server in SERVERS:
        prefix, [name] = bench.cluster(server).add_streams(1)
        port = bench.cluster(server).leader_port(name)
        bench.publish(port, prefix, seconds=60, limit=bench.scaled(messages))
        streams[server], loads[server] = name, partial(bench.wiber_bench, f"{command} {name}", messages, port)
    for server in bench.turns():
        yield server, bench.measure(server, loads[server])
    for server, name in streams.items():
        bench.cluster(server).delete_streams([name])


def idle(add, seconds, bench):
    """Adds 1,000 items to a new cluster, whose heap has no free space from earlier rows. Runs only once."""
    bench.stop()
    count = bench.scaled(1_000)
    # Creating 1,000 Raft groups on nats-server would take a large part of the whole run.
    for server in SERVERS if bench.nodes == 1 else ["wiber"]:
        with Cluster(server, bench.nodes, bench.directory) as cluster, contextlib.ExitStack() as held:
            before = cluster.resident_bytes()
            add(cluster, count, held)
            time.sleep(seconds * bench.scale)
            share = cluster.cpu_share(seconds * bench.scale)
            growth = max(new - old for new, old in zip(cluster.resident_bytes(), before))
        yield server, {"idle": share * 100, "memory": growth / count / 1_024}


def add_topics(cluster, count, _):
    cluster.add_streams(count)


def add_consumers(cluster, count, _):
    settings = [{"durable_name": f"c{index}", "ack_policy": "explicit"} for index in range(count)]
    cluster.ask([
        (f"$JS.API.CONSUMER.CREATE.ready.{one['durable_name']}", {"stream_name": "ready", "config": one})
        for one in settings
    ])


def add_connections(cluster, count, held):
    for _ in range(count):
        held.enter_context(Connection(cluster.port))


# `goals` has the ratios that Wiber should reach on one node and on three. report.py has the two absolute goals.
Row = namedtuple("Row", "name title workload goals figures", defaults=[(None, None), ["rate"]])

ROWS = [
    Row("stored-5000", "Stored, window 5,000", stored, (4, 4)),
    Row("stored-8x1000", "Stored, 8 connections, window 1,000", partial(stored, connections=8, window=1_000), (4, 4)),
    Row("stored-100", "Stored, window 100", partial(stored, window=100), (1.5, 2)),
    Row("stored-64x1", "Stored, 64 connections, window 1", partial(stored, connections=64, window=1), (1.2, 2)),
    Row("stored-1k", "Stored, 1 KiB, window 5,000", partial(stored, size=1_024), (2, 3)),
    Row("stored-64k", "Stored, 64 KiB, window 100", partial(stored, size=65_536, window=100), (1.2, 2)),
    Row("stored-topics", "Stored, 100 topics, window 5,000", partial(stored, topics=100)),
    Row("core-publish", "Core, publish only", partial(core, "pub live", 3_000_000), (2.5, 2.5)),
    Row("core-1to1", "Core, 1 to 1", partial(core, "pubsub live", 1_000_000), (2.5, 2.5)),
    Row("core-1to8", "Core, 1 to 8", partial(core, "pubsub live --subscribers 8", 200_000), (2.5, 2.5)),
    Row("consume-ordered", "Ordered consumer", partial(consume, "ordered", 300_000), (3, 3)),
    Row("consume-pull", "Pull consumer, batches of 500", partial(consume, "pull --batch 500", 150_000), (3, 3)),
    Row("latency-request", "Core request and reply", partial(core, "request echo", 3_000), (1, 1), ["p50"]),
    Row("latency-half", "Stored at half load", half_load, figures=["p50", "p99", "p99.9"]),
    Row("latency-sync", "Stored, window 1, both syncing", one_at_a_time, (None, 2), ["p50"]),
    Row("idle-topics", "1,000 idle topics", partial(idle, add_topics, 3), figures=["idle", "memory"]),
    Row("idle-consumers", "1,000 idle consumers", partial(idle, add_consumers, 0.25), figures=["memory"]),
    Row("idle-connections", "1,000 idle connections", partial(idle, add_connections, 0.25), figures=["memory"]),
]
