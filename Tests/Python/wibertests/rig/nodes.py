"""Starts nodes and clusters of Wiber and of nats-server. No other module starts a server.

A constructor chooses the ports and writes the configuration. `start` or a `with` block starts the processes, which
end with the script at the latest. This module needs only the standard library.
"""

import contextlib
import ctypes
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from wibertests.rig.checks import PATIENCE, until
from wibertests.rig.paths import BINARY, NATS_SERVER
from wibertests.rig.ports import free_port
from wibertests.rig.scratch import adopt_orphans, kill_descendants
from wibertests.rig.web import HTTPClient, request

LIBC = ctypes.CDLL(None)
PR_SET_PDEATHSIG = 1


def _spawn(command, **options):
    words = list(map(str, command))
    return subprocess.Popen(words, preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL), **options)


def spawn(*command, **options):
    """Starts a tool or a client that ends with this script. The options are those of `Popen`."""
    is_server = "serve" in command or Path(command[0]).name == "nats-server"
    assert not is_server, "Start a server with Cluster or NATSServer."
    return _spawn(command, **options)


class Node:
    """One server process, which runs in `folder` and writes its output to `log`.

    `ports` has the keys of a node in Wiber's configuration. `wrapper` is a command that runs the server, such as
    prlimit. `admin` is the login for the HTTP port: a token, or a user and a password.
    """

    def __init__(self, name, command, ports=None, *, folder=".", log=None, wrapper=(), admin=None):
        self.name = name
        self.binary, *self.arguments = command
        self.folder = Path(folder)
        self.log = self.folder / (log or f"{name}.log")
        self.wrapper = wrapper
        self.admin = admin
        self.process = None
        self.ports = ports or {}
        self.port = self.ports.get("port")
        self.http = self.ports.get("http_port")
        self.app = self.ports.get("app_port")
        self.mqtt = self.ports.get("mqtt_port")
        self.websocket = self.ports.get("websocket_port")
        self.leaf = self.ports.get("leafnode_port")
        self.url = f"nats://127.0.0.1:{self.port}"
        self.http_url = f"http://127.0.0.1:{self.http}"

    def __enter__(self):
        return self.start()

    def __exit__(self, error, *_):
        self.kill()
        if error:
            print(self.log_tail(), file=sys.stderr)

    def start(self, *options, **popen):
        """Starts the process without waiting for it."""
        command = [*self.wrapper, self.binary, *self.arguments, *options]
        with self.log.open("ab") as log:
            self.process = _spawn(command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **popen)
        return self

    def stop(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait(PATIENCE)

    def kill(self):
        if self.process:
            self.stop(signal.SIGKILL)

    def freeze(self):
        """Suspends the process. Its threads keep running until one of them has taken the signal, so this waits."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.assert_running()

    def restart(self):
        self.kill()
        self.start().await_ready()

    def is_running(self):
        return self.process.poll() is None

    def assert_running(self):
        assert self.is_running(), f"{self.binary} exited with status {self.process.returncode}. {self.log_tail()}"

    def is_ready(self):
        self.assert_running()
        with contextlib.suppress(OSError):
            return HTTPClient(self.http).send("GET /healthz").status == 200

    def await_ready(self):
        until(self.is_ready, f"{self.name} to be ready", PATIENCE)
        return self

    def output(self):
        return self.log.read_text(errors="replace")

    def log_tail(self):
        return f"The end of {self.log}:\n{self.output()[-3_000:]}"

    def await_log(self, pattern):
        """Waits until the log matches a regular expression, and returns the match."""

        def found():
            self.assert_running()
            return re.search(pattern, self.output())

        return until(found, pattern)

    def reload(self):
        """Makes a Wiber node read its configuration again, and waits until it has."""
        count = self.output().count("configuration reloaded")
        self.process.send_signal(signal.SIGHUP)
        until(lambda: self.output().count("configuration reloaded") > count, "the reload")

    def get(self, path):
        """Returns a JSON page of the HTTP port. Raises `OSError` if the request fails."""
        return request("GET", self.http_url + path, login=self.admin)

    def metric(self, name):
        lines = HTTPClient(self.http, self.admin).ok("GET /metrics").body.decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name))


class NATSServer(Node):
    """A server that reads a nats-server configuration: nats-server itself, or Wiber with `binary=BINARY`.

    In `settings`, a key such as `<mqtt_port>` stands for that entry of `ports`, or else for a free port. The file also
    gets the server's name and its client port, unless it `is_complete`.
    """

    def __init__(self, name, settings, binary=NATS_SERVER, *, ports=None, is_complete=False, folder=".", **options):
        self.file = Path(folder, f"{name}.conf")
        self.head = "" if is_complete else f"server_name: {name}\nlisten: 127.0.0.1:<port>\n"
        ports = {key: free_port() for key in re.findall(r"<(\w*port)>", self.head + settings)} | (ports or {})
        super().__init__(name, [as_nats_server(binary, folder), "-c", self.file.name], ports, folder=folder, **options)
        self.configure(settings)

    def configure(self, settings):
        self.file.write_text(re.sub(r"<(\w*port)>", lambda key: str(self.ports[key[1]]), self.head + settings))

    def is_ready(self):
        self.assert_running()
        return "Server is ready" in self.output() and (not self.http or super().is_ready())


def as_nats_server(binary, folder="."):
    """Returns a path to `binary` with the name nats-server, under which Wiber takes that server's options."""
    if Path(binary).name == "nats-server":
        return os.path.abspath(binary)
    link = Path(folder, "nats-server").absolute()
    if not link.is_symlink():
        link.symlink_to(binary)
    return link


class Cluster:
    """Wiber nodes with the file NAME.yaml and the data directory NAME. `nodes` is their number, or their names.

    `settings` and `fixed` are top-level YAML, and a reload replaces only the first. If the settings name files in
    `certs/`, the certificates are generated. Each node has a client port, a peer port, an HTTP port, and a port for
    each of `keys`. They are free ports, or are taken from `ports` in that order. `options` are those of `Node`.
    """

    # The user who gets a client certificate.
    certified_user = "alice"

    def __init__(
        self, settings="", nodes=1, *, keys=(), name="cluster", fixed="", ports=None, binary=BINARY, **options
    ):
        self.name = name
        self.fixed = fixed
        self.folder = Path(options.get("folder", "."))
        self.file = self.folder / f"{name}.yaml"
        self.names = [f"n{index + 1}" for index in range(nodes)] if isinstance(nodes, int) else nodes
        self.nodes = []
        numbers = iter(ports) if ports else iter(free_port, None)
        for node in self.names:
            own = {key: next(numbers) for key in ("port", "rpc_port", "http_port", *keys)}
            command = [binary, "serve", "--config", self.file.name, "--node", node]
            self.nodes.append(Node(node, command, own, **{"log": f"{name}-{node}.log"} | options))
        self.first = self.nodes[0]
        self.urls = [node.url for node in self.nodes]
        self.configure(settings)
        if "certs/" in settings:
            self.generate_certificates()

    def __getitem__(self, name):
        return self.nodes[self.names.index(name)]

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise

    def __exit__(self, error, *_):
        self.kill()
        if error:
            print(*(node.log_tail() for node in self.nodes if node.process), sep="\n", file=sys.stderr)

    def configure(self, settings):
        nodes = json.dumps([{"id": node.name, "host": "127.0.0.1", **node.ports} for node in self.nodes])
        self.file.write_text(f"nodes: {nodes}\ndata_dir: {self.name}\n{self.fixed}\n{settings}")

    def generate_certificates(self, *options):
        command = [self.first.binary, "tls", "generate", "--config", self.file.name, "--client", self.certified_user]
        subprocess.run([*command, *options], cwd=self.folder, check=True, stdout=subprocess.DEVNULL)

    def start(self):
        """Starts all nodes, and waits until they are ready."""
        for node in self.nodes:
            node.start()
        try:
            for node in self.nodes:
                node.await_ready()
        except AssertionError as error:
            # One node may be waiting for another that has failed.
            error.add_note("\n".join(node.log_tail() for node in self.nodes))
            raise
        return self

    def stop(self, *names, how=signal.SIGTERM):
        """Signals the named nodes or all nodes at the same time, and waits until they have exited."""
        processes = [self[name].process for name in names or self.names if self[name].process]
        for process in processes:
            process.send_signal(how)
        for process in processes:
            process.wait(PATIENCE)

    def kill(self):
        self.stop(how=signal.SIGKILL)

    def reload(self, settings):
        self.configure(settings)
        for node in self.nodes:
            node.reload()

    def api(self, method, path, body=None):
        """Sends a request that must succeed to the management API, and returns the decoded reply."""
        node = next(node for node in self.nodes if node.is_running())
        return HTTPClient(node.http, node.admin).ok(f"{method} {path}", body).json

    def run(self, *words, status=0):
        """Runs `wiber` against this cluster, and returns its output and its errors."""
        command = [BINARY, *words, "--server", ",".join(self.urls)]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == status, done.stdout
        return done.stdout

    def leader(self, topic):
        def running_leader():
            name = self.api("GET", f"/api/topics/{topic}")["leader"]
            return next((node for node in self.nodes if node.name == name and node.is_running()), None)

        return until(running_leader, f"a leader of {topic}")


class LaunchedCluster(Cluster):
    """A cluster that `wiber cluster up` runs in a temporary directory. Use it in a `with` block.

    `console` is the launcher's URL. The launcher owns the nodes' processes, so stop and start them through `api`.
    """

    def __init__(self, settings="", nodes=3, *, keys=(), name="demo"):
        self.directory = tempfile.TemporaryDirectory(prefix="wiber-console-")
        super().__init__(settings, nodes, keys=keys, fixed=f"cluster: {name}", folder=self.directory.name)
        command = [BINARY, "cluster", "up", "--config", self.file, "--data", self.folder / "data"]
        self.launcher = Node("launcher", [*command, "--console-port", free_port()], folder=self.folder)
        self.console = None

    def __exit__(self, error, *_):
        if process := self.launcher.process:
            if error:
                print(self.launcher.log_tail(), file=sys.stderr)
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(10)
            kill_descendants(session=process.pid)
        self.directory.cleanup()

    def start(self):
        adopt_orphans()
        self.launcher.start(start_new_session=True)
        self.console = self.launcher.await_log(r"Console: (https?://[\d.]+:\d+)\D")[1]
        until(self.is_healthy, "all nodes to be ready")
        return self

    def is_healthy(self):
        with contextlib.suppress(OSError):
            return all(node.get("/healthz") for node in self.nodes)

    def api(self, method, path, body=None):
        return request(method, self.console + path, body)
