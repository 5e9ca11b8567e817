"""Searches for the input with which one account makes another wait longest.

A trial starts a node, and sends it a few steps of inputs.py as one account. Its measure is the
longest real time for which another account waits for a message of its own. The search changes the
steps and the sizes of the worst trials, separately for each protocol.
"""

import argparse
import contextlib
import copy
import json
import os
import pathlib
import random
import socket
import sys
import tempfile
import threading
import time

from wibertests.rig.connection import Connection, Message
from wibertests.rig.nodes import NATSServer
from wibertests.rig.paths import BINARY
from wibertests.stalls import inputs

SETTINGS = """
http: 127.0.0.1:<http_port>, jetstream { store_dir: store }, authorization { timeout: 60 }
leafnodes { listen: 127.0.0.1:<leafnode_port> }, mqtt { listen: 127.0.0.1:<mqtt_port> }
websocket { listen: 127.0.0.1:<websocket_port>, no_tls: true, compression: true, token_cookie: token }
accounts {
    tenant { jetstream: enabled, users: [{ user: tenant, password: pw }] }
    other { users: [{ user: other, password: pw }] }
}
"""
# The time after which a step that has not ended is left to itself, in seconds.
PATIENCE = 1.5
LOGIN = b'CONNECT {"verbose":false,"headers":true,"name":"n","user":"tenant","pass":"pw"}\r\n'


def seconds_of_cpu(node):
    fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Tenant:
    """The connections of the account that sends the input. It reads and ignores all output."""

    def __init__(self, node, protocol, stack):
        self.node, self.protocol, self.stack = node, protocol, stack
        options = {"name": "n", "user": "tenant", "pass": "pw", "no_responders": False}
        self.client = stack.enter_context(Connection(node.port, **options).ready())
        self.client.patience = PATIENCE
        self.client.send("SUB _INBOX.r r\r\n")
        self.connection = self.dial(getattr(node, protocol, node.port))
        threading.Thread(target=self.discard, daemon=True).start()
        if protocol == "websocket":
            self.send(self.connection, inputs.REQUEST + b"\r\n")
        if protocol == "mqtt":
            fields = b"".join(map(inputs.text, (b"device", b"tenant", b"pw")))
            self.perform(inputs.packet(0x10, inputs.text(b"MQTT") + b"\5\xc2\0\0\5\x11\0\0\1\0" + fields))
        else:
            self.perform(LOGIN + (b"LS+ _INBOX.*\r\n" if protocol == "leaf" else b"SUB _INBOX.d d\r\n"))

    def dial(self, port):
        return self.stack.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE))

    def discard(self):
        while self.connection.fileno() >= 0:
            with contextlib.suppress(OSError):
                if not self.connection.recv(1 << 20):
                    return

    def send(self, connection, data):
        with contextlib.suppress(OSError):
            connection.sendall(data)

    def request(self, data):
        """Sends NATS operations on a second connection, and returns the payload of the first reply."""
        is_request = b"_INBOX.r" in data[:200]
        with contextlib.suppress(OSError, ValueError):
            self.client.send(data + (b"" if is_request else b"PING\r\n"))
            while (event := self.client.next()) not in ("PONG", "closed"):
                if isinstance(event, Message) and not event.headers:
                    return event.payload

    def perform(self, action):
        if callable(action):
            return action(self)
        self.send(self.connection, inputs.compressed_frame(action) if self.protocol == "websocket" else action)


class Watcher(threading.Thread):
    """Sends messages to itself in another account. Time in which the node does not run is left out."""

    def __init__(self, node, stack):
        super().__init__(daemon=True)
        self.node, self.longest, self.is_over = node, 0, False
        self.client = stack.enter_context(Connection(node.port, patience=30, user="other", **{"pass": "pw"}).ready())
        self.client.send("SUB w 1\r\n")
        self.start()

    def run(self):
        while not self.is_over:
            started, used = time.monotonic(), seconds_of_cpu(self.node)
            with contextlib.suppress(OSError):
                self.client.publish("w")
                self.client.next()
            self.longest = max(self.longest, min(time.monotonic() - started, seconds_of_cpu(self.node) - used))
            time.sleep(0.002)


