"""Starts clusters of Wiber and of nats-server, and observes their processes."""

import contextlib
import ctypes
import itertools
import json
import os
import random
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from ports import free_port

ROOT = Path(__file__).resolve().parents[4]
WIBER = os.path.abspath(os.environ.get("WIBER_BINARY", ROOT / ".build/release/wiber"))
NATS = ROOT / ".venv/bin/nats-server"
PATIENCE = 30
LIBC = ctypes.CDLL(None)
PR_SET_PDEATHSIG = 1
PASSWORD = "benchmark"
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE
# The users of a secure cluster. The first manages the streams, and the second publishes.
USERS = [
    {"user": "admin", "password": PASSWORD},
    {
        "user": "shop",
        "password": PASSWORD,
        "permissions": {"publish": ["invoices.*", "orders.>", "stock.*.reserved"], "subscribe": ["_INBOX.>"]},
    },
]


class Failure(Exception):
    """A server or a load generator did not do its work."""


def run(*command, timeout=2 * PATIENCE):
    """Returns the output of a command that must succeed."""
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=timeout)
    if done.returncode:
        raise Failure(done.stderr.strip() or f"{command[0]} exited with status {done.returncode}")
    return done.stdout


def preloading(name, directory):
    """Builds a C file of this folder as a library, and returns the start of a command that preloads it."""
    library = Path(directory).resolve() / f"{name}.so"
    flags = "-std=c11 -D_GNU_SOURCE -O2 -Wall -Wextra -Werror -shared -fPIC".split()
    run("gcc", *flags, "-o", library, Path(__file__).with_name(f"{name}.c"))
    return ["env", f"LD_PRELOAD={library}"]


