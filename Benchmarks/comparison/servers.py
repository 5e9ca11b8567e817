"""Configures Wiber and nats-server alike, creates their streams, and observes their processes."""

import contextlib
import ctypes
import itertools
import json
import os
import random
import re
import resource
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from functools import cache
from pathlib import Path

from wibertests.rig.connection import Connection, Message
from wibertests.rig.nodes import LIBC, Cluster, NATSServer
from wibertests.rig.ports import free_port

PATIENCE = 30
PASSWORD = "benchmark"
STREAM_NOT_FOUND = 10059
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


def run_main(main):
    """Runs a benchmark with all the files that it may open, and cleans up after a signal."""
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    # Like Ctrl-C, these signals unwind the stack, which deletes the servers' data.
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("Interrupted.")
    except Failure as error:
        sys.exit(f"The benchmark failed: {error}")
    except OSError as error:
        if not error.filename:
            raise
        sys.exit(f"Cannot use {error.filename}: {error.strerror}.")


def describe_machine(directory):
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    processor = re.sub(r"\((R|TM)\)", "", model[1]) if model else os.uname().machine
    return (
        f"{len(os.sched_getaffinity(0))} cores ({processor}) and {run('df', '--output=fstype', directory).split()[-1]}"
    )


@cache
def build(name, directory, *options):
    """Builds a C file of this folder, and returns the path of the result."""
    result = Path(directory).resolve() / name
    flags = "-std=c11 -D_GNU_SOURCE -O2 -Wall -Wextra -Werror".split()
    run("gcc", *flags, *options, "-o", result, Path(__file__).with_name(f"{name}.c"))
    return result


def preloading(name, directory):
    """Builds a C file of this folder as a library, and returns the start of a command that preloads it."""
    return ["env", f"LD_PRELOAD={build(name, directory, '-shared', '-fPIC')}"]


