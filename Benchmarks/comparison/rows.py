"""The rows of `./dev bench sizing`, in the order of the report."""

from collections import namedtuple
from functools import partial

from comparison import workloads
from comparison.workloads import add_connections, add_consumers, add_topics, consume, core, idle, stored

SIZES = {1: "One node", 3: "Three nodes"}

# `sizes` has the numbers of nodes on which the row runs, and `settings` the options of its clusters.
Row = namedtuple("Row", "name title workload figures sizes settings", defaults=[["rate"], tuple(SIZES), {}])

WITH_IDS = {"ids": 1, "size": 256}
TYPICAL = WITH_IDS | {"window": 1_000, "keys": 10_000}


def application(**load):
    return partial(stored, **{"seconds": 3, "size": 256} | load)


APPLICATIONS = [
    Row("ids", "IDs and headers", application(**TYPICAL)),
    Row("ids-follower", "IDs, through a follower", application(**TYPICAL, via_follower=True), sizes=[3]),
    Row(
        "ids-topics",
        "IDs, 20 topics, 20 publishers",
        application(ids=1, connections=20, window=20, topics=20, keys=1_000),
    ),
    Row("ids-4k", "IDs, 4 KiB", application(ids=1, window=200, size=4_096)),
    Row(
        "ids-workers",
        "IDs, four workers at the same time",
        application(ids=1, window=200, workers=4),
        ["rate", "processed"],
    ),
    Row(
        "last-value",
        "Last value of 100,000 keys",
        application(window=200, keys=100_000, stream={"max_msgs_per_subject": 1}),
    ),
    Row(
        "ids-latency",
        "IDs, from publish to worker",
        partial(workloads.to_worker, **WITH_IDS, seconds=5, rate=10_000, workers=2),
        ["p99", "p50"],
    ),
    Row("ids-tls", "IDs, TLS and a restricted user", application(**TYPICAL), settings={"is_secure": True}),
]

LONG_RUNS = [
    Row(
        "long-retention",
        "IDs, five minutes with retention",
        partial(workloads.sustained, **TYPICAL, seconds=300, max_bytes=1 << 30),
        figures=["rate", "worst", "peak", "failed"],
        sizes=[3],
    ),
    Row(
        "long-ids",
        "30 million IDs in the window",
        partial(workloads.many_ids, **TYPICAL, messages=30_000_000, max_bytes=256 << 20),
        figures=["rate", "first", "last", "worst", "peak", "duplicates"],
        sizes=[1],
    ),
]

LARGE_MESSAGES = [
    Row(
        "stored-8m",
        "Stored, 8 MiB, window 4",
        partial(stored, seconds=3, size=8 << 20, window=4),
        settings={"max_payload": 8 << 20},
    ),
    Row("stored-64k", "Stored, 64 KiB, window 100", partial(stored, size=65_536, window=100)),
]

BURSTS = [
    Row("stored-5000", "Stored, window 5,000", stored),
    Row("stored-8x1000", "Stored, 8 connections, window 1,000", partial(stored, connections=8, window=1_000)),
    Row("stored-100", "Stored, window 100", partial(stored, window=100)),
    Row("stored-64x1", "Stored, 64 connections, window 1", partial(stored, connections=64, window=1)),
    Row("stored-1k", "Stored, 1 KiB, window 5,000", partial(stored, size=1_024)),
    Row("stored-topics", "Stored, 100 topics, window 5,000", partial(stored, topics=100)),
    Row("fast-100", "Fast ingest, flow 100", partial(workloads.fast_ingest, flow=100)),
    Row("fast-2500", "Fast ingest, flow 2,500", partial(workloads.fast_ingest, flow=2_500)),
    Row("core-publish", "Core, publish only", partial(core, "pub live", 3_000_000)),
    Row("core-1to1", "Core, 1 to 1", partial(core, "pubsub live", 1_000_000)),
    Row("core-1to8", "Core, 1 to 8", partial(core, "pubsub live --subscribers 8", 200_000)),
    Row("consume-ordered", "Ordered consumer", partial(consume, "ordered", 300_000)),
    Row("consume-pull", "Pull consumer, batches of 500", partial(consume, "pull --batch 500", 150_000)),
]

LATENCY_AND_IDLE = [
    Row("latency-request", "Core request and reply", partial(core, "request echo", 3_000), ["p50"]),
    Row("latency-half", "Stored at half load", workloads.half_load, figures=["p50", "p99", "p99.9"]),
    Row("latency-sync", "Stored, window 1, both syncing", workloads.one_at_a_time, ["p50"]),
    Row("idle-topics", "1,000 idle topics", partial(idle, add_topics, 3), figures=["idle", "memory"]),
    Row("idle-consumers", "1,000 idle consumers", partial(idle, add_consumers, 0.25), figures=["memory"]),
    Row("idle-connections", "1,000 idle connections", partial(idle, add_connections, 0.25), figures=["memory"]),
]

SECTIONS = {
    "With IDs and headers": APPLICATIONS,
    "Long runs": LONG_RUNS,
    "Large messages": LARGE_MESSAGES,
    "The best case: bursts without headers": BURSTS,
    "Latency without headers, and idle costs": LATENCY_AND_IDLE,
}
ROWS = [row for rows in SECTIONS.values() for row in rows]
