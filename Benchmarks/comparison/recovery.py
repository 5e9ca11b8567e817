"""Kill one of three nodes, and measure the recovery at two sizes, with nats-server at the smaller one.

The parts have 10,000 topics, 10,000 MQTT sessions, and 2,000 topics on nodes that get a tenth of a core each.
The table is printed in Markdown.
"""

import argparse
import contextlib
import os
import signal
import socket
import sys
import threading
import time
from pathlib import Path

from comparison.report import number, table
from comparison.servers import Failure, Requester, retry, run_main, start_servers
from wibertests.mqtt.peers import packet, string
from wibertests.rig.paths import ROOT

PATIENCE = 120
SIZES = {"topics": 10_000, "sessions": 10_000, "slow": 2_000}
COLUMNS = {
    "nats": ("nats-server, a tenth", "nats", 0.1),
    "small": ("Wiber, a tenth", "wiber", 0.1),
    "full": ("Wiber", "wiber", 1),
}


def add_topics(testbed, count):
    names = [f"t{index}" for index in range(count)]
    for start in range(0, count, 200):
        requests = [
            (f"$JS.API.STREAM.CREATE.{name}", {"name": name, "num_replicas": 3}) for name in names[start : start + 200]
        ]
        testbed.insist(requests)
    return names


def leaders(port, names):
    """Returns the leader that each topic has according to the list of streams, without those that have none."""
    found, offset = {}, 0
    with Requester(port) as client:
        while offset <= len(names):
            client.publish("$JS.API.STREAM.LIST", {"offset": offset}, client.inbox)
            page = client.reply()
            for stream in page["streams"] or []:
                found[stream["config"]["name"]] = stream.get("cluster", {}).get("leader")
            offset += page["limit"]
    return {name: found[name] for name in names if found.get(name)}


def await_leaders(node, names, lost=None):
    """Waits until all of these topics have a leader other than the node `lost`, and returns the leaders."""

    def complete():
        found = leaders(node.port, names)
        if len(found) < len(names) or lost in found.values():
            raise Failure("some topics have no leader")
        return found

    return retry(complete, PATIENCE)


def await_count(count, total):
    """Waits until `count()` has reached `total`."""
    deadline = time.monotonic() + PATIENCE
    while count() < total:
        if time.monotonic() > deadline:
            raise Failure(f"the elections have not ended after {PATIENCE} s")
        time.sleep(0.05)


class Elections:
    """Follows the log that Wiber's nodes share, because a list of thousands of topics would slow them down."""

    def __init__(self, node):
        self.log = node.log.open(errors="replace")
        self.log.seek(0, os.SEEK_END)
        self.rest = ""
        self.terms = {}
        self.won = set()

    def count(self):
        """The number of topics that have got a new leader."""
        *lines, self.rest = (self.rest + self.log.read()).split("\n")
        for line in lines:
            facts = dict(fact.split("=", 1) for fact in line.split() if "=" in fact) if "role changed" in line else {}
            if facts.get("role") in ("candidate", "leader") and facts["topic"][0] == "t":
                self.terms.setdefault(facts["topic"], set()).add(facts["term"])
                if facts["role"] == "leader":
                    self.won.add(facts["topic"])
        return len(self.won)


def publish(port, topic):
    def attempt():
        with Requester(port, timeout=1) as client:
            client.publish(topic, "x", client.inbox)
            client.reply()

    retry(attempt, PATIENCE)


@contextlib.contextmanager
def limited(nodes, cores):
    """Stops each node for the rest of a tenth of a second once it has used its share, like a cgroup."""
    is_done = threading.Event()

    def limit():
        while not is_done.is_set():
            end, before = time.monotonic() + 0.1, {}
            for node in filter(lambda node: node.is_running(), nodes):
                # This is the number of a process's CPU clock on Linux.
                clock = (~node.process.pid << 3) | 2
                with contextlib.suppress(OSError):
                    before[node] = (clock, time.clock_gettime(clock))
                    node.process.send_signal(signal.SIGCONT)
            while time.monotonic() < end:
                time.sleep(0.002)
                for node, (clock, start) in before.items():
                    with contextlib.suppress(OSError):
                        if time.clock_gettime(clock) - start > cores / 10:
                            node.process.send_signal(signal.SIGSTOP)

    limiter = threading.Thread(target=limit)
    limiter.start()
    try:
        yield
    finally:
        is_done.set()
        limiter.join()


