"""Starts a real cluster and a real Chromium for the tests of the console and the guides.

    with Cluster() as cluster, Browser() as browser:
        page = browser.open(cluster.console + "/#/topics")

Environment:
    WIBER_BINARY        The `wiber` executable. Required.
    WIBER_CONSOLE_DIST  A directory with console.js and console.css, to use instead of the bundle
                        that the executable embeds.
    WIBER_CHROMIUM      The browser. The default is /usr/bin/chromium.
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request

from playwright.sync_api import expect, sync_playwright

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from ports import free_ports
from scratch import adopt_orphans, kill_descendants

DEADLINE_SECONDS = 45
DESKTOP = {"width": 1280, "height": 800}
PHONE = {"width": 375, "height": 740}

expect.set_options(timeout=DEADLINE_SECONDS * 1000)


def until(condition, description):
    """Polls `condition` until it returns a true value, and returns that value."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"Timed out waiting for {description}")
        time.sleep(0.05)
    return value


def request(method, url, body=None):
    """Sends an API request and returns the decoded reply. Raises `HTTPError` on an error status."""
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(call, timeout=DEADLINE_SECONDS) as reply:
        return json.load(reply)


class Cluster:
    """Runs `wiber cluster up` on free ports, in a temporary directory.

    `console` is the launcher's URL. `http` and `ports` map each node to its HTTP URL and its
    client port. `config` is appended to the configuration file. Each node also gets a free port
    for each key in `port_keys`, which `more_ports[node][key]` holds.
    """

    def __init__(self, nodes=3, config="", port_keys=(), name="demo"):
        self.nodes = [f"n{number}" for number in range(1, nodes + 1)]
        self._config, self._port_keys, self._name = config, port_keys, name

    def __enter__(self):
        self._directory = tempfile.TemporaryDirectory(prefix="wiber-console-")
        root = pathlib.Path(self._directory.name)
        ports = free_ports((3 + len(self._port_keys)) * len(self.nodes) + 1)
        self._write_config(root / "cluster.yaml", ports)
        self._log = root / "launcher.log"
        command = [os.environ["WIBER_BINARY"], "cluster", "up", "--config", root / "cluster.yaml"]
        command += ["--data", root / "data", "--console-port", str(ports.pop())]
        adopt_orphans()
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        try:
            self.console = until(self._console_url, "the console's address")
            until(self.is_healthy, "all nodes to be ready")
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise
        return self

    def __exit__(self, error_type, error, traceback):
        if error_type:
            print("The end of the launcher's output:\n" + self.output()[-4000:])
        self._process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(10)
        kill_descendants(session=self._process.pid)
        self._directory.cleanup()

    def api(self, method, path, body=None):
        return request(method, self.console + path, body)

    def output(self):
        return self._log.read_text(errors="replace")

    def audit_records(self):
        """Returns the complete records in the audit logs of all nodes."""
        paths = pathlib.Path(self._directory.name).glob("data/*/logs/audit.log")
        return [json.loads(line) for path in paths for line in path.read_text().split("\n")[:-1]]

    def expect_audit(self, method, target, **fields):
        """Waits for the audit record of a successful request."""
        wanted = ({"target": target, "outcome": "ok"} | fields).items()

        def matches(record):
            return record["action"].split()[0] == method and wanted <= record.items()

        until(lambda: any(map(matches, self.audit_records())), f"the record of {method} {target}")

    def is_healthy(self):
        try:
            return all(request("GET", url + "/healthz") for url in self.http.values())
        except OSError:
            return False

    def _write_config(self, path, ports):
        self.ports, self.http, lines = {}, {}, [f"cluster: {self._name}", "nodes:"]
        self.more_ports = {}
        for node in self.nodes:
            port, rpc_port, http_port = ports.pop(), ports.pop(), ports.pop()
            self.ports[node], self.http[node] = port, f"http://127.0.0.1:{http_port}"
            self.more_ports[node] = {key: ports.pop() for key in self._port_keys}
            more = "".join(f", {key}: {value}" for key, value in self.more_ports[node].items())
            lines.append(
                f"  - {{ id: {node}, host: 127.0.0.1, port: {port}, rpc_port: {rpc_port},"
                f" http_port: {http_port}{more} }}"
            )
        path.write_text("\n".join(lines) + "\n" + self._config)

    def _console_url(self):
        assert self._process.poll() is None, "`wiber cluster up` exited"
        match = re.search(r"Console: (https?://[\d.]+:\d+)\D", self.output())
        return match and match[1]


