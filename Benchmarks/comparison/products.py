"""The servers of the chart. `start` returns a cluster whose `rate` method measures one load."""

import contextlib
import json
import os
import re
import secrets
import shutil
import socket
import time

from comparison.servers import PATIENCE, Failure, build, new_folder, retry, run, start_servers
from comparison.workloads import build_generator
from wibertests.rig.nodes import Node
from wibertests.rig.paths import BINARY, NATS_SERVER, ROOT
from wibertests.rig.ports import free_port, free_ports

RABBITMQ = ROOT / ".build/clients/rabbitmq"
DEBIAN_REDIS = ROOT / ".build/clients/redis-server"
# The settings with which NATS clients create a bucket.
BUCKET = {
    "max_msgs_per_subject": 1,
    "discard": "new",
    "allow_direct": True,
    "allow_rollup_hdrs": True,
    "deny_delete": True,
}


def start(product, nodes, directory, wrapper):
    cluster = {"floor": Floor, "rabbitmq": RabbitMQ, "redis": Redis}.get(product, JetStream)(product, directory)
    try:
        cluster.start(nodes, wrapper)
    except BaseException:
        cluster.close()
        raise
    return cluster


def version(product):
    """Returns a name and a version, or `None` if the product has no version."""
    if product == "wiber":
        return f"Wiber {run(BINARY, '--version').strip()}"
    if product == "rabbitmq":
        [record] = RABBITMQ.glob("conda-meta/rabbitmq-server-*.json")
        return f"RabbitMQ {json.loads(record.read_text())['version']}"
    if product == "redis":
        return f"Redis {redis_version(find_redis())}"
    if product != "floor":
        return f"nats-server {run(NATS_SERVER, '--version').split()[-1].removeprefix('v')}"


def redis_version(program):
    return re.search(r"v=([\d.]+)", run(program, "--version"))[1]


def find_redis():
    """Returns the newer of Debian's server and the one on the PATH."""
    programs = list(filter(None, map(shutil.which, ["redis-server", str(DEBIAN_REDIS)])))
    if not programs:
        raise Failure("redis-server is missing. Run ./dev bench, which installs it.")
    return os.path.abspath(max(programs, key=lambda program: list(map(int, redis_version(program).split(".")))))


class Product(contextlib.ExitStack):
    """A cluster of one product. Closing it stops the nodes and deletes their data."""

    def __init__(self, name, directory):
        super().__init__()
        self.name, self.directory, self.port = name, directory, None

    def make_folder(self):
        options = new_folder(self.name, self.directory)
        self.callback(shutil.rmtree, options["folder"])
        return options

    def launch(self, node, **popen):
        self.callback(node.kill)
        return node.start(**popen)

    def generate(self, **load):
        words = [f"{name}={value}" for name, value in ({"port": self.port} | load).items()]
        return json.loads(run(build_generator(self.directory), *words, timeout=10 * load["seconds"] + 4 * PATIENCE))

    def fill(self, load, **place):
        """Writes each key twice, so that a replica that lags has it too."""
        options = {name: load[name] for name in ("connections", "keys", "size")}
        self.generate(**options, **place, messages=2 * load["keys"], seconds=PATIENCE)


def await_port(node):
    def connect():
        node.assert_running()
        socket.create_connection(("127.0.0.1", node.port)).close()

    retry(connect, 4 * PATIENCE)


class Floor(Product):
    def start(self, nodes, wrapper):
        program, options = build("floor", self.directory), self.make_folder() | {"wrapper": wrapper}
        self.port, *followers = free_ports(nodes)
        for port in followers:
            self.launch(Node("follower", [program, "follower", port], **options))
        command = [program, "leader", self.port, *followers]
        await_port(self.launch(Node("leader", command, {"port": self.port}, **options)))

    def rate(self, _, load):
        return self.generate(subject="floor", **load)["steady"]


