"""The clusters, requests and event streams that the tests of the application port share."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import types

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from console.harness import DEADLINE_SECONDS, until
from mqtt_peers import BINARY, spawn
from ports import free_ports
from scratch import scratch_directory

ROOT = pathlib.Path(__file__).resolve().parents[4]
STACK = contextlib.ExitStack()
os.environ.setdefault("GLEWLWYD_ROOT", str(ROOT / ".build/clients/glewlwyd"))


def expect(actual, wanted):
    assert actual == wanted, f"{actual!r} is not {wanted!r}"


def authorization(login):
    """Returns the header for a token, or for a pair of a user and a password."""
    if isinstance(login, tuple):
        return {"Authorization": "Basic " + base64.b64encode(":".join(login).encode()).decode()}
    return {"Authorization": f"Bearer {login}"} if login else {}


class Client:
    """One HTTP connection. In the keywords of a request, an underscore stands for a hyphen."""

    def __init__(self, port, login=None, tls=None):
        kind = http.client.HTTPSConnection if tls else http.client.HTTPConnection
        self.connection = kind("127.0.0.1", port, timeout=DEADLINE_SECONDS, **({"context": tls} if tls else {}))
        self.login = login

    def begin(self, line, body=None, **fields):
        method, path = line.split(" ")
        headers = authorization(self.login) | {name.replace("_", "-"): value for name, value in fields.items()}
        if isinstance(body, dict):
            body, headers["Content-Type"] = json.dumps(body), "application/json"
        self.connection.request(method, path, body, headers)

    def finish(self):
        response = self.connection.getresponse()
        reply = types.SimpleNamespace(status=response.status, headers=response.headers, body=response.read())
        reply.json = json.loads(reply.body) if reply.body and "json" in response.headers.get("Content-Type", "") else {}
        return reply

    def send(self, line, body=None, **fields):
        self.begin(line, body, **fields)
        return self.finish()

    def ok(self, line, body=None, status=200, **fields):
        reply = self.send(line, body, **fields)
        assert reply.status == status, (line, reply.status, reply.body)
        return reply

    def refused(self, line, status, code, body=None, **fields):
        reply = self.ok(line, body, status, **fields)
        expect(reply.json["code"], code)
        return reply


class Events:
    """A stream of Server-Sent Events."""

    def __init__(self, port, path, login=None, tls=None, **fields):
        self.client = Client(port, login, tls)
        self.client.begin(f"GET {path}", **fields)
        self.socket = self.client.connection.sock
        self.response = self.client.connection.getresponse()
        assert self.response.status == 200, (self.response.status, self.response.read())
        self.last_id = fields.get("Last_Event_ID")

    def next(self):
        """Returns the name and the data of the next event, or `None` at the end."""
        fields = {}
        while line := self.response.readline().decode():
            if line != "\n":
                name, value = line.rstrip("\n").split(": ", 1)
                fields[name] = value
            elif "data" in fields:
                self.last_id = fields.get("id", self.last_id)
                return fields.get("event", "message"), json.loads(fields["data"])
        return None

    def take(self, kind="message"):
        """Returns the data of the next event but a position, which must be of this kind."""
        while (event := self.next()) and event[0] == "position" != kind:
            pass
        assert event and event[0] == kind, event
        return event[1]

    def close(self):
        self.response.close()
        self.client.connection.close()


class Node:
    def __init__(self, cluster, name, ports):
        self.cluster, self.name, self.ports = cluster, name, ports
        self.port, self.http, self.app = ports["port"], ports["http_port"], ports["app_port"]
        self.mqtt, self.websocket = ports.get("mqtt_port"), ports.get("websocket_port")
        self.log = pathlib.Path(f"{cluster.name}-{name}.log")

    def start(self):
        with self.log.open("a") as log:
            command = [BINARY, "serve", "--config", self.cluster.file, "--node", self.name]
            self.process = spawn(*command, stdout=log, stderr=log)
        STACK.callback(self.kill)

    def is_ready(self):
        assert self.process.poll() is None, self.log.read_text()
        with contextlib.suppress(OSError):
            return Client(self.http).send("GET /healthz").status == 200

    def kill(self):
        self.process.kill()
        self.process.wait()

    def restart(self):
        self.kill()
        self.start()
        until(self.is_ready, f"{self.name} to be ready")

    def metric(self, name, login=None):
        lines = Client(self.http, login).ok("GET /metrics").body.decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name))


class Cluster:
    """Nodes with an application port. `settings` is YAML, and `admin` the login for the management API."""

    def __init__(self, settings="", nodes=1, keys=(), name="site", admin=None):
        self.name, self.file, self.admin = name, f"{name}.yaml", admin
        keys = ("port", "rpc_port", "http_port", "app_port", *keys)
        self.nodes = [Node(self, f"n{index + 1}", dict(zip(keys, free_ports(len(keys))))) for index in range(nodes)]
        self.first = self.nodes[0]
        self.configure(settings)
        if "certs/" in settings:
            generate = [BINARY, "tls", "generate", "--config", self.file, "--client", "alice"]
            subprocess.run(generate, check=True, stdout=subprocess.DEVNULL)
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            until(node.is_ready, f"{node.name} to be ready")

    def configure(self, settings):
        nodes = json.dumps([{"id": node.name, "host": "127.0.0.1", **node.ports} for node in self.nodes])
        head = f"cluster: {self.name}\nnodes: {nodes}\ndata_dir: {self.name}\nauth_timeout: 30s\n"
        pathlib.Path(self.file).write_text(head + settings)

    def reload(self, settings):
        self.configure(settings)
        for node in self.nodes:
            count = node.log.read_text().count("configuration reloaded")
            node.process.send_signal(signal.SIGHUP)
            until(lambda: node.log.read_text().count("configuration reloaded") > count, "the reload")

    def api(self, line, body=None):
        node = next(node for node in self.nodes if node.process.poll() is None)
        return Client(node.http, self.admin).ok(line, body).json

    def run(self, *words, status=0):
        servers = ",".join(f"nats://127.0.0.1:{node.port}" for node in self.nodes)
        command = [BINARY, *words, "--server", servers]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == status, done.stdout
        return done.stdout

    def leader(self, topic):
        def running_leader():
            name = self.api(f"GET /api/topics/{topic}")["leader"]
            return next((node for node in self.nodes if node.name == name and node.process.poll() is None), None)

        return until(running_leader, f"a leader of {topic}")


def main(checks):
    """Runs the check that the command line names, in a temporary directory."""
    with scratch_directory("wiber-apps-"), STACK:
        try:
            checks["check_" + sys.argv[1]]()
        except BaseException:
            for path in sorted(pathlib.Path().glob("*.log")):
                print(f"The end of {path}:\n{path.read_text()[-2_000:]}", file=sys.stderr)
            raise
