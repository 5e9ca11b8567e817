"""Runs a platform in new namespaces, so that it cannot change the host and ends with the test."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from wibertests.rig.paths import ROOT
from wibertests.rig.scratch import scratch_directory

INSTALLED = ROOT / ".build/platforms"
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
START = time.monotonic()


def isolated(script, *arguments):
    """Returns the command that runs a script of this folder as process 1 of new namespaces."""
    options = "--net --mount --pid --cgroup --uts --ipc --fork --kill-child --mount-proc --propagation=private"
    return ["unshare", *options.split(), "sh", Path(__file__).with_name(script), *arguments]


@contextlib.contextmanager
def workspace():
    """Changes to a temporary directory, and removes it even after SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("Terminated"))
    os.umask(0o022)
    with scratch_directory("wiber-platform-") as directory:
        yield Path(directory)


def attempt(*command, **options):
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=900, **options)


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    result = attempt(*command, **options)
    assert result.returncode == 0, f"{' '.join(result.args)}: {result.stdout}{result.stderr}"
    return result.stdout.strip()


def wait_for(description, condition, seconds=300):
    """Polls only once a second, because most conditions start a process."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"Timed out waiting for {description}"
        time.sleep(1)
    return value


def passed(fact):
    print(f"{time.monotonic() - START:4.0f} s  {fact}", flush=True)
