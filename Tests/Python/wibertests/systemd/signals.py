"""Tests the report of a crash, the priorities for the journal, and a stop during the start.

Usage: python -m wibertests.systemd.signals BINARY PROJECT EMPTY_FOLDER THREE_FREE_PORTS...
"""

import fcntl
import os
import re
import resource
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from wibertests.rig.checks import PATIENCE, until
from wibertests.rig.nodes import Node

BINARY, PROJECT, FOLDER, PORT, PEER_PORT, HTTP_PORT = sys.argv[1:]
SERVE = [BINARY, "serve", "--config", "wiber.yaml", "--data", "data"]
LOG = Path("data/n1/logs/console.log")
# A server has no way to overflow its stack on request.
OVERFLOW = """
#include <pthread.h>
#include "CSignals.h"
void *descend(void *depth) { return (char *)descend((char *)depth + 1) + 1; }
int main(int count, char **words) {
    wiber_report_crashes("1", "");
    pthread_t thread;
    if (count == 1) descend(0);
    pthread_create(&thread, 0, descend, 0);
    pthread_join(thread, 0);
}
"""


def functions(report, program):
    addresses = re.findall(r" (0x\w+)", re.search("wiber: stack.*", report)[0])
    assert addresses, report
    return subprocess.check_output(["addr2line", "-f", "-e", program, *addresses], text=True).splitlines()[::2]


def journal_of(name):
    """Returns a wrapper that declares the output file of a node to be the journal."""
    Path(f"{name}.log").touch()
    file = os.stat(f"{name}.log")
    return ["env", f"JOURNAL_STREAM={file.st_dev}:{file.st_ino}"]


@contextmanager
def blocked_at(path):
    """Yields a node that waits in its call to open a file, because this process has a lease on it."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(path) as file:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        with Node("blocked", SERVE) as node:
            until(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK, f"the node to open {path}")
            yield node


def check_overflow():
    sources = Path(PROJECT, "Sources/Command/CSignals")
    Path("overflow.c").write_text(OVERFLOW)
    subprocess.check_call(["clang", "-w", f"-I{sources}/include", sources / "crash.c", "overflow.c", "-o", "overflow"])
    for words in [], ["in a thread"]:
        result = subprocess.run(["./overflow", *words], capture_output=True, text=True)
        assert result.returncode == -signal.SIGSEGV, result
        assert functions(result.stderr, "overflow") == ["descend"] * 64, result


def check_crash():
    version = subprocess.check_output([BINARY, "--version"], text=True).strip()
    # The variable names another file, as it does for a process whose output is redirected.
    with Node("crash", SERVE, wrapper=journal_of("other")) as node:
        node.await_log("Server is ready")
        until(lambda: "Server is ready" in LOG.read_text(), "the log file, which has a queue of its own")
        node.stop(signal.SIGILL)
        assert node.process.returncode == -signal.SIGILL
        for report in node.output(), LOG.read_text():
            assert f"\nwiber: crashed signal=SIGILL version={version} " in report, report
            assert re.search(r"\nwiber: stack.* 0x", report), report


def check_early_stop():
    for stop in signal.SIGTERM, signal.SIGINT, signal.SIGUSR2:
        with blocked_at("wiber.yaml") as node:
            node.stop(stop)
            assert node.process.returncode == 0


def check_stop_during_recovery():
    with blocked_at("data/n1/hard") as node:
        node.stop(signal.SIGUSR2)
        assert node.process.returncode == 0
        assert "stopped during the recovery" in node.output()
        assert not Path("data/n1/wiber.pid").exists()


def check_journal():
    with Node("journal", SERVE, wrapper=[*journal_of("journal"), "WIBER_CLOCK_OFFSET=+1s"]) as node:
        node.await_log(r"\n<6>\S+ info Server is ready")
        node.await_log(r"\n<4>\S+ warning the clock is shifted")
        node.stop(signal.SIGILL)
        assert "\n<2>wiber: crashed" in node.output()
    assert "\n<" not in LOG.read_text()
    Path("wiber.yaml").write_text("nodse: []\n")
    with Node("typo", SERVE, wrapper=journal_of("typo")) as node:
        node.process.wait(PATIENCE)
        assert {line[:3] for line in node.output().splitlines()} == {"<3>"}


os.chdir(FOLDER)
os.environ["SWIFT_BACKTRACE"] = "enable=no"
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
Path("wiber.yaml").write_text(
    f"nodes: [{{ id: n1, host: 127.0.0.1, port: {PORT}, rpc_port: {PEER_PORT}, http_port: {HTTP_PORT} }}]\n"
)
check_overflow()
check_crash()
check_early_stop()
check_stop_during_recovery()
check_journal()