def wiber(cluster, *arguments, data=b""):
    """Runs a command against the cluster, with `data` as its input, and returns its output."""
    server = f"nats://127.0.0.1:{cluster.ports['n1']}"
    command = [os.environ["WIBER_BINARY"], *arguments, "--server", server]
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout


class Browser:
    """Runs Chromium. Leaving the `with` block fails if any page had a problem.

    Problems are uncaught exceptions, violations of the content security policy, JavaScript
    dialogs, and requests to an origin other than the page's own.
    """

    def __enter__(self):
        self.problems = []
        self._playwright = sync_playwright().start()
        self._chromium = self._playwright.chromium.launch(
            executable_path=os.environ.get("WIBER_CHROMIUM", "/usr/bin/chromium"),
            # Without a GPU, Chromium would emulate one on the processor.
            args=["--no-sandbox", "--disable-gpu", "--disable-software-rasterizer"],
        )
        return self

    def __exit__(self, error_type, error, traceback):
        self._chromium.close()
        self._playwright.stop()
        if problems := "\n".join(dict.fromkeys(self.problems)):
            raise AssertionError("Problems in the browser:\n" + problems)

    def open(self, url, **options):
        """Opens `url` in a new window. `options` are those of Playwright's `new_context`."""
        context = self._chromium.new_context(**({"viewport": DESKTOP, "locale": "en-US"} | options))
        context.set_default_timeout(DEADLINE_SECONDS * 1000)
        if dist := os.environ.get("WIBER_CONSOLE_DIST"):
            for name in ("console.js", "console.css"):
                context.route(f"**/{name}", self._serve(pathlib.Path(dist, name)))
        page = context.new_page()
        page.on("pageerror", lambda error: self.problems.append(f"Exception: {error.stack}"))
        page.on("console", self._check_message)
        page.on("dialog", self._refuse_dialog)
        page.on("request", lambda sent: self._check_origin(sent.url, url))
        page.goto(url)
        return page

    def log_in(self, url, token):
        """Opens `url` in a new window, and logs in with a token."""
        page = self.open(url)
        button(page, "Token").click()
        page.get_by_label("Token", exact=True).fill(token)
        button(page, "Log in").click()
        return page

    @staticmethod
    def _serve(path):
        return lambda route: route.fulfill(path=path)

    def _check_message(self, message):
        # Chromium also logs each failed request, and those are expected while nodes are down.
        if message.type == "error" and not message.text.startswith("Failed to load resource"):
            self.problems.append(f"Console error: {message.text}")

    def _refuse_dialog(self, dialog):
        self.problems.append(f"JavaScript dialog: {dialog.message}")
        dialog.dismiss()

    def _check_origin(self, url, page_url):
        target, own = urllib.parse.urlsplit(url), urllib.parse.urlsplit(page_url)
        if target.scheme not in ("data", "blob") and target[:2] != own[:2]:
            self.problems.append(f"Request to another origin: {url}")


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def figure(scope, label):
    return scope.locator(f"dt:text-is('{label}') + dd").first


def assert_no_horizontal_overflow(page):
    overflow = page.evaluate(
        "() => document.documentElement.scrollWidth - document.documentElement.clientWidth"
    )
    assert overflow <= 0, f"{page.url} is {overflow} px wider than the window"
