"""Measure a job queue: its rate, the time of a status, and the cost of waiting retries.

The part `rate` publishes and runs 200,000 jobs with IDs and 100 keys. It compares a queue with a work-queue topic whose
keyed consumer has the same limits. The part `backlog` stores a million jobs, and asks for the status of random ones.
It then fails every job once, and kills the leader. A single node is restarted. The part `forms` compares an empty queue
with one that stores a million delayed jobs and 100,000 scattered dead ones. The tables are printed in Markdown.
"""

import argparse
import json
import random
import re
import statistics
import time
from pathlib import Path

from comparison.report import number, table
from comparison.rows import SIZES
from comparison.servers import Failure, Requester, retry, run
from comparison.workloads import Bench, Target
from wibertests.rig.connection import Message
from wibertests.rig.paths import BINARY, ROOT

KEYS = 100
SECONDS_MAX = 900
# The generator derives the key and the ID of a job from its number with these.
KEY_STRIDE = 104_729
ID_START = "5f0c9a7e-31d4-4b6e-9c28-d7"
WORKERS = {"workers": 4, "consumer": "workers", "keys": KEYS}


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench jobs", description=__doc__)
    add = parser.add_argument
    add("--part", choices=("rate", "backlog", "forms"), help="run only this part")
    add("--nodes", type=int, choices=SIZES, default=3, help="the size of the cluster (default: 3)")
    add("--rounds", type=int, default=3, help="measure each rate this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply the numbers of jobs by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def add_queue(bench, *settings):
    cluster = bench.cluster("wiber")
    name = f"q{next(cluster.numbers)}"
    run(
        BINARY,
        "queue",
        "add",
        name,
        "--key",
        "subject:3",
        "--retry",
        "24h",
        *settings,
        "--server",
        cluster.nodes[0].url,
    )
    return Target(cluster, name, [name], cluster.leader_port(name))


def add_keyed_consumer(bench):
    cluster = bench.cluster("wiber")
    name = f"t{next(cluster.numbers)}"
    stream = {"name": name, "subjects": [f"{name}.>"], "num_replicas": bench.nodes}
    stream |= {"retention": "workqueue", "duplicate_window": 3_600 * 10**9}
    cluster.ask([(f"$JS.API.STREAM.CREATE.{name}", stream)])
    metadata = {"wiber.key": "subject:3", "wiber.key.in_flight": "100"}
    limits = {"max_ack_pending": 10_000, "max_deliver": 20, "ack_wait": 60 * 10**9}
    cluster.add_consumers(name, ["workers"], metadata=metadata, **limits)
    return Target(cluster, name, [name], cluster.leader_port(name))


def measure_rates(bench):
    rates = {add_queue: [], add_keyed_consumer: []}
    for create in bench.turns(tuple(rates)):
        target = create(bench)
        bench.settle()
        sample = bench.publish(target, SECONDS_MAX, messages=bench.scaled(200_000), ids=1, **WORKERS)
        rates[create].append(sample["processed"])
        target.cluster.delete_streams(target.names)
    queue, keyed = map(statistics.median, rates.values())
    return [
        ["Rate of a queue", number(queue, "/s")],
        ["Rate of a keyed consumer", number(keyed, "/s")],
        ["Ratio", number(queue / keyed)],
    ]


def measure_status(target, total):
    times = []
    with Requester(target.port) as client:
        for job in random.sample(range(total), min(total, 1_000)):
            subject = f"$JS.API.JOB.INFO.{target.prefix}.{job * KEY_STRIDE % KEYS:02}"
            start = time.monotonic()
            client.publish(subject, {"id": f"{ID_START}{job:010}"}, client.inbox)
            status = client.reply()
            times.append(1_000 * (time.monotonic() - start))
            if status["state"] != "waiting":
                raise Failure(f"a waiting job has the status {status}")
    cuts = statistics.quantiles(times, n=100, method="inclusive")
    return [[f"Status among {total:,} jobs, p{rank}", number(cuts[rank - 1], " ms")] for rank in (50, 99)]


def run_new_job(queue, port):
    with Requester(port, timeout=0.5) as client:
        client.publish(f"{queue}.000.{random.getrandbits(32)}", "x", client.inbox)
        client.reply()
        client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{queue}.workers", {"batch": 1}, client.inbox)
        job = client.next(5)
        if not isinstance(job, Message) or not job.reply:
            raise Failure(f"a pull got no job: {job}")


def measure_retries(bench, target, total):
    cluster, queue = target.cluster, target.prefix
    before = cluster.resident_bytes()
    bench.publish(target, SECONDS_MAX, messages=1, backlog=total, fail=1, **WORKERS)
    bench.settle()
    # The generator exits without answering its last jobs, so the count is a little lower than the total.
    count = cluster.ask([(f"$JS.API.QUEUE.INFO.{queue}", None)])[0]["jobs"]["retrying"]
    rows = [["Waiting retries", f"{count:,}"]]
    port = cluster.leader_port(queue)
    for node, old, new in zip(cluster.nodes, before, cluster.resident_bytes()):
        role = "the leader" if node.port == port else "a follower"
        rows.append([f"Added resident memory of {role}, with caches", number((new - old) / 2**20, " MiB")])
    return [*rows, measure_failover(target)]


def measure_failover(target):
    cluster, queue = target.cluster, target.prefix
    port = cluster.leader_port(queue)
    leader, *followers = sorted(cluster.nodes, key=lambda node: node.port != port)
    start = time.monotonic()
    leader.kill()
    survivor = followers[0] if followers else leader.start()
    retry(lambda: run_new_job(queue, survivor.port), patience=120)
    return ["From the leader's death until a new job runs", number(time.monotonic() - start, " s")]


def add_jobs(client, queue, count, headers=None):
    for job in range(count):
        client.publish(f"{queue}.000.{job % KEYS:02}", "x" * 128, client.inbox, headers)
    for _ in range(count):
        client.reply()


def add_forms(bench, target):
    """Stores delayed and dead jobs in a thousand portions, with finished jobs between them."""
    queue, count = target.prefix, 2 * bench.scaled(100)
    with Requester(target.port) as client:
        for _ in range(1_000):
            add_jobs(client, queue, bench.scaled(1_000), {"Wiber-Delay": "24h"})
            add_jobs(client, queue, count)
            client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{queue}.workers", {"batch": count}, client.inbox)
            for job in range(count):
                client.publish(client.next().reply, "+TERM" if job % 2 else "+ACK")


def written_bytes(cluster):
    texts = [Path(f"/proc/{process.pid}/io").read_text() for process in cluster.processes]
    return sum(int(re.search(r"^write_bytes: (\d+)", text, re.MULTILINE)[1]) for text in texts)


def measure_forms(bench):
    empty, full = (add_queue(bench, "--attempts", "1", "--dedup-window", "1s") for _ in range(2))
    add_forms(bench, full)
    cluster = full.cluster
    rates, writes = {empty.prefix: [], full.prefix: []}, {empty.prefix: 0, full.prefix: 0}
    for target in bench.turns((empty, full)):
        time.sleep(2)  # The IDs of the last round must leave the deduplication window.
        before = written_bytes(cluster)
        sample = bench.publish(target, SECONDS_MAX, messages=bench.scaled(500_000), ids=1, **WORKERS)
        rates[target.prefix].append(sample["processed"])
        writes[target.prefix] += written_bytes(cluster) - before
    jobs = cluster.ask([(f"$JS.API.QUEUE.INFO.{full.prefix}", None)])[0]["jobs"]
    without, beside = map(statistics.median, rates.values())
    time.sleep(60 * min(1, bench.scale))  # The bound on disk use holds a minute after the last write.
    topics = json.loads(run(BINARY, "topic", "ls", "--json", "--server", cluster.nodes[0].url))
    topic = next(topic for topic in topics if topic["name"] == full.prefix)
    return [
        ["Delayed jobs", f"{jobs['delayed']:,}"],
        ["Dead jobs", f"{jobs['dead']:,}"],
        ["Rate of an empty queue", number(without, "/s")],
        ["Rate beside them, as a ratio", number(beside / without)],
        ["Bytes written beside them, as a ratio", number(writes[full.prefix] / max(1, writes[empty.prefix]))],
        ["Size on disk, as a ratio to the live data", number(topic["disk"]["total_bytes"] / topic["bytes"])],
        measure_failover(full),
    ]


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    bench = Bench(options.nodes, options)

    def show(rows):
        print(table([SIZES[options.nodes], "Result"], rows), end="\n\n", flush=True)

    try:
        if options.part in (None, "rate"):
            show(measure_rates(bench))
            # Memory that the first part has freed would hide that of the retries.
            bench.stop()
        if options.part in (None, "backlog"):
            target = add_queue(bench)
            total = bench.publish(target, SECONDS_MAX, messages=bench.scaled(1_000_000), keys=KEYS, ids=1)["messages"]
            bench.settle()
            show(measure_status(target, total))
            show(measure_retries(bench, target, total))
            bench.stop()
        if options.part in (None, "forms"):
            show(measure_forms(bench))
    finally:
        bench.stop()


if __name__ == "__main__":
    main()
