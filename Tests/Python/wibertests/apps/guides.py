"""Follows the guides for applications as they are printed, on free ports.

Usage: python -m wibertests.apps.guides CHECK
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys

from playwright.sync_api import expect as expect_page

from wibertests.apps.support import example_provider
from wibertests.rig.browser import Browser, button
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.nodes import Cluster, spawn
from wibertests.rig.paths import BINARY, ROOT
from wibertests.rig.ports import free_ports
from wibertests.rig.scratch import kill_descendants
from wibertests.rig.web import HTTPClient

PRINTED = [
    5432,
    8000,
    9000,
    9400,
    *(base + node for base in (8_100, 9_100, 10_100, 13_100, 14_100) for node in (1, 2, 3)),
]
PORTS = dict(zip(PRINTED, free_ports(len(PRINTED))))


def on_free_ports(text):
    text = re.sub(r"\bport: 910(\d)", r"port: 910\1, rpc_port: 1010\1, http_port: 1310\1", text)
    return re.sub(r"\b\d{4,5}\b", lambda match: str(PORTS.get(int(match[0]), match[0])), text)


def is_open(port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", PORTS[port])):
        return True


def is_ready(port):
    return is_open(port) and HTTPClient(PORTS[port]).send("GET /healthz").status == 200


def read_guide(page, heading=None):
    """The text of a how-to page, or only of its section with this heading."""
    text = (ROOT / "docs/how-to" / page).read_text()
    return text.split(f"\n## {heading}\n")[1].split("\n## ")[0] if heading else text


class Guide:
    """The `sh` blocks of a page. Each must print the `text` block that follows it, if there is one.

    A block that starts with a file name in a comment is saved as that file.
    """

    def __init__(self, page, example="", heading=None):
        directory = pathlib.Path("examples", example)
        directory.mkdir(parents=True)
        for path in (ROOT / directory).glob("*.*"):
            (directory / path.name).write_text(on_free_ports(path.read_text()))
        blocks = re.findall(r"(?s)```(\w+)\n(.*?)```", on_free_ports(read_guide(page, heading)))
        for _, text in blocks:
            if name := re.match(r"(?:#|//) (\w+\.\w+)\n", text):
                pathlib.Path(name[1]).write_text(text)
        self.steps = [
            (text, output if kind == "text" else None)
            for (language, text), (kind, output) in zip(blocks, blocks[1:] + [("", "")])
            if language == "sh" and not text.startswith("sudo ")
        ]
        # WIBER_BINARY may have another name.
        os.mkdir("bin")
        os.symlink(BINARY, "bin/wiber")
        os.environ["PATH"] = f"{os.path.abspath('bin')}:{os.environ['PATH']}"
        os.environ["WIBER_SERVER"] = f"nats://127.0.0.1:{PORTS[9101]}"
        self.servers = []
        self.shell = spawn("bash", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def start_servers(self):
        """Runs the first block, each of whose lines needs a terminal of its own."""
        for number, line in enumerate(self.steps.pop(0)[0].splitlines()):
            option = f" --restart --console-port {free_ports(1)[0]}" if "cluster up" in line else ""
            with open(f"server-{number}.log", "w") as log:
                server = spawn("bash", "-c", f"exec {line}{option}", stdout=log, stderr=log, start_new_session=True)
            self.servers.append(server)
        until(lambda: all(map(is_ready, (13101, 13102, 13103))), "the cluster")

    def stop_servers(self):
        while self.servers:
            kill_descendants(session=self.servers.pop().pid)

    def start_next(self, name):
        """Starts a block that runs until Ctrl-C, and waits for its output."""
        script, wanted = self.steps.pop(0)
        terminal = Terminal(name, script)
        if wanted:
            until(lambda: wanted in terminal.output(), wanted, 120)
        return terminal

    def run_next(self):
        script, wanted = self.steps.pop(0)
        self.shell.stdin.write(f'{script}\necho "~ $?"\n')
        self.shell.stdin.flush()
        output = ""
        while not (match := re.search(r"~ (\d+)\n$", output)):
            output += self.shell.stdout.readline() or "~ 1\n"
        output = output[: match.start()]
        assert match[1] == "0", (script, output)
        if wanted:
            expect(without_ids(output), without_ids(wanted))


class Terminal:
    """Runs a script that stays in the foreground. Its `python3` has the packages of the tests."""

    def __init__(self, name, script):
        self.log = pathlib.Path(f"{name}.log")
        self.script = script
        self.start()

    def start(self):
        own = {"PATH": f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}", "PYTHONUNBUFFERED": "1"}
        with self.log.open("a") as log:
            self.process = spawn(
                "bash", "-ec", self.script, stdout=log, stderr=log, env=os.environ | own, start_new_session=True
            )

    def output(self):
        assert self.process.poll() is None, f"This script has ended:\n{self.script}"
        return self.log.read_text()

    def kill(self):
        kill_descendants(session=self.process.pid)


def quick_start_cluster():
    ports = [PORTS[base + node] for node in (1, 2, 3) for base in (9_100, 10_100, 13_100, 8_100)]
    return Cluster(nodes=3, keys=["app_port"], ports=ports).start()


def without_ids(text):
    text = re.sub(r"[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}", "*", text)
    return re.sub(r"\d{19}|\d{4}-\d\d-\d\dT[\d:.]+Z|(?<=id: )\w+", "*", text).strip()


def check_queue():
    guide = Guide("run-jobs-in-any-language.md", heading="Run jobs over HTTP, with curl")
    quick_start_cluster()
    while guide.steps:
        guide.run_next()


def check_first_programs(swift_worker):
    """`swift_worker` is the built example. It stands in for `swift run`, which would compile all libraries again."""
    os.environ.update(GO111MODULE="off", GOPATH="/usr/share/gocode")
    guide = Guide("../first-programs.md")
    swift_run = "swift run --package-path examples/swift-worker"
    # Swift buffers the output to a file.
    guide.steps = [(text.replace(swift_run, f"stdbuf -oL '{swift_worker}'"), output) for text, output in guide.steps]
    cluster = quick_start_cluster()

    def acknowledged():
        return json.loads(cluster.run("consumer", "info", "jobs", "worker", "--json"))["ack_floor"]["stream_seq"]

    guide.run_next()
    for count, language in enumerate(["python", "go", "swift"], 1):
        worker = guide.start_next(language)
        until(lambda: acknowledged() == count, "the acknowledgement")
        worker.kill()
    guide.run_next()
    until(lambda: acknowledged() == 4, "the acknowledgement")
    assert not guide.steps


# The browser's own reconnection, to one node, which sends Last-Event-ID.
PLAIN_SOURCE = """([port, token]) => new Promise((opened) => {
  window.seen = [];
  const source = new EventSource(`http://127.0.0.1:${port}/v1/topics/orders/events?access_token=${token}`);
  source.onmessage = (event) => seen.push(JSON.parse(event.data).data);
  source.addEventListener("position", () => opened());
})"""


def check_browser():
    # This also tells the guide's first command where Glewlwyd is.
    provider = example_provider()
    guide = Guide("connect-from-a-browser.md", "browser", "Follow a topic with server-sent events")
    guide.start_servers()
    until(lambda: is_open(8000) and "is ready" in pathlib.Path("server-0.log").read_text(), "the servers")
    with Browser() as browser:
        pages = {user: browser._chromium.new_context().new_page() for user in ("alice", "bob")}
        for user, page in pages.items():
            page.goto(f"http://127.0.0.1:{PORTS[8000]}/")
            button(page, "Sign in").click()
            provider.sign_in(page, user)
            expect_page(page.get_by_role("status")).to_contain_text("Following")
        guide.run_next()
        expect_page(pages["alice"].get_by_role("listitem")).to_have_count(2)
        expect_page(pages["bob"].get_by_role("listitem")).to_have_text([re.compile("orders.bob")])

        token = pages["alice"].evaluate("sessionStorage.getItem('token')")
        pages["alice"].evaluate(PLAIN_SOURCE, [PORTS[14101], token])
        guide.run_next()
        texts = [f"after {number}" for number in range(30)]
        for number, text in enumerate(texts):
            if number == 10:
                kill_leader(token)
            until(lambda: publish(text, token), "the publish")
        rows = [re.compile(f"{text}$") for text in ["boots", "hat", "scarf", *texts]]
        expect_page(pages["alice"].get_by_role("listitem")).to_have_text(rows)
        until(lambda: len(pages["alice"].evaluate("seen")) > len(texts), "the browser to reconnect")
        expect(pages["alice"].evaluate("seen"), ["scarf", *texts])
    assert not guide.steps


def publish(text, token):
    for port in (14101, 14102, 14103):
        with contextlib.suppress(OSError):
            if (
                HTTPClient(PORTS[port], token).send("POST /v1/publish/orders.eve", text, Idempotency_Key=text).status
                == 200
            ):
                return True


def kill_leader(token):
    until(lambda: all(map(is_ready, (13101, 13102, 13103))), "the launcher to restart the node")
    leader = until(lambda: HTTPClient(PORTS[13102], token).ok("GET /api/topics/orders").json["leader"], "a leader")
    os.kill(int(pathlib.Path("wiber-data", leader, "wiber.pid").read_text()), signal.SIGKILL)


if __name__ == "__main__":
    run_check(globals())
