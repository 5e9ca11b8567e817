"""Follows a page as its reader would, on free ports, and keeps only the output that programs may rely on."""

import contextlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from wibertests.programs.fixture import blocks
from wibertests.rig.checks import until
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import BINARY
from wibertests.rig.ports import free_ports
from wibertests.rig.scratch import kill_descendants
from wibertests.rig.web import HTTPClient

NODE_PORTS = [9101, 9102, 9103, 9201]
PRINTED = [port + offset for port in NODE_PORTS for offset in (-1_000, 0, 1_000, 4_000, 5_000)]
PRINTED += [1881, 1882, 1883, 7422, 8000]
SECONDS_MAX = 120
# Stands in for `wiber`. It moves the text for people from a step's output to its errors.
WIBER = """#!/bin/bash
case " $* " in
    *" --raw "* | *" -O - "* | " job wait "*) ;;
    " pub "*) exec >&2 ;;
    *) if [ /dev/stdout -ef "$STEP_OUTPUT" ]; then exec >&2; fi ;;
esac
exec "$WIBER_BINARY" "$@"
"""
# Keeps variables between steps, answers a prompt, and adds each failure to the output.
PRELUDE = """set -ao pipefail; . ./variables; exec <<<'correct horse battery'; STEP_OUTPUT=$0.out; \
trap 'echo "Line $LINENO exits with status $?"' ERR; \
trap 'status=$?; [ $status = 0 ] || echo "Exit status $status"; export -p >variables' EXIT; """


class Server(NamedTuple):
    """A step that runs nodes until `Stop`. `ports` are their printed HTTP ports."""

    step: int | str
    ports: tuple = (13101, 13102, 13103)


class Worker(NamedTuple):
    """A step that runs until `Stop`, and must print `text`."""

    step: int | str
    text: str = ""


class Stop(NamedTuple):
    step: int | str


class Reader:
    """Works in the current directory. A step is the number of a block, a shell script, or one of the types above."""

    def __init__(self, release, page):
        self.ports = dict(zip(PRINTED, free_ports(len(PRINTED))))
        files = [release / folder / f"{page}.md" for folder in ("", "docs", "docs/how-to", "docs/concepts")]
        self.blocks = next((blocks(file) for file in files if file.exists()), [])
        self.running = {}
        self.count = 0
        for file in release.glob("examples/**/*.*"):
            self.write(file.relative_to(release), file.read_text())
        for number, (_, text) in enumerate(self.blocks):
            name = re.match(r"(?:#|//) (\w+\.\w+)\n", text)
            self.write(name[1] if name else f"block-{number}", text)
        self.write(".build/release/wiber", WIBER)
        self.write("variables", "")
        os.symlink(sys.prefix, ".build/python")
        self.environment = os.environ | {
            "PATH": f"{Path.cwd()}/.build/release:{sys.prefix}/bin:{os.environ['PATH']}",
            "WIBER_BINARY": BINARY,
            "WIBER_SERVER": self.on_free_ports("127.0.0.1:9101,127.0.0.1:9102,127.0.0.1:9103"),
        }

    def on_free_ports(self, text):
        def with_all_ports(match):
            return f"{match[0]}, rpc_port: {int(match[1]) + 1_000}, http_port: {int(match[1]) + 4_000}"

        text = re.sub(r"\bport: (9[12]0\d)", with_all_ports, text)
        return re.sub(r"\b\d{4,5}\b", lambda match: str(self.ports.get(int(match[0]), match[0])), text)

    def write(self, name, text):
        file = Path(name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.on_free_ports(text))
        file.chmod(0o700)

    def script(self, step):
        if isinstance(step, str):
            return step
        language, text = self.blocks[step]
        return f"python3 block-{step}" if language == "python" else text

    def start(self, script):
        self.count += 1
        name = Path(f"step-{self.count}").absolute()
        output, errors = name.with_suffix(".out"), name.with_suffix(".log")
        with output.open("w") as out, errors.open("w") as log:
            command = ["bash", "-c", PRELUDE + self.on_free_ports(script), name]
            process = spawn(*command, stdout=out, stderr=log, env=self.environment, start_new_session=True)
        return process, output, errors

    def perform(self, step):
        """Returns the lines of the step's stable output, and its errors."""
        match step:
            case Server(inner, ports):
                script = self.script(inner).strip() + (" --console-port 0" if len(ports) > 1 else "")
                self.keep_running(inner, script, lambda _: all(map(self.is_healthy, ports)))
            case Worker(inner, text):
                self.keep_running(inner, self.script(inner), lambda output: text in output)
            case Stop(inner):
                kill_descendants(session=self.running.pop(inner).pid)
            case _:
                process, output, errors = self.start(self.script(step))
                try:
                    process.wait(SECONDS_MAX)
                except subprocess.TimeoutExpired:
                    raise AssertionError(
                        f"This step does not end:\n{self.script(step)}\n{errors.read_text()}"
                    ) from None
                # curl ends a reply without a line break.
                text = self.without_variables(output.read_text()).replace("}{", "}\n{")
                return text.splitlines(), errors.read_text()
        return [], ""

    def keep_running(self, step, script, is_ready):
        process, output, errors = self.start(script)
        self.running[step] = process

        def has_started():
            has_ended, text = process.poll() is not None, output.read_text() + errors.read_text()
            assert not has_ended, f"This step has ended:\n{script}\n{text}"
            return is_ready(text)

        until(has_started, f"this step:\n{script}", SECONDS_MAX)

    def is_healthy(self, port):
        if Path("certs").exists():
            address = f"https://127.0.0.1:{self.ports[port]}/healthz"
            probe = ["curl", "-fs", "--cacert", "certs/ca.pem", address]
            return subprocess.run(probe, stdout=subprocess.DEVNULL).returncode == 0
        with contextlib.suppress(OSError):
            return HTTPClient(self.ports[port]).send("GET /healthz").status == 200

    def without_variables(self, text):
        for printed, port in self.ports.items():
            text = text.replace(f"127.0.0.1:{port}", f"127.0.0.1:{printed}")
        return re.sub(r"\d{19}|\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+)|[0-9a-f]{8}-[0-9a-f-]{27}", "0", text)


def agrees(found, recorded):
    """Compares two outputs. A line that ends with a JSON object may have gained fields."""
    return len(found) == len(recorded) and all(map(line_agrees, found, recorded))


def line_agrees(found, recorded):
    start = recorded.find("{")
    if start >= 0 and found[:start] == recorded[:start]:
        with contextlib.suppress(ValueError):
            return contains(json.loads(found[start:]), json.loads(recorded[start:]))
    return found == recorded


def contains(found, recorded):
    if isinstance(found, dict) and isinstance(recorded, dict):
        return all(name in found and contains(found[name], value) for name, value in recorded.items())
    return found == recorded