def retry(action, patience=PATIENCE):
    deadline = time.monotonic() + patience
    while True:
        try:
            return action()
        except (Failure, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


class Requester(Connection):
    """A connection with one subscription, for replies."""

    def __init__(self, port, timeout=PATIENCE, is_secure=False, user=None):
        login = {"user": user or "admin", "pass": PASSWORD} if user or is_secure else {}
        super().__init__(port, tls=TLS.wrap_socket if is_secure else None, patience=timeout, protocol=0, **login)
        self.inbox = f"_INBOX.{random.getrandbits(64):x}"
        if (event := self.next()) != "PONG" or (event := self.perform(f"SUB {self.inbox} 1")) != "PONG":
            raise Failure(f"the server refused the connection: {event}")

    def reply(self, harmless=()):
        event = self.next()
        if not isinstance(event, Message) or event.headers:
            raise Failure(f"the server refused a request or closed the connection: {event}")
        reply = json.loads(event.payload)
        if "error" in reply and reply["error"].get("err_code") not in harmless:
            raise Failure(reply["error"])
        return reply


def new_folder(server, directory):
    """Returns the options of nodes that run in a new folder of `directory`, and share its log."""
    return {"folder": Path(tempfile.mkdtemp(prefix=f"{server}-", dir=directory)), "log": "../servers.log"}


def start_servers(
    server,
    nodes,
    directory,
    is_secure=False,
    max_payload=None,
    accounts=None,
    has_mqtt=False,
    has_app=False,
    wrapper=(),
    io_threads=None,
):
    """Returns a testbed of `server`, which is "wiber", "nats" or "nats-sync".

    A secure cluster has users, and TLS for its clients. Each of the `accounts` gets a user of the same name.
    `wrapper` is a command that runs each node, and `io_threads` is Wiber's setting.
    """
    options = new_folder(server, directory) | {"wrapper": wrapper}
    settings = secure_settings(options["folder"]) if is_secure else {}
    if max_payload:
        settings["max_payload"] = max_payload
    if accounts:
        settings |= account_settings(server, accounts)
    if server == "wiber":
        keys = ["mqtt_port"] * has_mqtt + ["app_port"] * has_app
        members = Cluster(wiber_settings(settings, io_threads), nodes, keys=keys, **options).nodes
    else:
        files = nats_settings(settings, nodes, has_mqtt, syncs=server == "nats-sync")
        members = [NATSServer(name, text, is_complete=True, **options) for name, text in files]
    return Testbed(members, is_secure, user=next(iter(accounts)) if accounts else None)


def secure_settings(folder):
    """Creates a certificate, and returns settings that both servers understand."""
    files = {"cert_file": str(folder / "node.pem"), "key_file": str(folder / "node.key")}
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost".split()
    run("openssl", *request, "-out", files["cert_file"], "-keyout", files["key_file"])
    return {"tls": files, "authorization": {"users": USERS}}


def account_settings(server, accounts):
    users = {name: {"user": name, "password": PASSWORD} for name in accounts}
    if server != "wiber":
        return {"accounts": {name: {"users": [users[name]], "jetstream": True} for name in accounts}}
    return {
        "accounts": [{"name": name} | settings for name, settings in accounts.items()],
        "authorization": {"users": [user | {"account": name} for name, user in users.items()]},
    }


def wiber_settings(settings, io_threads):
    if "tls" in settings:
        settings["tls"] |= {"peers": False, "http": False}
        settings["authorization"] = {"users": [USERS[0] | {"role": "admin"}, *USERS[1:]]}
    if io_threads is not None:
        settings["io_threads"] = io_threads
    return "".join(f"{key}: {json.dumps(value)}\n" for key, value in settings.items())


def nats_settings(shared, nodes, has_mqtt, syncs):
    """Yields the name and the configuration of each server."""
    peers = {f"n{index + 1}": f"127.0.0.1:{free_port()}" for index in range(nodes)}
    for name, address in peers.items():
        settings = {"server_name": name, "listen": "127.0.0.1:<port>", "jetstream": {"store_dir": name}}
        if has_mqtt:
            settings["mqtt"] = {"listen": "127.0.0.1:<mqtt_port>", "stream_replicas": nodes}
            # Each subscription needs a consumer, and a stream has at most 1,000 by default.
            settings["jetstream"]["limits"] = {"default_max_consumers": 100_000}
        if syncs:
            settings["jetstream"]["sync_interval"] = "always"
        if nodes > 1:
            routes = [f"nats://{peer}" for peer in peers.values()]
            settings["cluster"] = {"name": "bench", "listen": address, "routes": routes}
        yield name, json.dumps(shared | settings, indent=1)


class Testbed(contextlib.AbstractContextManager):
    """The streams and the resource use of some nodes. Requests are sent as `user`. The end removes the nodes' data."""

    def __init__(self, nodes, is_secure=False, user=None):
        self.nodes = nodes
        self.is_secure = is_secure
        self.user = user
        self.numbers = itertools.count()
        self.ports = {node.name: node.port for node in nodes}
        self.port = nodes[0].port
        self.app_ports = {node.port: node.app for node in nodes}
        self.mqtt_ports = [node.mqtt for node in nodes]
        try:
            self.processes = [node.start().process for node in nodes]
            if self.port:  # mosquitto has no NATS port.
                retry(self.probe)
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        for node in self.nodes:
            node.kill()
        shutil.rmtree(self.nodes[0].folder)

    def probe(self):
        for node in self.nodes:
            node.assert_running()
        # nats-server ignores requests until it has a meta leader, so the timeout is short.
        self.ask([("$JS.API.STREAM.CREATE.ready", {"name": "ready", "num_replicas": len(self.nodes)})], timeout=0.5)

    def ask(self, requests, timeout=PATIENCE, harmless=()):
        """Sends pairs of a subject and a body, 50 at a time, and returns the replies in any order."""
        replies = []
        with Requester(self.port, timeout, self.is_secure, self.user) as connection:
            for index, (subject, body) in enumerate(requests):
                if index >= 50:
                    replies.append(connection.reply(harmless))
                connection.publish(subject, json.dumps(body) if body else "", connection.inbox)
            return replies + [connection.reply(harmless) for _ in requests[len(replies) :]]

    def insist(self, requests, harmless=()):
        """Like `ask`, but repeats the requests for a cluster of nats-server, which may ignore them.

        `harmless` has the codes of the errors that a repetition can cause.
        """
        if len(self.nodes) == 1 or not isinstance(self.nodes[0], NATSServer):
            return self.ask(requests)
        return retry(lambda: self.ask(requests, PATIENCE / 3, harmless), 2 * PATIENCE)

    def add_streams(self, count, has_keys=False, settings=None):
        """Creates streams with one message each, and returns their subjects' prefix and their names."""
        group = f"s{next(self.numbers)}"
        prefix = f"orders.{group}" if self.is_secure else group
        subjects = {f"{group}-{index}": f"{prefix}.{index:03}" + ".*" * has_keys for index in range(count)}
        shared = {"num_replicas": len(self.nodes)} | (settings or {})
        self.insist(
            [
                (f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": [subject]} | shared)
                for name, subject in subjects.items()
            ]
        )
        retry(lambda: self.insist([(subject.replace("*", "first"), "first") for subject in subjects.values()]))
        return prefix, list(subjects)

    def add_consumers(self, stream, names, **settings):
        configs = {name: {"durable_name": name, "ack_policy": "explicit"} | settings for name in names}
        self.insist(
            [
                (f"$JS.API.CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
                for name, config in configs.items()
            ]
        )

    def delete_streams(self, names):
        self.insist([(f"$JS.API.STREAM.DELETE.{name}", None) for name in names], [STREAM_NOT_FOUND])

    def stream_info(self, stream):
        return self.insist([(f"$JS.API.STREAM.INFO.{stream}", None)])[0]

    def leader_port(self, stream):
        return self.port if len(self.nodes) == 1 else self.ports[self.stream_info(stream)["cluster"]["leader"]]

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
        return (self.cpu_seconds() - before) / (time.monotonic() - start) / len(self.nodes)

    def resident_bytes(self):
        pages = [Path(f"/proc/{process.pid}/statm").read_text().split()[1] for process in self.processes]
        return [int(count) * os.sysconf("SC_PAGESIZE") for count in pages]

    def peak_mebibytes(self):
        """The most resident memory that any one node has had."""
        texts = [Path(f"/proc/{process.pid}/status").read_text() for process in self.processes]
        return max(int(re.search(r"VmHWM:\s*(\d+)", text)[1]) for text in texts) / 1_024