def measure(protocol, trial):
    """Returns the longest wait in seconds. A trial is a list of steps, each a name and the logarithms of its sizes."""
    actions = [inputs.STEPS[protocol][name][0](**{k: 1 << v for k, v in sizes.items()}) for name, sizes in trial]
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        node = stack.enter_context(NATSServer("node", SETTINGS, BINARY, folder=folder)).await_ready()
        watcher, tenant = Watcher(node, stack), Tenant(node, protocol, stack)
        for action in actions:
            tenant.perform(action)
            end, used = time.monotonic() + PATIENCE, -1
            while used < (used := seconds_of_cpu(node)) and time.monotonic() < end:
                time.sleep(0.04)
        watcher.is_over = True
        watcher.join()
        node.assert_running()
        return watcher.longest


def random_step(protocol):
    name = random.choice(sorted(inputs.STEPS[protocol]))
    limits = inputs.STEPS[protocol][name][1]
    return [name, {key: random.choice([0, most, random.randint(0, most)]) for key, most in limits.items()}]


def vary(protocol, trial):
    trial = copy.deepcopy(trial)
    for _ in range(random.randint(1, 3)):
        if not trial or random.random() < 0.3:
            trial.insert(random.randint(0, len(trial)), random_step(protocol))
        if len(trial) > 4:
            del trial[random.randrange(len(trial))]
        name, sizes = random.choice(trial)
        key, most = random.choice(sorted(inputs.STEPS[protocol][name][1].items()))
        sizes[key] = random.choice([0, most, min(most, sizes[key] + 2), random.randint(0, most)])
    return trial


def search(protocol, seconds):
    """Returns the worst trial, whose wait is the shorter one of two runs."""
    worst, end, count = [], time.monotonic() + seconds, 0
    while not count or time.monotonic() < end:
        is_new = len(worst) < 4 or random.random() < 0.4
        trial = [random_step(protocol) for _ in range(3)] if is_new else vary(protocol, random.choice(worst)[1])
        try:
            wait = measure(protocol, trial)
            if worst and wait > worst[0][0]:
                wait = min(wait, measure(protocol, trial))
        except AssertionError as error:
            sys.exit(f"The node has ended in this trial: {protocol} '{json.dumps(trial)}'\n{error}")
        worst, count = sorted(worst + [(wait, trial)], key=lambda x: -x[0])[:4], count + 1
    print(
        f"{protocol}: {worst[0][0] * 1_000:.0f} ms after {count} trials, with --trial '{json.dumps(worst[0][1])}'",
        flush=True,
    )
    return worst[0][0]


def main():
    parser = argparse.ArgumentParser(prog="./dev fuzz stalls", description=__doc__)
    parser.add_argument("protocols", nargs="*", help=f"some of {', '.join(inputs.STEPS)} (default: all)")
    parser.add_argument("--seconds", type=float, default=60, help="the time for each protocol (default: 60)")
    parser.add_argument("--limit", type=float, default=250, help="fail above this many milliseconds (default: 250)")
    parser.add_argument("--seed", type=int, help="repeat the same random choices")
    parser.add_argument("--trial", type=json.loads, help="run only this trial")
    arguments = parser.parse_args()
    if unknown := set(arguments.protocols) - set(inputs.STEPS):
        parser.error(f"unknown protocol {unknown.pop()}: choose from {', '.join(inputs.STEPS)}")
    if arguments.trial and len(arguments.protocols) != 1:
        parser.error("--trial needs the name of its protocol")
    random.seed(arguments.seed)
    if arguments.trial:
        longest = measure(arguments.protocols[0], arguments.trial)
        print(f"{longest * 1_000:.0f} ms")
    else:
        longest = max(search(protocol, arguments.seconds) for protocol in arguments.protocols or inputs.STEPS)
    sys.exit(longest * 1_000 > arguments.limit)


if __name__ == "__main__":
    main()
