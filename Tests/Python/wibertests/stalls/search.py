"""Searches for the input with which one account makes another wait longest.

A trial starts a node, and sends it a few steps of stall_inputs.py as one account. Its measure is the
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
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

import stall_inputs as inputs
from mqtt_peers import BINARY, spawn
from ports import free_ports

SETTINGS = """
listen: 127.0.0.1:%d, http: 127.0.0.1:%d, jetstream { store_dir: store }, authorization { timeout: 60 }
leafnodes { listen: 127.0.0.1:%d }, mqtt { listen: 127.0.0.1:%d }
websocket { listen: 127.0.0.1:%d, no_tls: true, compression: true, token_cookie: token }
accounts {
    tenant { jetstream: enabled, users: [{ user: tenant, password: pw }] }
    other { users: [{ user: other, password: pw }] }
}
"""
# The time after which a step that has not ended is left to itself, in seconds.
PATIENCE = 1.5


def login(user):
    return b'CONNECT {"verbose":false,"headers":true,"name":"n","user":"%s","pass":"pw"}\r\n' % user


class Node:
    def __init__(self, stack):
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.nats, self.http, self.leaf, self.mqtt, self.websocket = ports = free_ports(5)
        (folder / "node.conf").write_text(SETTINGS % tuple(ports))
        (folder / "nats-server").symlink_to(BINARY)
        self.log = folder / "log"
        output = stack.enter_context(self.log.open("w"))
        self.process = spawn("./nats-server", "-c", "node.conf", cwd=folder, stdout=output, stderr=subprocess.STDOUT)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)
        while not self.is_ready():
            time.sleep(0.01)

    def is_ready(self):
        self.check()
        with contextlib.suppress(OSError):
            return "Server is ready" in self.log.read_text() and urllib.request.urlopen(
                f"http://127.0.0.1:{self.http}/healthz"
            )

    def check(self):
        assert self.process.poll() is None, self.log.read_text()[-3_000:]

    def seconds_of_cpu(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Tenant:
    """The connections of the account that sends the input. It reads and ignores all output."""

    def __init__(self, node, protocol, stack):
        self.node, self.protocol, self.stack = node, protocol, stack
        self.client = self.dial(node.nats)
        self.replies = self.client.makefile("rb")
        self.send(self.client, login(b"tenant") + b"SUB _INBOX.r r\r\n")
        self.connection = self.dial(getattr(node, protocol, node.nats))
        threading.Thread(target=self.discard, daemon=True).start()
        if protocol == "websocket":
            self.send(self.connection, inputs.REQUEST + b"\r\n")
        if protocol == "mqtt":
            fields = b"".join(map(inputs.text, (b"device", b"tenant", b"pw")))
            self.perform(inputs.packet(0x10, inputs.text(b"MQTT") + b"\5\xc2\0\0\5\x11\0\0\1\0" + fields))
        else:
            self.perform(login(b"tenant") + (b"LS+ _INBOX.*\r\n" if protocol == "leaf" else b"SUB _INBOX.d d\r\n"))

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
        self.send(self.client, data + (b"" if is_request else b"PING\r\n"))
        with contextlib.suppress(OSError, ValueError):
            while line := self.replies.readline():
                if line.startswith(b"MSG "):
                    return self.replies.read(int(line.split()[-1]) + 2)[:-2]
                if line == b"PONG\r\n":
                    break

    def perform(self, action):
        if callable(action):
            return action(self)
        self.send(self.connection, inputs.compressed_frame(action) if self.protocol == "websocket" else action)


class Watcher(threading.Thread):
    """Sends messages to itself in another account. Time in which the node does not run is left out."""

    def __init__(self, node, stack):
        super().__init__(daemon=True)
        self.node, self.longest, self.is_over = node, 0, False
        self.socket = stack.enter_context(socket.create_connection(("127.0.0.1", node.nats), 30))
        self.socket.sendall(login(b"other") + b"SUB w 1\r\n")
        self.start()

    def run(self):
        while not self.is_over:
            started, used, answer = time.monotonic(), self.node.seconds_of_cpu(), b""
            with contextlib.suppress(OSError):
                self.socket.sendall(b"PONG\r\nPUB w 0\r\n\r\n")
                while b"MSG w" not in answer:
                    answer += self.socket.recv(4_096) or b"MSG w"
            self.longest = max(self.longest, min(time.monotonic() - started, self.node.seconds_of_cpu() - used))
            time.sleep(0.002)


def measure(protocol, trial):
    """Returns the longest wait in seconds. A trial is a list of steps, each a name and the logarithms of its sizes."""
    actions = [inputs.STEPS[protocol][name][0](**{k: 1 << v for k, v in sizes.items()}) for name, sizes in trial]
    with contextlib.ExitStack() as stack:
        node = Node(stack)
        watcher, tenant = Watcher(node, stack), Tenant(node, protocol, stack)
        for action in actions:
            tenant.perform(action)
            end, used = time.monotonic() + PATIENCE, -1
            while used < (used := node.seconds_of_cpu()) and time.monotonic() < end:
                time.sleep(0.04)
        watcher.is_over = True
        watcher.join()
        node.check()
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
    print(f"{protocol}: {worst[0][0] * 1_000:.0f} ms after {count} trials, with --trial '{json.dumps(worst[0][1])}'", flush=True)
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
