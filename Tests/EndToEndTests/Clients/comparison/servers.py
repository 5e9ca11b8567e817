"""Starts clusters of Wiber and of nats-server, and observes their processes."""

import contextlib
import ctypes
import itertools
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
WIBER = os.path.abspath(os.environ.get("WIBER_BINARY", ROOT / ".build/release/wiber"))
NATS = ROOT / ".venv/bin/nats-server"
PATIENCE = 30
LIBC = ctypes.CDLL(None)
PR_SET_PDEATHSIG = 1


class Failure(Exception):
    """A server or a load generator did not do its work."""


def run(*command):
    """Returns the output of a command that must succeed."""
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=2 * PATIENCE)
    if done.returncode:
        raise Failure(done.stderr.strip() or f"{command[0]} exited with status {done.returncode}")
    return done.stdout


def retry(action):
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return action()
        except (Failure, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def free_ports():
    """Yields ports below those of outgoing connections and of the end-to-end tests."""
    for port in random.sample(range(10_000, 15_000), 5_000):
        with contextlib.suppress(OSError):
            socket.create_server(("127.0.0.1", port)).close()
            yield port


class Connection(contextlib.AbstractContextManager):
    """A NATS connection with one subscription, for replies."""

    def __init__(self, port, timeout=PATIENCE):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout)
        self.input = self.socket.makefile("rb")
        self.inbox = f"_INBOX.{random.getrandbits(64):x}"
        self.send('CONNECT {"verbose":false,"headers":true,"no_responders":true}', f"SUB {self.inbox} 1", "PING")
        self.read_until(b"PONG")

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, *lines):
        self.socket.sendall("".join(line + "\r\n" for line in lines).encode())

    def read_until(self, verb):
        while not (line := self.input.readline()).startswith(verb):
            if not line or line.startswith((b"-ERR", b"HMSG")):
                raise Failure(f"the server refused a request or closed the connection: {line}")
        return line

    def reply(self):
        reply = json.loads(self.input.read(int(self.read_until(b"MSG").split()[-1]) + 2))
        if "error" in reply:
            raise Failure(reply["error"])
        return reply


class Cluster(contextlib.AbstractContextManager):
    """The nodes of `server`, which is "wiber", "nats" or "nats-sync"."""

    def __init__(self, server, nodes, directory):
        self.nodes = nodes
        self.folder = Path(tempfile.mkdtemp(prefix=f"{server}-", dir=directory))
        self.numbers = itertools.count()
        self.processes = []
        ports = free_ports()
        self.ports = {f"n{index + 1}": next(ports) for index in range(nodes)}
        self.port = self.ports["n1"]
        try:
            if server == "wiber":
                self.start_wiber(ports)
            else:
                self.start_nats(ports, syncs=server == "nats-sync")
            retry(self.probe)
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.folder)

    def probe(self):
        for process in self.processes:
            if process.poll() is not None:
                raise RuntimeError(f"{process.args[0]} exited with status {process.returncode}. See servers.log")
        # nats-server ignores requests until it has a meta leader, so the timeout is short.
        self.ask([("$JS.API.STREAM.CREATE.ready", {"name": "ready", "num_replicas": self.nodes})], timeout=0.5)

    def start_wiber(self, ports):
        nodes = [
            {"id": name, "host": "127.0.0.1", "port": port, "rpc_port": next(ports), "http_port": next(ports)}
            for name, port in self.ports.items()
        ]
        (self.folder / "wiber.yaml").write_text(json.dumps({"nodes": nodes}))
        for name in self.ports:
            self.spawn(WIBER, "serve", "--config", "wiber.yaml", "--node", name)

    def start_nats(self, ports, syncs):
        peers = {name: f"127.0.0.1:{next(ports)}" for name in self.ports}
        for name, port in self.ports.items():
            settings = {"server_name": name, "listen": f"127.0.0.1:{port}", "jetstream": {"store_dir": name}}
            if syncs:
                settings["jetstream"]["sync_interval"] = "always"
            if self.nodes > 1:
                routes = [f"nats://{peer}" for peer in peers.values()]
                settings["cluster"] = {"name": "bench", "listen": peers[name], "routes": routes}
            (self.folder / f"{name}.conf").write_text(json.dumps(settings, indent=1))
            self.spawn(NATS, "-c", f"{name}.conf")

    def spawn(self, *command):
        def end_with_parent():
            LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)

        with open(self.folder.parent / "servers.log", "ab") as log:
            process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, preexec_fn=end_with_parent)
        self.processes.append(process)

    def ask(self, requests, timeout=PATIENCE):
        """Sends pairs of a subject and a body, 50 at a time, and returns the replies in any order."""
        replies = []
        with Connection(self.port, timeout) as connection:
            for index, (subject, body) in enumerate(requests):
                if index >= 50:
                    replies.append(connection.reply())
                text = json.dumps(body) if body else ""
                connection.send(f"PUB {subject} {connection.inbox} {len(text)}", text)
            return replies + [connection.reply() for _ in requests[len(replies):]]

    def add_streams(self, count):
        """Creates streams with one message each, and returns their subjects' prefix and their names."""
        prefix = f"s{next(self.numbers)}"
        subjects = {f"{prefix}-{index}": f"{prefix}.{index:03}" for index in range(count)}
        self.ask([
            (f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": [subject], "num_replicas": self.nodes})
            for name, subject in subjects.items()
        ])
        retry(lambda: self.ask([(subject, "first") for subject in subjects.values()]))
        return prefix, list(subjects)

    def delete_streams(self, names):
        self.ask([(f"$JS.API.STREAM.DELETE.{name}", None) for name in names])

    def leader_port(self, stream):
        if self.nodes == 1:
            return self.port
        return self.ports[self.ask([(f"$JS.API.STREAM.INFO.{stream}", None)])[0]["cluster"]["leader"]]

    def cpu_seconds(self):
        """The user and system time of all nodes together."""
        total, clock = 0, ctypes.c_int()
        for process in self.processes:
            if process.poll() is not None or LIBC.clock_getcpuclockid(process.pid, ctypes.byref(clock)):
                raise Failure(f"a node exited with status {process.returncode}")
            total += time.clock_gettime(clock.value)
        return total

    def cpu_share(self, seconds):
        """Waits, and returns the share of a core that the average node used meanwhile."""
        start, before = time.monotonic(), self.cpu_seconds()
        time.sleep(seconds)
        return (self.cpu_seconds() - before) / (time.monotonic() - start) / self.nodes

    def resident_bytes(self):
        pages = [Path(f"/proc/{process.pid}/statm").read_text().split()[1] for process in self.processes]
        return [int(count) * os.sysconf("SC_PAGESIZE") for count in pages]
