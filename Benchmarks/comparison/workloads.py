"""How each row of the comparison is measured.

A workload yields pairs of a server and a sample. A sample maps the names of figures to their values.
"""

import contextlib
import json
import os
import statistics
import tempfile
import time
from collections import namedtuple
from functools import cache, partial
from pathlib import Path

from comparison.servers import PASSWORD, PATIENCE, Failure, Requester, run, start_servers
from wibertests.rig.paths import BINARY

SERVERS = ("nats", "wiber")

# The streams of one measurement, and the port through which the generator reaches them.
Target = namedtuple("Target", "cluster prefix names port")


@cache
def build_generator(directory):
    # Another run may be using the generator, so it is replaced in one step.
    generator = directory / f"generator.{os.getpid()}"
    flags = "-std=c11 -D_GNU_SOURCE -O2 -flto -Wall -Wextra -Werror".split()
    sources = Path(__file__).with_name("generator").glob("*.c")
    run("gcc", *flags, "-o", generator, *sources, "-lssl", "-lm")
    return generator.replace(directory / "generator")


class Bench:
    """The running clusters of one size, which consecutive rows share."""

    def __init__(self, nodes, options):
        self.nodes, self.rounds, self.scale = nodes, options.rounds, options.scale
        self.directory = options.directory
        self.clusters, self.settings = {}, {}
        self.generator = build_generator(self.directory)

    def configure(self, settings):
        """Sets the options of the clusters, and stops those that have others."""
        if settings != self.settings:
            self.stop()
        self.settings = settings

    def cluster(self, server):
        if server not in self.clusters:
            self.clusters[server] = start_servers(server, self.nodes, self.directory, **self.settings)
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

    def settle(self):
        """Lets the previous load's background work end."""
        deadline = time.monotonic() + 0.5 * self.scale
        for cluster in self.clusters.values():
            while time.monotonic() < deadline and cluster.cpu_share(0.02) > 0.1:
                pass

    def measure(self, server, load):
        """Runs `load` on idle servers, and adds the CPU time per message of all nodes, and of each thread."""
        cluster = self.cluster(server)
        self.settle()
        before, threads_before = cluster.cpu_seconds(), cluster.thread_seconds()
        sample = load()
        scale = 1e6 / sample["messages"]
        threads = {}
        for (thread, name), seconds in cluster.thread_seconds().items():
            threads[name] = max(threads.get(name, 0), (seconds - threads_before.get((thread, name), 0)) * scale)
        cpu = (cluster.cpu_seconds() - before) * scale
        return sample | {"cpu": cpu, "threads": threads}

    def target(self, server, topics=1, has_keys=False, stream=None, via_follower=False):
        cluster = self.cluster(server)
        prefix, names = cluster.add_streams(min(topics, self.scaled(topics)), has_keys, stream)
        port = cluster.follower_port(names[0]) if via_follower else cluster.leader_port(names[0])
        return Target(cluster, prefix, names, port)

    def publish(self, target, seconds, window=5_000, **load):
        """Runs the generator. generator/main.c explains the options in `load`."""
        if window > 1 and self.scale < 1 and "messages" not in load:
            window = self.scaled(window)
        load |= {"port": target.port, "subject": target.prefix, "topics": len(target.names), "stream": target.names[0]}
        load |= {"seconds": seconds, "window": window}
        if target.cluster.is_secure:
            load |= {"tls": 1, "user": "shop", "password": PASSWORD}
        words = [f"{name}={value}" for name, value in load.items()]
        return json.loads(run(self.generator, *words, timeout=seconds + 2 * PATIENCE + load.get("backlog", 0) / 2_000))

    def store(self, server, seconds=1, topics=1, stream=None, via_follower=False, **load):
        """Publishes to new streams. Deleting them keeps unsynced data from slowing the next server's disk."""
        target = self.target(server, topics, "keys" in load, stream, via_follower)
        if "workers" in load:
            target.cluster.add_consumers(target.names[0], ["worker"], deliver_policy="new", max_ack_pending=-1)
        sample = self.measure(server, partial(self.publish, target, seconds * self.scale, **load))
        target.cluster.delete_streams(target.names)
        return sample

    def wiber_bench(self, command, messages, port):
        line = f"bench {command} --messages {self.scaled(messages)} --server nats://127.0.0.1:{port} --output json"
        result = json.loads(run(BINARY, *line.split()))["results"][-1]
        latencies = {name: value * 1_000 for name, value in result.get("latency_ms", {}).items()}
        return {"messages": result["messages"], "rate": result["per_second"]} | latencies


def stored(bench, **load):
    for server in bench.turns():
        yield server, bench.store(server, **load)