def retry(action):
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return action()
        except (Failure, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


class Connection(contextlib.AbstractContextManager):
    """A NATS connection with one subscription, for replies."""

    def __init__(self, port, timeout=PATIENCE, is_secure=False, user=None):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        greeting = {"verbose": False, "headers": True, "no_responders": True}
        if is_secure:
            self.start_tls()
        if user or is_secure:
            greeting |= {"user": user or "admin", "pass": PASSWORD}
        self.input = self.socket.makefile("rb")
        self.inbox = f"_INBOX.{random.getrandbits(64):x}"
        self.send(f"CONNECT {json.dumps(greeting)}", f"SUB {self.inbox} 1", "PING")
        self.read_until(b"PONG")

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def start_tls(self):
        with self.socket.makefile("rb") as plain:
            plain.readline()
        self.socket = TLS.wrap_socket(self.socket)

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
    """The nodes of `server`, which is "wiber", "nats" or "nats-sync".

    A secure cluster has users, and TLS for its clients. Each of the `accounts` gets a user of the same name, and
    requests are sent as `user`. With `has_mqtt`, each node listens on its port in `mqtt_ports`. With `has_app`,
    `app_ports` maps each client port to its node's application port. `wrapper` is a command that runs each node, and
    `io_threads` is Wiber's setting.
    """

    def __init__(
        self, server, nodes, directory,
        is_secure=False, max_payload=None, accounts=None, has_mqtt=False, has_app=False, wrapper=(), io_threads=None,
    ):
        self.nodes, self.is_secure, self.wrapper = nodes, is_secure, wrapper
        self.user = next(iter(accounts)) if accounts else None
        self.folder = Path(tempfile.mkdtemp(prefix=f"{server}-", dir=directory))
        self.numbers = itertools.count()
        self.processes = []
        self.ports = {f"n{index + 1}": free_port() for index in range(nodes)}
        self.port = self.ports["n1"]
        self.http_ports = {name: free_port() for name in self.ports}
        self.mqtt_ports = {name: free_port() for name in self.ports} if has_mqtt else {}
        self.app_ports = {port: free_port() for port in self.ports.values()} if has_app else {}
        try:
            shared = self.secure_settings() if is_secure else {}
            if max_payload:
                shared["max_payload"] = max_payload
            if accounts:
                shared |= self.account_settings(server, accounts)
            if server == "wiber":
                self.start_wiber(shared | ({} if io_threads is None else {"io_threads": io_threads}))
            else:
                self.start_nats(shared, syncs=server == "nats-sync")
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

    def secure_settings(self):
        """Creates a certificate, and returns settings that both servers understand."""
        files = {"cert_file": str(self.folder / "node.pem"), "key_file": str(self.folder / "node.key")}
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost".split()
        run("openssl", *request, "-out", files["cert_file"], "-keyout", files["key_file"])
        return {"tls": files, "authorization": {"users": USERS}}

    @staticmethod
    def account_settings(server, accounts):
        users = {name: {"user": name, "password": PASSWORD} for name in accounts}
        if server != "wiber":
            return {"accounts": {name: {"users": [users[name]], "jetstream": True} for name in accounts}}
        return {
            "accounts": [{"name": name} | settings for name, settings in accounts.items()],
            "authorization": {"users": [user | {"account": name} for name, user in users.items()]},
        }

    def start_wiber(self, settings):
        if self.is_secure:
            settings["tls"] |= {"peers": False, "http": False}
            settings["authorization"] = {"users": [USERS[0] | {"role": "admin"}, *USERS[1:]]}
        nodes = [
            {"id": name, "host": "127.0.0.1", "port": port, "rpc_port": free_port(), "http_port": self.http_ports[name]}
            | ({"mqtt_port": self.mqtt_ports[name]} if self.mqtt_ports else {})
            | ({"app_port": self.app_ports[port]} if self.app_ports else {})
            for name, port in self.ports.items()
        ]
        (self.folder / "wiber.yaml").write_text(json.dumps(settings | {"nodes": nodes}))
        for name in self.ports:
            self.spawn(WIBER, "serve", "--config", "wiber.yaml", "--node", name)

    def start_nats(self, shared, syncs):
        peers = {name: f"127.0.0.1:{free_port()}" for name in self.ports}
        for name, port in self.ports.items():
            settings = {"server_name": name, "listen": f"127.0.0.1:{port}", "jetstream": {"store_dir": name}}
            if self.mqtt_ports:
                settings["mqtt"] = {"listen": f"127.0.0.1:{self.mqtt_ports[name]}", "stream_replicas": self.nodes}
                # Each subscription needs a consumer, and a stream has at most 1,000 by default.
                settings["jetstream"]["limits"] = {"default_max_consumers": 100_000}
            if syncs:
                settings["jetstream"]["sync_interval"] = "always"
            if self.nodes > 1:
                routes = [f"nats://{peer}" for peer in peers.values()]
                settings["cluster"] = {"name": "bench", "listen": peers[name], "routes": routes}
            (self.folder / f"{name}.conf").write_text(json.dumps(shared | settings, indent=1))
            self.spawn(NATS, "-c", f"{name}.conf")

    def spawn(self, *command):
        def end_with_parent():
            LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)

        command = [*self.wrapper, *command]
        with open(self.folder.parent / "servers.log", "ab") as log:
            process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, preexec_fn=end_with_parent)
        self.processes.append(process)

    def ask(self, requests, timeout=PATIENCE):
        """Sends pairs of a subject and a body, 50 at a time, and returns the replies in any order."""
        replies = []
        with Connection(self.port, timeout, self.is_secure, self.user) as connection:
            for index, (subject, body) in enumerate(requests):
                if index >= 50:
                    replies.append(connection.reply())
                text = json.dumps(body) if body else ""
                connection.send(f"PUB {subject} {connection.inbox} {len(text)}", text)
            return replies + [connection.reply() for _ in requests[len(replies):]]

    def add_streams(self, count, has_keys=False, settings=None):
        """Creates streams with one message each, and returns their subjects' prefix and their names."""
        group = f"s{next(self.numbers)}"
        prefix = f"orders.{group}" if self.is_secure else group
        subjects = {f"{group}-{index}": f"{prefix}.{index:03}" + ".*" * has_keys for index in range(count)}
        shared = {"num_replicas": self.nodes} | (settings or {})
        self.ask([
            (f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": [subject]} | shared)
            for name, subject in subjects.items()
        ])
        retry(lambda: self.ask([(subject.replace("*", "first"), "first") for subject in subjects.values()]))
        return prefix, list(subjects)

    def add_consumers(self, stream, names, **settings):
        configs = {name: {"durable_name": name, "ack_policy": "explicit"} | settings for name in names}
        self.ask([
            (f"$JS.API.CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
            for name, config in configs.items()
        ])

    def delete_streams(self, names):
        self.ask([(f"$JS.API.STREAM.DELETE.{name}", None) for name in names])

    def stream_info(self, stream):
        return self.ask([(f"$JS.API.STREAM.INFO.{stream}", None)])[0]

    def leader_port(self, stream):
        return self.port if self.nodes == 1 else self.ports[self.stream_info(stream)["cluster"]["leader"]]

    def follower_port(self, stream):
        """The port of a follower that has caught up. One that lags may not know a new stream yet."""

        def current_follower():
            for replica in self.stream_info(stream)["cluster"].get("replicas", []):
                if replica["current"] and not replica.get("lag"):
                    return self.ports[replica["name"]]
            raise Failure(f"no follower of {stream} has caught up")

        return retry(current_follower)

    def cpu_seconds(self):
        """The user and system time of all nodes together."""
        total, clock = 0, ctypes.c_int()
        for process in self.processes:
            if process.poll() is not None or LIBC.clock_getcpuclockid(process.pid, ctypes.byref(clock)):
                raise Failure(f"a node exited with status {process.returncode}")
            total += time.clock_gettime(clock.value)
        return total

    def thread_seconds(self):
        """The CPU time of each thread of all nodes, by its ID and its name."""
        times = {}
        for process in self.processes:
            for task in Path(f"/proc/{process.pid}/task").iterdir():
                with contextlib.suppress(OSError):  # The thread may have ended.
                    name = (task / "comm").read_text().strip()
                    times[task.name, name] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return times

    def cpu_share(self, seconds):
        """Waits, and returns the share of a core that the average node used meanwhile."""
        start, before = time.monotonic(), self.cpu_seconds()
        time.sleep(seconds)
        return (self.cpu_seconds() - before) / (time.monotonic() - start) / self.nodes

    def resident_bytes(self):
        pages = [Path(f"/proc/{process.pid}/statm").read_text().split()[1] for process in self.processes]
        return [int(count) * os.sysconf("SC_PAGESIZE") for count in pages]

    def peak_mebibytes(self):
        """The most resident memory that any one node has had."""
        texts = [Path(f"/proc/{process.pid}/status").read_text() for process in self.processes]
        return max(int(re.search(r"VmHWM:\s*(\d+)", text)[1]) for text in texts) / 1_024