class JetStream(Product):
    """Wiber or nats-server."""

    def start(self, nodes, wrapper):
        self.cluster = self.enter_context(start_servers(self.name, nodes, self.directory, wrapper=wrapper))

    def rate(self, kind, load):
        return {"messages": self.message_rate, "jobs": self.job_rate, "keys": self.key_rate}[kind](load)

    def message_rate(self, load):
        prefix, names = self.cluster.add_streams(load.get("topics", 1), "keys" in load)
        sample = self.generate(port=self.cluster.leader_port(names[0]), subject=prefix, **load)
        self.cluster.delete_streams(names)
        return sample["steady"]

    def key_rate(self, load):
        bucket = f"b{next(self.cluster.numbers)}"
        name, subject = f"KV_{bucket}", f"$KV.{bucket}"
        stream = BUCKET | {"name": name, "subjects": [f"{subject}.>"], "num_replicas": len(self.cluster.nodes)}
        self.cluster.insist([(f"$JS.API.STREAM.CREATE.{name}", stream)])
        retry(lambda: self.cluster.insist([(f"{subject}.first", "first")]))
        port = self.cluster.leader_port(name)
        self.fill(load, port=port, subject=subject)
        if load.get("get"):
            subject = f"$JS.API.DIRECT.GET.{name}.{subject}"
        sample = self.generate(port=port, subject=subject, **load)
        self.cluster.delete_streams([name])
        return sample["steady"]

    def job_rate(self, load):
        if self.name == "wiber":
            run(BINARY, "queue", "add", "jobs", "--server", self.cluster.nodes[0].url)
        else:
            stream = {"name": "jobs", "subjects": ["jobs.>"], "retention": "workqueue"}
            self.cluster.ask([("$JS.API.STREAM.CREATE.jobs", stream | {"num_replicas": len(self.cluster.nodes)})])
            # These are the limits of Wiber's queue.
            self.cluster.add_consumers("jobs", ["workers"], max_ack_pending=10_000, max_deliver=20, ack_wait=60 * 10**9)
        port = self.cluster.leader_port("jobs")
        sample = self.generate(port=port, subject="jobs", stream="jobs", consumer="workers", **load)
        # A job is finished only once the server has processed its acknowledgement.
        ended = time.monotonic()
        retry(self.require_finished_jobs)
        seconds = sample["steady_seconds"]
        rate = sample["steady"] * seconds / (seconds + time.monotonic() - ended)
        self.cluster.delete_streams(["jobs"])
        return rate

    def require_finished_jobs(self):
        [info] = self.cluster.ask([("$JS.API.CONSUMER.INFO.jobs.workers", None)])
        if count := info["num_pending"] + info["num_ack_pending"]:
            raise Failure(f"{count} jobs were not finished")


class Redis(Product):
    """One server that syncs its log before it replies, and takes no snapshots."""

    def start(self, _, wrapper):
        self.port, options = free_port(), self.make_folder()
        command = [find_redis(), "--bind", "127.0.0.1", "--port", self.port, "--save", ""]
        command += ["--appendonly", "yes", "--appendfsync", "always"]
        await_port(self.launch(Node("redis", command, {"port": self.port}, wrapper=wrapper, **options)))

    def rate(self, kind, load):
        place = {"redis": 1, "subject": secrets.token_hex(3)}
        if kind == "keys":
            self.fill(load, **place)
        return self.generate(**place, **load)["steady"]


class RabbitMQ(Product):
    """RabbitMQ with its default settings. The generator declares and deletes the quorum queues."""

    def start(self, nodes, wrapper):
        options, mapper = self.make_folder(), free_port()
        folder, names = options["folder"], [f"n{index + 1}@localhost" for index in range(nodes)]
        (folder / ".erlang.cookie").touch(0o600)
        (folder / ".erlang.cookie").write_text(secrets.token_hex())
        shared = {
            "PATH": f"{RABBITMQ}/bin:{os.environ['PATH']}",
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "ERL_EPMD_PORT": str(mapper),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "RABBITMQ_MNESIA_BASE": str(folder),
            "RABBITMQ_LOG_BASE": str(folder),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
            # With this, the start script replaces itself with the server, which a signal then reaches.
            "RUNNING_UNDER_SYSTEMD": "true",
        }
        # Erlang would otherwise start its port mapper as a daemon, which outlives the benchmark.
        await_port(self.launch(Node("epmd", [RABBITMQ / "bin/epmd"], {"port": mapper}, **options), env=shared))
        members = []
        for name in names:
            file, port = folder / f"{name}.conf", free_port()
            file.write_text(self.settings(port, names))
            own = {"RABBITMQ_NODENAME": name, "RABBITMQ_CONFIG_FILE": str(file), "RABBITMQ_DIST_PORT": str(free_port())}
            command = [RABBITMQ / "lib/rabbitmq/sbin/rabbitmq-server"]
            members.append(
                self.launch(Node(name, command, {"port": port}, wrapper=wrapper, **options), env=shared | own)
            )
        for node in members:
            await_port(node)
        self.port = members[0].port
        if nodes > 1:
            # A node that had not joined would leave the queues with fewer replicas.
            control = ["env", *map("=".join, shared.items()), RABBITMQ / "lib/rabbitmq/sbin/rabbitmqctl"]
            run(*control, "--node", names[0], "await_online_nodes", nodes, "--timeout", PATIENCE)

    @staticmethod
    def settings(port, names):
        settings = {
            "listeners.tcp.1": f"127.0.0.1:{port}",
            "distribution.listener.interface": "127.0.0.1",
            "log.console": "true",
            "log.console.level": "warning",
            "log.connection.level": "error",
            "cluster_formation.peer_discovery_backend": "classic_config",
        }
        settings |= {f"cluster_formation.classic_config.nodes.{index}": name for index, name in enumerate(names, 1)}
        return "".join(f"{key} = {value}\n" for key, value in settings.items())

    def rate(self, _, load):
        return self.generate(amqp=1, subject=secrets.token_hex(3), **load)["steady"]
