"""Measure an event store at two sizes a factor of ten apart, and nats-server at the smaller one.

Each entity has a subject of 45 bytes, and five events of 128 bytes. The full size has 20 million entities, and needs
25 GB of disk space. The table is printed in Markdown.
"""

import argparse
import json
import random
import shutil
import sys
import time
from pathlib import Path

from comparison.report import number, table
from comparison.servers import Failure, Requester, retry, run, start_servers
from comparison.workloads import build_generator
from wibertests.rig.paths import ROOT

ENTITIES = 20_000_000
EVENTS = 5
BYTES_PER_EVENT = 250
MIB = 1 << 20
# The server, the number of nodes, and the share of the full size.
PARTS = {
    "nats": ("nats", 1, 0.1),
    "small": ("wiber", 1, 0.1),
    "full": ("wiber", 1, 1),
    "cluster": ("wiber", 3, 0.1),
}


def subject(entity):
    """Returns the subject that generator/events.c gives to an entity."""
    return f"es.order.{entity * 0x9E3779B97F4A7C15 % 2**64:016x}-{entity:019}"


class EventStore:
    """One stream on a testbed. Each measurement yields pairs of a row's title and its figure."""

    def __init__(self, testbed, entities, options):
        self.testbed = testbed
        self.entities = entities
        self.generator = build_generator(options.directory)
        self.samples = max(10, round(300 * options.scale))
        self.is_bucket = options.bucket
        settings = {"name": "ES", "subjects": ["es.>"], "num_replicas": len(testbed.nodes)}
        testbed.ask([("$JS.API.STREAM.CREATE.ES", settings | {"max_msgs_per_subject": 1 if options.bucket else -1})])
        retry(lambda: self.append(messages=1, expects=1))

    def append(self, **load):
        """Runs the generator, and returns its rate."""
        usual = {"subject": "es.order", "entities": self.entities, "window": min(1_000, self.entities), "seconds": 1e6}
        load = usual | load | {"port": self.testbed.leader_port("ES")}
        output = run(self.generator, *(f"{name}={value}" for name, value in load.items()), timeout=None)
        return number(json.loads(output)["rate"], "/s")

    def bytes_read(self):
        """The bytes that the running nodes have read, from the disk, the kernel's cache and their sockets."""
        pids = [node.process.pid for node in self.testbed.nodes if node.is_running()]
        return sum(int(Path(f"/proc/{pid}/io").read_text().split()[1]) for pid in pids)

    def settle(self):
        """Waits up to a minute for merges and other background work."""
        deadline = time.monotonic() + 60
        while self.testbed.cpu_share(0.5) > 0.1 and time.monotonic() < deadline:
            pass

    def publishes(self):
        total = EVENTS * self.entities
        yield "Filling, without conditions", self.append(first=1, messages=total - 1, window=5_000)
        self.settle()
        timed = {"expects": 1, "seconds": 10, "messages": self.entities // 4}
        yield "Conditional publishes to random old subjects", self.append(first=total, shuffle=1, **timed)
        yield "Conditional publishes to new subjects", self.append(first=total, entities=2 * total, **timed)

    def get(self, client, entity):
        client.publish("$JS.API.STREAM.MSG.GET.ES", {"last_by_subj": subject(entity)}, client.inbox)
        message = client.reply()["message"]
        if message["subject"] != subject(entity):
            raise Failure(f"a get of {subject(entity)} returned {message['subject']}")
        return message["seq"]

    def history(self, client, entity):
        config = {"name": "history", "filter_subject": subject(entity), "ack_policy": "none", "mem_storage": True}
        client.publish("$JS.API.CONSUMER.CREATE.ES.history", {"stream_name": "ES", "config": config}, client.inbox)
        count = client.reply()["num_pending"]
        if count not in ([1] if self.is_bucket else [EVENTS, EVENTS + 1]):
            raise Failure(f"{subject(entity)} has {count} events")
        client.publish("$JS.API.CONSUMER.MSG.NEXT.ES.history", {"batch": count}, client.inbox)
        if any(client.next().subject != subject(entity) for _ in range(count)):
            raise Failure(f"the history of {subject(entity)} has another message")
        client.publish("$JS.API.CONSUMER.DELETE.ES.history", "", client.inbox)
        client.reply()

    def reads(self):
        self.settle()
        with Requester(self.testbed.leader_port("ES")) as client:
            for title, read in [("A get", self.get), ("A history", self.history)]:
                before = self.bytes_read()
                times = []
                for entity in random.sample(range(self.entities), self.samples):
                    start = time.monotonic()
                    read(client, entity)
                    times.append(time.monotonic() - start)
                yield f"{title}, bytes read", number((self.bytes_read() - before) / len(times) / MIB, " MiB")
                yield f"{title}, p99", number(1_000 * sorted(times)[len(times) * 99 // 100], " ms")
        yield "Peak memory of a node", number(self.testbed.peak_mebibytes(), " MiB")

    def recovery(self):
        """Kills the leader. A lone node is started again, and a cluster elects another leader."""
        port = self.testbed.leader_port("ES")
        with Requester(port) as client:
            headers = {"Nats-Expected-Last-Subject-Sequence": self.get(client, 1), "Nats-Msg-Id": "recovery"}
        leader, *others = sorted(self.testbed.nodes, key=lambda node: node.port != port)
        leader.kill()
        start = time.monotonic()
        before = self.bytes_read()
        survivor = others[0] if others else leader.start()

        def publish():
            with Requester(survivor.port, timeout=1) as client:
                client.publish(subject(1), "event", client.inbox, headers)
                client.reply()

        retry(publish, patience=600)  # nats-server may read the whole stream.
        title = "First conditional publish after " + ("a failover" if others else "`kill -9`")
        yield title, number(time.monotonic() - start, " s")
        yield "Bytes read until then", number((self.bytes_read() - before) / MIB, " MiB")


def measure(part, options):
    """Returns the heading of a column, and its figures by the titles of their rows."""
    server, nodes, share = PARTS[part]
    entities = max(100, round(ENTITIES * share * options.scale))
    needed = nodes * entities * EVENTS * BYTES_PER_EVENT
    if shutil.disk_usage(options.directory).free < needed:
        sys.exit(f"The part '{part}' needs {needed / 1e9:.0f} GB in {options.directory}. Use --directory or --scale.")
    heading = f"{'Wiber' if server == 'wiber' else 'nats-server'}, {entities:,} subjects"
    figures = {}
    with start_servers(server, nodes, options.directory) as testbed:
        store = EventStore(testbed, entities, options)
        for measurement in (store.publishes, store.reads, store.recovery):
            for title, figure in measurement():
                print(f"{part}: {title}: {figure}", file=sys.stderr, flush=True)
                figures[title] = figure
    return heading + (f", {nodes} nodes" if nodes > 1 else ""), figures


def main():
    parser = argparse.ArgumentParser(prog="./dev bench growth", description=__doc__)
    add = parser.add_argument
    add("--part", choices=PARTS, action="append", help="measure only this column; can be repeated")
    add("--bucket", action="store_true", help="keep only the last message of each subject, as a key-value bucket does")
    add("--scale", type=float, default=1, help="multiply the sizes by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    columns = dict(measure(part, options) for part in options.part or PARTS)
    titles = dict.fromkeys(title for figures in columns.values() for title in figures)
    rows = [[title, *(figures.get(title, "") for figures in columns.values())] for title in titles]
    print(table(["", *columns], rows))


if __name__ == "__main__":
    main()
