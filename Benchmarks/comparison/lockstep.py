"""Runs nodes under Callgrind in lock step, so that their work does not depend on the speed of the machine.

Requests are sent while all nodes are suspended. The nodes then run one at a time, each until it is idle. Their clocks
stand still meanwhile, and a sync ends only after the event loop has handled all of its input.
"""

import contextlib
import fcntl
import mmap
import signal
import threading
import time
from pathlib import Path

from comparison.costs import read_profile
from comparison.servers import PATIENCE, Failure, Testbed, new_folder, preloading, run
from wibertests.rig.checks import until
from wibertests.rig.nodes import Cluster

# Valgrind makes a node about fifty times slower.
TIMEOUT = 10 * PATIENCE


class Clock:
    """The clock of all nodes, in the file that stepped_clock.c describes."""

    def __init__(self, file):
        file.truncate(16)
        self.times = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        # A timed wait ends at once if its deadline has passed in real time, so this clock is a day ahead.
        self.times[0], self.times[1] = (int(now + 86_400) * 10**9 for now in (time.time(), time.monotonic()))
        self.microseconds = 0

    def now(self):
        """The nodes' time of day, in seconds since 1970."""
        return self.times[0] / 10**9

    def advance(self, microseconds):
        self.microseconds += microseconds
        for index in 0, 1:
            self.times[index] += microseconds * 1_000


def await_idle(node):
    """Waits until all threads sleep, and none has run between two observations."""
    deadline, before = time.monotonic() + TIMEOUT, None
    while time.monotonic() < deadline:
        node.assert_running()
        with contextlib.suppress(OSError):  # A thread may have ended.
            tasks = list(Path(f"/proc/{node.process.pid}/task").iterdir())
            is_asleep = all((task / "stat").read_text().rpartition(") ")[2][0] == "S" for task in tasks)
            times = is_asleep and [(task / "schedstat").read_text() for task in tasks]
            if times and times == before:
                return
            before = times
        time.sleep(0.001 if before else 0.01)
    raise Failure(f"{node.name} did not become idle")


class Lockstep(contextlib.ExitStack):
    """A cluster of Wiber. Its nodes run only within `running` and `step`."""

    def start(self, nodes, directory, app_settings=None, has_mqtt=False):
        """With `app_settings`, which are YAML, each node also has an application port."""
        options = new_folder("wiber", directory)
        self.folder = options["folder"]
        self.file = self.enter_context((self.folder / "clock").open("w+b"))
        self.clock = Clock(self.file)
        wrapper = preloading("stepped_clock", directory) + ["CLOCK_FILE=clock", "SWIFT_DETERMINISTIC_HASHING=1"]
        wrapper += ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=profile.%p"]
        # The default number of I/O threads and the default budgets depend on the machine.
        settings = "io_threads: 0\nmemory: 4GiB\n" + (app_settings or "")
        keys = ["app_port"] * bool(app_settings) + ["mqtt_port"] * has_mqtt
        self.nodes = Cluster(settings, nodes, keys=keys, wrapper=wrapper, **options).nodes
        self.testbed = self.enter_context(SlowTestbed(self.nodes))
        for node in self.nodes:
            node.freeze()
        with self.running():
            self.testbed.await_ready()

    @contextlib.contextmanager
    def resumed(self):
        for node in self.nodes:
            node.process.send_signal(signal.SIGCONT)
        yield
        for node in self.nodes:
            await_idle(node)
            node.freeze()

    @contextlib.contextmanager
    def running(self):
        """Lets the nodes run together. Time passes only while they are idle, so that no election times out."""
        ended = threading.Event()

        def tick():
            while not ended.wait(0.1):
                for node in self.nodes:
                    await_idle(node)
                self.clock.advance(50_000)

        with self.resumed():
            thread = threading.Thread(target=tick, daemon=True)
            thread.start()
            try:
                yield
            finally:
                ended.set()
                thread.join()

    def step(self):
        """Lets each node handle its input, and then complete its syncs."""
        for node in self.nodes:
            fcntl.flock(self.file, fcntl.LOCK_EX)
            node.process.send_signal(signal.SIGCONT)
            await_idle(node)
            fcntl.flock(self.file, fcntl.LOCK_UN)
            await_idle(node)
            node.freeze()

    def control(self, option):
        with self.resumed():
            run("callgrind_control", option, *(node.process.pid for node in self.nodes), timeout=TIMEOUT)

    def count(self, action, saved):
        """Returns the instructions of all nodes during `action`, and keeps their profiles in `saved`.NODE."""
        self.control("--instr=on")
        action()
        self.control("--dump")
        total = 0
        for node in self.nodes:
            profile = self.folder / f"profile.{node.process.pid}.1"
            total += read_profile(profile.replace(f"{saved}.{node.name}"))[0]
        return total


class SlowTestbed(Testbed):
    """A testbed whose nodes become ready only once their clock runs."""

    def probe(self):
        pass

    def await_ready(self):
        until(lambda: all(node.is_ready() for node in self.nodes), "the nodes to be ready", TIMEOUT)

    def ask(self, requests, timeout=TIMEOUT):
        return super().ask(requests, timeout)
