"""Measure workflows and the history of a queue, each against plain jobs in the same run.

The loads are one workflow with 100,000 jobs and a final one, 10,000 workflows of four steps, plain jobs in a queue with
a history, and a chain of 1,000 steps. docs/benchmarks.md#workflows has the method. The tables are printed in Markdown.
"""

import argparse
import resource
import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path

from comparison.jobs import KEYS, SECONDS_MAX, add_queue
from comparison.report import number, table
from comparison.rows import SIZES
from comparison.servers import Failure, run_main
from comparison.workloads import Bench, Target
from wibertests.rig.paths import ROOT
from wibertests.rig.web import HTTPClient

# The most steps that a workflow can have.
STEPS_MAX = 10_000
# The name that the generator gives to its first workflow.
FIRST_WORKFLOW = "0000000000"


@dataclass
class Load:
    """Plain jobs, and the options of the generator or of the queue that turn them into the measured load."""

    title: str
    plain: dict[str, int]
    workflows: dict[str, int] = field(default_factory=dict)
    settings: tuple[str, ...] = ()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench workflows", description=__doc__)
    add = parser.add_argument
    add("--part", choices=("fan-out", "small", "history", "chain"), help="run only this load")
    add("--nodes", type=int, choices=SIZES, default=3, help="the size of the cluster (default: 3)")
    add("--rounds", type=int, default=3, help="measure each rate this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply the numbers of jobs by this factor, such as 10")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def loads(bench: Bench) -> dict[str, Load]:
    many, few = bench.scaled(100_000), bench.scaled(10_000)
    return {
        "fan-out": Load(
            f"One workflow with {many:,} jobs, and a final one",
            {"messages": many + 1, "keys": 1},
            {"workflow": many + 1, "step": many},
        ),
        "small": Load(
            f"{few:,} workflows of four steps", {"messages": 4 * few, "keys": KEYS, "run": 4}, {"workflow": 4}
        ),
        "history": Load(
            f"{many:,} plain jobs with a history of 1,000",
            {"messages": many, "keys": KEYS},
            settings=("--history", "1000"),
        ),
    }


def require_workflow(target: Target, keys: int, size: int) -> None:
    """Fails unless the queue has treated the first jobs as one workflow."""
    subject = f"$JS.API.JOB.INFO.{target.prefix}.{'0' * len(str(keys - 1))}"
    [status] = target.cluster.ask([(subject, {"workflow": FIRST_WORKFLOW})])
    if sum(status["jobs"].values()) != size or status["jobs"]["blocked"]:
        raise Failure(f"a workflow of {size} jobs has ended with the status {status}")


def generator_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure_rate(bench: Bench, load: Load, is_plain: bool) -> tuple[float, float]:
    """Returns the finished jobs per second, and the share of one core that the generator has used."""
    target = add_queue(bench, "--key-in-flight", "unlimited", *(() if is_plain else load.settings))
    options = load.plain | ({} if is_plain else load.workflows)
    bench.settle()
    start, before = time.monotonic(), generator_seconds()
    sample = bench.publish(target, SECONDS_MAX, ids=1, workers=4, consumer="workers", **options)
    share = (generator_seconds() - before) / (time.monotonic() - start)
    if "workflow" in options:
        require_workflow(target, options["keys"], options["workflow"])
    target.cluster.delete_streams(target.names)
    return sample["processed"], share


def compare(bench: Bench, load: Load) -> list[str]:
    samples = [(is_plain, *measure_rate(bench, load, is_plain)) for is_plain in bench.turns((True, False))]
    own, plain = (statistics.median(rate for kind, rate, _ in samples if kind == wanted) for wanted in (False, True))
    busiest = max(share for _, _, share in samples)
    return [load.title, number(own, "/s"), number(plain, "/s"), number(own / plain), f"{busiest:.0%}"]


def log_counts(target: Target) -> tuple[float, float]:
    """Returns the queue's commit index, and the number of batches that its leader has synced."""
    leader = next(node for node in target.cluster.nodes if node.port == target.port)
    lines = HTTPClient(leader.http).ok("GET /metrics").body.decode().splitlines()
    own = f'topic="{target.prefix}"'
    index = next(line for line in lines if line.startswith("wiber_raft_commit_index{") and own in line)
    return float(index.split()[-1]), leader.metric("wiber_log_flushes_total")


def measure_chain(bench: Bench, is_plain: bool) -> list[str]:
    """Stores all jobs first, so that only their runs are counted."""
    steps = min(STEPS_MAX, bench.scaled(1_000))
    target = add_queue(bench)
    bench.publish(target, SECONDS_MAX, messages=steps, keys=1, ids=1, **({} if is_plain else {"workflow": steps}))
    bench.settle()
    before = log_counts(target)
    sample = bench.publish(target, SECONDS_MAX, messages=0, backlog=steps, workers=1, consumer="workers", pull=1)
    entries, batches = ((after - first) / steps for first, after in zip(before, log_counts(target)))
    if not is_plain:
        require_workflow(target, 1, steps)
    target.cluster.delete_streams(target.names)
    title = f"{steps:,} plain jobs" if is_plain else f"A chain of {steps:,} steps"
    return [title, number(sample["drain_rate"], "/s"), f"{batches:.2f}", f"{entries:.2f}"]


def main() -> None:
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    bench, size = Bench(options.nodes, options), SIZES[options.nodes]
    try:
        if rows := [compare(bench, load) for part, load in loads(bench).items() if options.part in (None, part)]:
            print(table([size, "Rate", "Plain jobs", "Ratio", "Generator's CPU"], rows), end="\n\n", flush=True)
        if options.part in (None, "chain"):
            rows = [measure_chain(bench, is_plain) for is_plain in (False, True)]
            print(table([f"{size}, one worker", "Rate", "Commits per job", "Log entries per job"], rows))
    finally:
        bench.stop()


if __name__ == "__main__":
    run_main(main)
