"""The commands and audit records that the tests of the console share."""

import json
import socket
import subprocess

from wibertests.rig.checks import until
from wibertests.rig.paths import BINARY


def wiber(cluster, *arguments, data=b""):
    """Runs a command against the cluster, with `data` as its input, and returns its output."""
    command = [BINARY, *arguments, "--server", cluster.first.url]
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout


def send_lines(node, commands=""):
    """Sends commands of the text protocol, and returns the socket once the node has read them."""
    client = socket.create_connection(("127.0.0.1", node.port))
    with client.makefile("rb") as lines:
        client.sendall(commands.encode() + b"PING\r\n")
        assert b"PONG\r\n" in lines
    return client


def audit_records(cluster):
    """Returns the complete records in the audit logs of all nodes."""
    paths = cluster.folder.glob("data/*/logs/audit.log")
    return [json.loads(line) for path in paths for line in path.read_text().split("\n")[:-1]]


def expect_audit(cluster, method, target, **fields):
    """Waits for the audit record of a successful request."""
    wanted = ({"target": target, "outcome": "ok"} | fields).items()

    def matches(record):
        return record["action"].split()[0] == method and wanted <= record.items()

    until(lambda: any(map(matches, audit_records(cluster))), f"the record of {method} {target}")