def fast_ingest(bench, flow):
    """nats-server is fastest with asynchronous persistence, a setting that it refuses for replicated streams."""
    stream = {"allow_batched": True} | ({"persist_mode": "async"} if bench.nodes == 1 else {})
    return stored(bench, stream=stream, flow=flow)


def sync_latency(bench, seconds):
    """Overwrites consecutive blocks of a file, as the write-ahead log does, and times each write with its sync."""
    count, times = bench.scaled(2_000), []
    bench.settle()
    with tempfile.TemporaryFile(dir=bench.directory, buffering=0) as file:
        for _ in range(count):
            file.write(bytes(4_096))
        os.fsync(file)
        deadline = time.monotonic() + seconds * bench.scale
        while not times or time.monotonic() < deadline:
            block, start = os.urandom(4_096), time.perf_counter()
            os.pwrite(file.fileno(), block, len(times) % count * 4_096)
            os.fdatasync(file)
            times.append(time.perf_counter() - start)
    return {"p50": statistics.median(times) * 1e6, "p99": sorted(times)[len(times) * 99 // 100] * 1e6}


def one_at_a_time(bench):
    """Publishes for as long as `./dev bench`. In a shorter run, background work would weigh on the few messages."""
    for server in bench.turns(("nats-sync", "wiber", "disk")):
        yield server, sync_latency(bench, 0.1) if server == "disk" else bench.store(server, seconds=3, window=1)


def to_worker(bench, **load):
    for server in bench.turns((*SERVERS, "disk")):
        if server == "disk":
            yield server, sync_latency(bench, 1)
        else:
            yield server, bench.store(server, **load) | {"offered": load["rate"]}


def long_run(bench, server, stream, **load):
    """Publishes to a new cluster that runs alone. Returns the target, the sample and the first retained sequence."""
    bench.stop()
    target = bench.target(server, has_keys=True, stream=stream)
    sample = bench.measure(server, partial(bench.publish, target, **load))
    first = target.cluster.stream_info(target.names[0])["state"]["first_seq"]
    return target, sample | {"peak": target.cluster.peak_mebibytes()}, first


def sustained(bench, seconds, max_bytes, **load):
    """Runs only once. A change of leader does not end the run: it shows as failed publishes."""
    stream = {"max_bytes": bench.scaled(max_bytes)}
    for server in SERVERS:
        _, sample, first = long_run(bench, server, stream, seconds=seconds * bench.scale, lenient=1, **load)
        if sample["duplicates"]:
            raise Failure(f"{server} took {sample['duplicates']} new messages for duplicates")
        yield server, sample | {"deleted": first - 1}
    bench.stop()


def many_ids(bench, messages, max_bytes, **load):
    """Fills the duplicate window, and then resends the earliest messages, which retention has deleted."""
    count, span, resent = bench.scaled(messages), bench.scaled(1_000_000), bench.scaled(10_000)
    stream = {"max_bytes": bench.scaled(max_bytes), "duplicate_window": 24 * 3_600 * 10**9}
    target, sample, first = long_run(bench, "wiber", stream, seconds=1_800, messages=count, span=span, **load)
    if sample["messages"] < count:
        raise Failure(f"only {sample['messages']} of {count} messages were stored in half an hour")
    # The stream's first message is not the generator's.
    if first <= resent + 1:
        raise Failure(f"retention has not deleted the earliest messages: the first sequence is {first}")
    duplicates = bench.publish(target, seconds=PATIENCE, messages=resent, lenient=1, **load)["duplicates"]
    if duplicates < resent:
        raise Failure(f"only {duplicates} of {resent} resent messages were reported as duplicates")
    yield "wiber", sample | {"duplicates": duplicates}
    bench.stop()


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
        target = bench.target(server)
        [name] = target.names
        bench.publish(target, seconds=60, messages=bench.scaled(messages))
        streams[server], loads[server] = name, partial(bench.wiber_bench, f"{command} {name}", messages, target.port)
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
        with start_servers(server, bench.nodes, bench.directory) as cluster, contextlib.ExitStack() as held:
            before = cluster.resident_bytes()
            add(cluster, count, held)
            time.sleep(seconds * bench.scale)
            share = cluster.cpu_share(seconds * bench.scale)
            growth = max(new - old for new, old in zip(cluster.resident_bytes(), before))
        yield server, {"idle": share * 100, "memory": growth / count / 1_024}


def add_topics(cluster, count, _):
    cluster.add_streams(count)


def add_consumers(cluster, count, _):
    cluster.add_consumers("ready", [f"c{index}" for index in range(count)])


def add_connections(cluster, count, held):
    for _ in range(count):
        held.enter_context(Requester(cluster.port))
