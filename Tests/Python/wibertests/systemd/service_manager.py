"""Plays the part of systemd for a service with Type=notify.

Usage: python -m wibertests.systemd.service_manager BINARY UNIT EMPTY_FOLDER THREE_FREE_PORTS...
"""

import os
import re
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from wibertests.rig.nodes import Node, as_nats_server

BINARY, FOLDER, PORTS = sys.argv[1], Path(sys.argv[3]), [int(x) for x in sys.argv[4:]]
UNIT = dict(re.findall(r"^(\w+)=(.*)", Path(sys.argv[2]).read_text(), re.M))
FINAL_STATUSES = [int(x) for x in UNIT["RestartPreventExitStatus"].split()]
SOCKET_NAME = f"@wiber-test-{os.getpid()}"
SERVE = [BINARY, "serve", "--config", "wiber.yaml", "--data", "data", "--node"]
# The other two nodes never start, so n1 has no quorum.
CONFIGURATION = f"""
lame_duck: {{ duration: 1s, grace: 100ms }}
nodes:
  - {{ id: n1, host: 127.0.0.1, port: {PORTS[0]}, rpc_port: {PORTS[1]}, http_port: {PORTS[2]} }}
  - {{ id: n2, host: 127.0.0.1, port: 1, rpc_port: 2, http_port: 3 }}
  - {{ id: n3, host: 127.0.0.1, port: 4, rpc_port: 5, http_port: 6 }}
"""


@contextmanager
def service(command, name=SOCKET_NAME):
    """Starts a command, and yields its process and the socket on which it reports."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as reports:
        reports.bind(re.sub("^@", "\0", name))
        reports.settimeout(30)
        with Node("service", command, wrapper=["env", f"NOTIFY_SOCKET={name}"]) as node:
            yield node.process, reports


def check_life(process, reports, stop):
    assert reports.recv(4096).startswith(b"STATUS=")
    assert b"READY=1" in reports.recv(4096).splitlines()
    socket.create_connection(("127.0.0.1", PORTS[0])).close()
    process.send_signal(stop)
    assert b"STOPPING=1" in reports.recv(4096).splitlines()
    assert process.wait(30) == 0


def failed_start(configuration, *options):
    """Returns the exit status of a node that must not report ready."""
    Path("wiber.yaml").write_text(configuration)
    with service([*SERVE, *options]) as (process, reports):
        status = process.wait(30)
        reports.sendto(b"END", reports.getsockname())
        assert not any(b"READY=1" in x for x in iter(lambda: reports.recv(4096), b"END"))
        return status


def main():
    assert (UNIT["Type"], UNIT["TimeoutStartSec"], UNIT["Restart"]) == ("notify", "infinity", "on-failure")
    os.chdir(FOLDER)
    Path("wiber.yaml").write_text(CONFIGURATION)
    with service([*SERVE, "n1"], str(FOLDER / "notify")) as running:
        check_life(*running, signal.Signals[UNIT["KillSignal"]])
    with service([as_nats_server(BINARY), "-a", "127.0.0.1", "-p", str(PORTS[0])]) as running:
        check_life(*running, signal.SIGTERM)

    assert failed_start(CONFIGURATION + "max_payloda: 1MiB\n", "n1") in FINAL_STATUSES
    assert subprocess.run([*SERVE, "n1"]).returncode == 1, "without systemd, the status stays 1"
    assert failed_start(CONFIGURATION.replace("127.0.0.1", "192.0.2.1"), "n1") in FINAL_STATUSES
    assert failed_start(CONFIGURATION, "n9") in FINAL_STATUSES
    assert failed_start(CONFIGURATION, "n1", "--jion") in FINAL_STATUSES
    # The port may become free, so systemd must try again.
    with socket.create_server(("127.0.0.1", PORTS[0])):
        assert failed_start(CONFIGURATION, "n1") not in [0, *FINAL_STATUSES]


main()
