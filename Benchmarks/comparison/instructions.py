"""Count the instructions for each message, and fail if a count is more than a tenth above its baseline.

The nodes run in lock step under Callgrind, so the counts hardly depend on the machine's speed or load. They do depend
on the compiler, the build and the kind of processor. Set WIBER_BINARY to measure an existing binary.
"""

import argparse
import itertools
import json
import select
import socket
import sys
from collections import namedtuple
from pathlib import Path

from comparison.lockstep import TIMEOUT, Lockstep
from comparison.report import table
from comparison.servers import Failure, Requester, run, run_main
from wibertests.rig.connection import Message
from wibertests.rig.paths import BINARY, ROOT

BASELINE = ROOT / "Benchmarks/instructions.json"
RISE_PERCENT_MAX = 10
STEPS_MAX = 100
STEP_MICROSECONDS = 500

# In each round, every connection publishes `window` messages, and every worker finishes one job.
Load = namedtuple("Load", "rounds nodes connections window topics size workers", defaults=[1, 1, 1, 1, 256, 0])
LOADS = {
    "lone": Load(200),
    "many": Load(10, connections=200, size=1_024),
    "topics": Load(10, connections=200, topics=100),
    "topics-replicated": Load(6, nodes=3, connections=200, topics=100),
    # A round has to fit into the socket buffer of a suspended node.
    "pipeline": Load(40, window=100),
    "jobs": Load(16, connections=50, workers=50),
}


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev soak costs", description=__doc__)
    add = parser.add_argument
    add("--record", action="store_true", help="save the counts as the baseline, in Benchmarks/instructions.json")
    add("--loads", nargs="+", choices=LOADS, default=LOADS, metavar="NAME", help="run only some of: %(choices)s")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data and Callgrind's profiles here")
    return parser.parse_args()


class Clients:
    """The publishers and the workers of one load."""

    def __init__(self, cluster, load):
        self.cluster, self.load, self.numbers = cluster, load, itertools.count()
        testbed = cluster.testbed
        if load.workers:
            self.prefix = "jobs"
            run(BINARY, "queue", "add", "jobs", "--server", cluster.nodes[0].url, timeout=TIMEOUT)
        else:
            self.prefix, _ = testbed.add_streams(load.topics, has_keys=True)
        self.publishers, self.workers = (
            [cluster.enter_context(Requester(testbed.port, TIMEOUT)) for _ in range(count)]
            for count in (load.connections, load.workers)
        )

    def await_replies(self, connections):
        sockets = [connection.socket for connection in connections]
        for _ in range(STEPS_MAX):
            self.cluster.clock.advance(STEP_MICROSECONDS)
            self.cluster.step()
            if len(select.select(sockets, [], [], 0)[0]) == len(sockets):
                return
        raise Failure(f"a request had no reply after {STEPS_MAX} steps")

    def cork(self, is_corked):
        """Joins small writes, of which TCP would hold back a varying number until the node reads."""
        for publisher in self.publishers:
            publisher.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, is_corked)

    def publish(self):
        self.cork(True)
        senders = self.publishers * self.load.window
        for publisher, number in zip(senders, self.numbers):
            subject = f"{self.prefix}.{number % self.load.topics:03}.{number % 100:02}"
            headers = {"Nats-Msg-Id": f"{number:036}", "traceparent": f"00-{number:032}-{number:016}-01"}
            publisher.publish(subject, "x" * self.load.size, publisher.inbox, headers)
        self.cork(False)
        self.await_replies(self.publishers)
        for publisher in senders:
            publisher.reply()

    def work(self):
        for worker in self.workers:
            worker.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.workers", {"batch": 1, "expires": 10**9}, worker.inbox)
        self.await_replies(self.workers)
        for worker in self.workers:
            job = worker.next()
            if not isinstance(job, Message) or not job.reply:
                raise Failure(f"a pull got no job: {job}")
            # The node reads this with the publishes of the next round.
            worker.publish(job.reply)

    def run(self, rounds):
        for _ in range(rounds):
            self.publish()
            if self.workers:
                self.work()


def measure(name, directory):
    """Returns the instructions of all nodes for each message or job."""
    load = LOADS[name]
    with Lockstep() as cluster:
        cluster.start(load.nodes, directory)
        with cluster.running():
            clients = Clients(cluster, load)
        clients.run(3)
        total = cluster.count(lambda: clients.run(load.rounds), directory / f"callgrind.{name}")
    count = round(total / (load.rounds * load.connections * load.window))
    print(f"{name}: {count:,}", file=sys.stderr)
    return count


def problems(counts, baseline):
    """Yields a sentence for each count that fails the check."""
    for name, count in counts.items():
        if count <= 0:
            yield f"Callgrind counted nothing for '{name}'."
        elif name not in baseline:
            yield f"The load '{name}' has no baseline."
        elif count * 100 > baseline[name] * (100 + RISE_PERCENT_MAX):
            yield f"The load '{name}' needs {count / baseline[name] - 1:.1%} more instructions than its baseline."


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    baseline = json.loads(BASELINE.read_text())
    counts = {name: measure(name, options.directory.resolve()) for name in options.loads}
    rows = []
    for name, count in counts.items():
        old = baseline.get(name)
        rows.append([name, f"{count:,}", *([f"{old:,}", f"{count / old - 1:+.1%}"] if old else ["", ""])])
    print(table(["Load", "Instructions for each message", "Baseline", "Change"], rows))
    if options.record:
        BASELINE.write_text(json.dumps(baseline | counts, indent=1) + "\n")
    elif found := list(problems(counts, baseline)):
        advice = f"The profiles are in {options.directory}. To accept the counts, run ./dev soak costs --record."
        sys.exit("\n".join([*found, advice]))


if __name__ == "__main__":
    run_main(main)
