"""Ends the processes that a script started, before their files are removed.

A signal is not enough, because a process can still write until it has exited. A signal to a process
group is not enough either, because each node of `wiber cluster up` has a group of its own.
"""

import contextlib
import ctypes
import os
import pathlib
import signal
import tempfile

PR_SET_CHILD_SUBREAPER = 36


def adopt_orphans():
    """Makes this script the parent of each descendant whose own parent exits."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "Cannot become a subreaper")


def children(session):
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
            _, parent, _, its_session = pathlib.Path(f"/proc/{name}/stat").read_bytes().rpartition(b")")[2].split()[:4]
            if int(parent) == os.getpid() and session in (None, int(its_session)):
                yield int(name)


def kill_descendants(session=None):
    """Kills all descendants, or those in `session`, and waits for them. Call `adopt_orphans` before they start."""
    while pids := list(children(session)):
        for pid in pids:
            # Another thread may be waiting for the same child.
            with contextlib.suppress(ProcessLookupError, ChildProcessError):
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)


@contextlib.contextmanager
def scratch_directory(prefix):
    """Changes to a temporary directory. At the end, kills all descendants, and then removes it."""
    adopt_orphans()
    with tempfile.TemporaryDirectory(prefix=prefix) as directory:
        os.chdir(directory)
        try:
            yield directory
        finally:
            kill_descendants()
