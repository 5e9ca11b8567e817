"""Compares the exit statuses and the fields of `--json` with those of the release, on one node.

Each line of `fields.txt` has a command and a fact. The commands run in the order of their first lines.
"""

import json
import os
import re
import shlex
import subprocess
from pathlib import Path

from wibertests.rig.nodes import Cluster
from wibertests.rig.paths import BINARY

SEPARATOR = " => "
# The values of these fields are the same in each run, and programs branch on them. Other fields have only a type.
EXACT = {"code", "data", "duplicate", "good", "key", "sequence", "state", "subject", "topic", "value"}
# A node measures these in the background, or reads them from its machine, so a run may lack them.
MEASURED = re.compile(r"\.(doctor|\w*activity|disk\w*|clock\w*|\w+_rate|\w*condition|\w*explanation|warnings)$")


def facts(value, path=""):
    if MEASURED.search(path):
        return
    if isinstance(value, dict):
        for name, item in value.items():
            yield from facts(item, f"{path}.{name}")
    elif isinstance(value, list):
        for item in value:
            yield from facts(item, f"{path}[]")
    elif path.rpartition(".")[2] in EXACT:
        yield f"{path} is {json.dumps(value)}"
    elif value is not None:
        yield f"{path} is a {({str: 'string', bool: 'Boolean'}).get(type(value), 'number')}"


def describe(commands):
    """Runs the commands on a new node, and lists the facts about their results."""
    Path("report.txt").write_text("All is well.\n")
    Path("wiber.yaml").write_text("topics: [{ name: invoices, consumers: [{ name: billing }] }]\n")
    key = subprocess.check_output([BINARY, "nkey", "generate", "ops.nk"], text=True).strip()
    settings = f"auth_timeout: 1m\nauthorization: {{ users: [{{ user: ops, nkey: {key}, role: admin }}] }}"
    found = []
    with Cluster(settings) as cluster:
        environment = os.environ | {"WIBER_SERVER": cluster.urls[0], "WIBER_NKEY": "ops.nk"}
        for command in commands:
            words = [BINARY, *shlex.split(command)[1:], "--json"]
            done = subprocess.run(words, env=environment, input="", capture_output=True, text=True, timeout=60)
            results = {fact for line in done.stdout.splitlines() for fact in facts(json.loads(line))}
            found += [command + SEPARATOR + fact for fact in [f"exit status {done.returncode}", *sorted(results)]]
    return found


def commands_of(recorded):
    return list(dict.fromkeys(line.partition(SEPARATOR)[0] for line in recorded))


def problems(recorded):
    found = set(describe(commands_of(recorded)))
    return [f"No longer true: {fact}" for fact in recorded if fact not in found]
