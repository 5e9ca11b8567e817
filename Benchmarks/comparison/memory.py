"""Checks that a node with 512 MiB stays below it, while a mixed load presses on all budgets at once.

The exit status is 1 if the peak is too high, if a load makes no progress, or if a bystander fails.
"""

import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import re
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

from wibertests.rig.nodes import Cluster

TOPICS = {
    "keys": {"max_msgs_per_subject": 1},
    "ids": {"duplicate_window": 3_600 * 10**9},
    "ttls": {"allow_msg_ttl": True},
    "large": {"max_bytes": 256 << 20},
    "quiet": {"max_msgs_per_subject": 1, "allow_msg_ttl": True},
}


class Client:
    """A NATS connection that sends a batch of requests at a time."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.lines = self.socket.makefile("rb", 1 << 18)
        self.inbox = f"_INBOX.{os.urandom(4).hex()}"
        self.send(f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {self.inbox} 1\r\n')

    def send(self, text):
        self.socket.sendall(text.encode())

    def frame(self, subject, body="", header=None):
        if not header:
            return f"PUB {subject} {self.inbox} {len(body)}\r\n{body}\r\n"
        block = f"NATS/1.0\r\n{header}\r\n\r\n"
        return f"HPUB {subject} {self.inbox} {len(block)} {len(block) + len(body)}\r\n{block}{body}\r\n"

    def receive(self):
        while line := self.lines.readline():
            if line.startswith((b"MSG", b"HMSG")):
                return self.lines.read(int(line.split()[-1]) + 2)
            if line.startswith(b"PING"):
                self.send("PONG\r\n")
        raise ConnectionError("The node closed the connection.")

    def ask(self, frames):
        """Returns the number of requests that succeeded."""
        self.send("".join(frames))
        return sum(b'"error"' not in self.receive() for _ in frames)

    def api(self, path, **fields):
        return self.ask([self.frame(f"$JS.API.{path}", json.dumps(fields))])

    def pull(self, topic, name, count, **config):
        """Creates a consumer if it is missing, and fetches messages without acknowledging them."""
        if not self.api(f"CONSUMER.CREATE.{topic}.{name}", stream_name=topic, config={"durable_name": name, **config}):
            return 0
        request = json.dumps({"batch": count, "expires": 10**9})
        self.send(self.frame(f"$JS.API.CONSUMER.MSG.NEXT.{topic}.{name}", request))
        return next((done for done in range(count) if self.receive().startswith(b"NATS/1.0 4")), count)


def new_keys(client, step):
    return client.ask([client.frame(f"keys.{n % 50}.customer-{step:012}-{n:012}", "v" * 64) for n in range(5_000)])


def gets(client, _):
    time.sleep(0.1)
    return sum(client.api(f"STREAM.MSG.GET.{topic}", seq=random.randrange(1, 100_000)) for topic in ("keys", "ids"))


def message_ids(client, step):
    return client.ask([client.frame("ids.a", "v", f"Nats-Msg-Id: {step}-{n}") for n in range(5_000)])


def ttls(client, _):
    return client.ask([client.frame("ttls.a", "v", "Nats-TTL: 1h")] * 5_000)


def large_messages(client, _):
    time.sleep(0.3)
    return client.ask([client.frame("large.a", "v" * 500_000)] * 16)


def replays(client, step):
    time.sleep(0.3)
    return client.pull("large", f"c{step % 20}", 16, ack_policy="none")


def unacknowledged(client, step):
    config = {"ack_policy": "explicit", "max_ack_pending": -1, "ack_wait": 3_600 * 10**9}
    return client.pull("ttls", f"c{step % 10}", 10_000, **config)


def backlogs(client, step):
    time.sleep(0.3)
    return client.pull("keys", f"c{step % 50}", 10, ack_policy="none", filter_subject=f"keys.{step % 50}.*")


STALLED = collections.deque(maxlen=40)


def stalled_subscribers(client, _):
    time.sleep(1)
    for _ in range(4):
        STALLED.append(Client(client.socket.getpeername()[1]))
        STALLED[-1].send("SUB flood 2\r\n")
    client.send(f"PUB flood 4000\r\n{'v' * 4_000}\r\n" * 1_000)
    return 1_000


LOADS = [new_keys, gets, message_ids, ttls, large_messages, replays, unacknowledged, backlogs, stalled_subscribers]


def repeat(load, port, end, counts):
    """Repeats a load until the end, and reconnects whenever the node disconnects it."""
    steps = itertools.count()
    while time.monotonic() < end:
        with contextlib.suppress(OSError):
            client = Client(port)
            while time.monotonic() < end:
                counts[load.__name__] += load(client, next(steps))
        time.sleep(0.1)


def resident(node, field):
    return int(re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) >> 10


def measure(node, options):
    quiet = Client(node.port)
    for name, settings in TOPICS.items():
        if not quiet.api(f"STREAM.CREATE.{name}", name=name, subjects=[f"{name}.>"], **settings):
            sys.exit(f"Cannot create the topic {name}.")
    print(f"idle RSS: {resident(node, 'VmRSS')} MiB")
    end = time.monotonic() + options.seconds
    counts = {load.__name__: 0 for load in LOADS}
    for load in LOADS:
        threading.Thread(target=repeat, args=(load, node.port, end, counts), daemon=True).start()
    peaks, failures = {}, 0
    while (now := time.monotonic()) < end:
        failures += 1 - quiet.ask([quiet.frame(f"quiet.{now}", "v", f"Nats-TTL: 1m\r\nNats-Msg-Id: {now}")])
        for budget in node.get("/api/usage")["budgets"]:
            if (name := budget["name"]).endswith("_memory"):
                peaks[name] = max(peaks.get(name, (0, 0)), (budget["used"] >> 20, budget["limit"] >> 20))
        time.sleep(0.5)
    for name, count in counts.items():
        print(f"{name}: {count:,}")
    for name, (used, limit) in peaks.items():
        print(f"{name}: at most {used} of {limit} MiB")
    peak = resident(node, "VmHWM")
    print(f"bystander's failures: {failures}")
    print(f"peak RSS: {peak} of {options.memory} MiB, with {resident(node, 'RssFile')} MiB of mapped files")
    return peak < options.memory and not failures and all(counts.values())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=60, help="The duration of the load.")
    parser.add_argument("--memory", type=int, default=512, help="The node's memory in MiB.")
    parser.add_argument("--setting", action="append", help="A line of YAML to use in place of `memory`.")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="wiber-memory-") as folder:
        cluster = Cluster("\n".join(options.setting or [f"memory: {options.memory}MiB"]), folder=folder)
        cluster.start()
        try:
            return 0 if measure(cluster.first, options) else 1
        finally:
            cluster.first.process.kill()
            cluster.first.process.wait()


if __name__ == "__main__":
    sys.exit(main())
