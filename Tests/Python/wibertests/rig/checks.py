"""Compares values, waits for conditions, and runs the check that the command line names."""

import contextlib
import os
import sys
import time
from pathlib import Path

from wibertests.rig.scratch import scratch_directory

# Seconds to wait for a server, and for a page or an HTTP reply.
PATIENCE = 60
DEADLINE_SECONDS = 45
# `run_check` closes this stack at the end of the check.
STACK = contextlib.ExitStack()


def expect(found, wanted):
    assert found == wanted, f"expected {wanted!r}, found {found!r}"


def until(condition, description, seconds=DEADLINE_SECONDS):
    """Polls `condition` until it returns a true value, and returns that value."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"Timed out waiting for {description}"
        time.sleep(0.05)
    return value


def eventually(attempt):
    """Polls as `until` does, and also continues after a refused or broken connection."""

    def condition():
        with contextlib.suppress(ConnectionError):
            return attempt()

    return until(condition, "a condition", PATIENCE)


def run_check(functions, prepare=lambda: None):
    """Calls `prepare` and `check_NAME` in a temporary directory. The command line has NAME and its arguments."""
    checks = {name.removeprefix("check_"): check for name, check in functions.items() if name.startswith("check_")}
    if len(sys.argv) < 2 or sys.argv[1] not in checks:
        sys.exit(f"Name one of these checks: {', '.join(checks)}")
    with scratch_directory("wiber-check-") as directory, STACK:
        # A server without a store directory creates one in TMPDIR.
        os.environ["TMPDIR"] = directory
        try:
            prepare()
            checks[sys.argv[1]](*sys.argv[2:])
        except BaseException:
            for path in sorted(Path().glob("*.log"), key=os.path.getmtime):
                print(f"The end of {path}:\n{path.read_text()[-2_000:]}", file=sys.stderr)
            raise