def topics(testbed, server, count, cores=None):
    """Yields the titles and the figures of a failover with idle topics, one of which has a publisher."""
    names = add_topics(testbed, count)
    victim, *survivors = testbed.nodes
    before = await_leaders(survivors[0], names)
    lost = [name for name in names if before[name] == victim.name]
    time.sleep(3)
    elections = Elections(victim) if server == "wiber" else None
    with limited(testbed.nodes, cores) if cores else contextlib.nullcontext():
        time.sleep(1)
        victim.kill()
        start = time.monotonic()
        publish(survivors[0].port, lost[len(lost) // 2])
        yield "a topic with a publisher works again", number(time.monotonic() - start, " s")
        if elections:
            await_count(elections.count, len(lost))
        else:
            await_leaders(survivors[0], names, victim.name)
        yield "all topics have leaders", number(time.monotonic() - start, " s")
        if elections:
            time.sleep(3)
            elections.count()
            counts = list(map(len, elections.terms.values()))
            yield "elections for each lost topic, mean and most", f"{sum(counts) / len(lost):.2f}, {max(counts)}"


def connect(port, name, filters=()):
    """Returns a persistent session's socket, whose CONNACK and SUBACK have yet to be read."""
    device = socket.create_connection(("127.0.0.1", port), PATIENCE)
    device.sendall(packet(0x10, string("MQTT") + bytes([4, 0, 0, 0]) + string(name)))
    for pattern in filters:
        device.sendall(packet(0x82, b"\0\1" + string(pattern) + b"\1"))
    return device


def expect_bytes(device, count):
    if len(device.recv(count, socket.MSG_WAITALL)) < count:
        raise Failure("the server has closed a device's connection")


def sessions(testbed, server, count):
    """Yields the longest wait of a connected device, while the leader of the sessions' messages dies."""

    def add(names):
        devices = [connect(testbed.mqtt_ports[index % 3], f"d{index}", [f"commands/d{index}/#"]) for index in names]
        for device in devices:
            with device:
                device.settimeout(None)
                expect_bytes(device, 9)

    # nats-server refuses sessions while it creates its streams, and times out with large batches.
    retry(lambda: add([0]))
    size = 500 if server == "wiber" else 20
    for start in range(1, count, size):
        retry(lambda start=start: add(range(start, min(count, start + size))))
    time.sleep(3)
    port = testbed.leader_port("$MQTT_msgs")
    victim, *survivors = sorted(testbed.nodes, key=lambda node: node.port != port)

    def steady_device():
        device = connect(survivors[0].mqtt, "steady", ["steady"])
        device.settimeout(None)
        expect_bytes(device, 9)
        device.settimeout(10)
        return device

    device = retry(steady_device)
    victim.kill()
    start = time.monotonic()

    def round_trip():
        """Waits for the acknowledgement of a message, and for its delivery. A dropped device connects again."""
        nonlocal device
        device = device or steady_device()
        try:
            device.sendall(packet(0x32, string("steady") + b"\0\1x"))
            received = b""
            while len(received) < 4 + 13:
                piece = device.recv(100)
                if not piece:
                    raise Failure("the server has closed the device's connection")
                received += piece
        except (Failure, OSError):
            device = None
            raise

    retry(round_trip, PATIENCE)
    yield "a connected device gets its own message", number(time.monotonic() - start, " s")


def measure(part, column, options):
    """Returns the figures of a column by the titles of their rows."""
    _, server, share = COLUMNS[column]
    size = round(SIZES[part] * options.scale)
    count = max(10, round(size * share))
    name = {"topics": "topics", "sessions": "MQTT sessions", "slow": "topics on 0.1 cores"}[part]
    figures = {}
    with start_servers(server, 3, options.directory, has_mqtt=part == "sessions") as testbed:
        if part == "sessions":
            rows = sessions(testbed, server, count)
        else:
            rows = topics(testbed, server, count, 0.1 if part == "slow" else None)
        for title, figure in rows:
            print(f"{column}, {count:,} {name}: {title}: {figure}", file=sys.stderr, flush=True)
            figures[f"{size:,} {name}: {title}"] = figure
    return figures


def main():
    parser = argparse.ArgumentParser(prog="./dev bench recovery", description=__doc__)
    add = parser.add_argument
    add("--part", choices=SIZES, action="append", help="measure only these rows; can be repeated")
    add("--column", choices=COLUMNS, action="append", help="measure only this column; can be repeated")
    add("--scale", type=float, default=1, help="multiply the sizes by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    columns = {column: {} for column in options.column or COLUMNS}
    for part in options.part or SIZES:
        for column, figures in columns.items():
            try:
                figures |= measure(part, column, options)
            except (Failure, OSError) as error:
                if column != "nats":
                    raise
                print(f"nats-server failed in the part '{part}': {error}", file=sys.stderr)
    titles = dict.fromkeys(title for figures in reversed(columns.values()) for title in figures)
    rows = [[title, *(figures.get(title, "") for figures in columns.values())] for title in titles]
    print(table(["One of three nodes is killed", *(COLUMNS[column][0] for column in columns)], rows))


if __name__ == "__main__":
    run_main(main)
