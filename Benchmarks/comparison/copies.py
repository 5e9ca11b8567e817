"""Compare the copies of Wiber and of nats-server across a leaf node connection.

An edge has a backlog of messages of 128 bytes, and a hub copies it. Wiber syncs the copy, and nats-server does not.
The bytes on the link are those of one source in both directions, without the headers of TCP and IP.
"""

import argparse
import contextlib
import json
import queue
import socket
import statistics
import sys
import threading
import time
from pathlib import Path

from comparison.servers import Failure, Requester, Testbed, new_folder, retry
from wibertests.rig.nodes import NATSServer
from wibertests.rig.paths import BINARY, NATS_SERVER, ROOT
from wibertests.rig.ports import free_port

# The setting of the copy, and the retention policy of its origin.
KINDS = (("mirror", "limits"), ("sources", "limits"), ("sources", "workqueue"))


class Link:
    """A TCP relay that delays both directions, and counts their bytes."""

    def __init__(self, target, delay):
        self.target, self.delay, self.bytes = target, delay, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.start(self.accept)

    @staticmethod
    def start(function, *arguments):
        def run():
            with contextlib.suppress(OSError):
                function(*arguments)

        threading.Thread(target=run, daemon=True).start()

    def accept(self):
        while True:
            near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.target))
            for source, sink in (near, far), (far, near):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                line = queue.SimpleQueue()
                self.start(self.take, source, line)
                self.start(self.give, sink, line)

    def take(self, source, line):
        while data := source.recv(1 << 20):
            self.bytes += len(data)
            line.put((time.monotonic() + self.delay, data))

    @staticmethod
    def give(sink, line):
        while True:
            due, data = line.get()
            time.sleep(max(0, due - time.monotonic()))
            sink.sendall(data)


class Site(Testbed):
    """One server with a domain, which reads a nats-server configuration file."""

    def __init__(self, server, domain, leaves, directory):
        settings = {"server_name": domain, "listen": "127.0.0.1:<port>", "leafnodes": leaves}
        text = json.dumps(settings | {"jetstream": {"store_dir": "data", "domain": domain}}, indent=1)
        binary = BINARY if server == "wiber" else NATS_SERVER
        super().__init__([NATSServer(domain, text, binary, is_complete=True, **new_folder(server, directory))])

    def create(self, name, **settings):
        self.ask([(f"$JS.API.STREAM.CREATE.{name}", {"name": name} | settings)])

    def wait_for(self, name, count):
        def check():
            if self.stream_info(name)["state"]["messages"] != count:
                raise Failure(f"{name} does not reach {count} messages")

        retry(check)

    def fill(self, name, count):
        with Requester(self.port) as connection:
            for _ in range(count // 1_000):
                connection.send(f"PUB {name} 128\r\n{'x' * 128}\r\n" * 999)
                connection.publish(name, "x" * 128, connection.inbox)
                connection.reply()


@contextlib.contextmanager
def sites(server, delay, options):
    """Yields a hub, its edge and the link between them, which has no relay if `delay` is None."""
    port = free_port()
    link = None if delay is None else Link(port, delay)
    address = f"127.0.0.1:{link.port if link else port}"
    with Site(server, "hub", {"listen": f"127.0.0.1:{port}", "advertise": address}, options.directory) as hub:
        with Site(server, "edge", {"remotes": [{"url": f"nats-leaf://{address}"}]}, options.directory) as edge:
            retry(lambda: hub.ask([("$JS.edge.API.INFO", None)]))
            yield hub, edge, link


def copy(hub, name, kind):
    origin = {"name": name, "external": {"api": "$JS.edge.API"}}
    hub.create(f"copy-{name}", **{kind: origin if kind == "mirror" else [origin]})
    return f"copy-{name}"


def measure_rates(server, delay, options):
    rates = {kind: [] for kind in KINDS}
    with sites(server, delay, options) as (hub, edge, _):
        for number, (kind, retention) in enumerate(KINDS * options.rounds):
            name = f"s{number}"
            edge.create(name, retention=retention)
            edge.fill(name, options.messages)
            start = time.monotonic()
            hub.wait_for(copy(hub, name, kind), options.messages)
            rates[kind, retention].append(options.messages / (time.monotonic() - start))
            hub.delete_streams([f"copy-{name}"])
            edge.delete_streams([name])
    return [statistics.median(each) for each in rates.values()]


def measure_bytes(server, retention, options):
    """Returns the bytes per second of an idle source, and of one that gets a message each second."""
    with sites(server, 0, options) as (hub, edge, link):
        edge.create("readings", retention=retention)
        edge.fill("readings", 1_000)
        hub.wait_for(copy(hub, "readings", "sources"), 1_000)
        time.sleep(3)
        figures = []
        for requests in [], [("readings", {"celsius": 4.5})]:
            before, start = link.bytes, time.monotonic()
            for second in range(1, options.seconds + 1):
                edge.ask(requests)
                time.sleep(max(0, start + second - time.monotonic()))
            figures.append((link.bytes - before) / options.seconds)
        return figures


def print_rows(labels, ours, theirs):
    for label, wiber, nats in zip(labels, ours, theirs):
        print(f"| {label} | {wiber:,.0f} | {nats:,.0f} | {wiber / nats:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(prog="./dev bench copies", description=__doc__)
    add = parser.add_argument
    add("--part", choices=("rate", "bytes"), help="run only this part")
    add("--messages", type=int, default=300_000, help="copy this many messages in each round (default: 300000)")
    add("--rounds", type=int, default=3, help="report the median of this many rounds (default: 3)")
    add("--seconds", type=int, default=60, help="count the bytes for this long (default: 60)")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    options = parser.parse_args()
    options.directory = options.directory.resolve()
    options.directory.mkdir(parents=True, exist_ok=True)
    print("| Figure | Wiber | nats-server | Ratio |", "|---|--:|--:|--:|", sep="\n", flush=True)
    for delay, place in [(None, "one machine"), (0.025, "round trip of 50 ms")] * (options.part != "bytes"):
        labels = [f"Messages/s, {kind} of {retention}, {place}" for kind, retention in KINDS]
        print_rows(labels, *(measure_rates(server, delay, options) for server in ("wiber", "nats")))
    for retention in ["limits", "workqueue"] * (options.part != "rate"):
        labels = [f"Bytes/s, {retention}, {load}" for load in ("idle", "one message a second")]
        print_rows(labels, *(measure_bytes(server, retention, options) for server in ("wiber", "nats")))


if __name__ == "__main__":
    try:
        main()
    except Failure as error:
        sys.exit(f"The benchmark has failed: {error}")
