"""The products and the loads of the chart, in its order, and the results of a run."""

import statistics
from collections import namedtuple

PRODUCTS = {
    "wiber": "Wiber",
    "rabbitmq": "RabbitMQ",
    "nats-sync": "nats-server, syncing",
    "floor": "The floor",
    "nats": "nats-server, not syncing",
}
# The microseconds that the slow disk adds to each sync.
SYNC_DELAY = 1_500

# generator/main.c explains the options.
Load = namedtuple("Load", "name title options has_slow_disk", defaults=[False])
LOADS = [
    Load("lone", "1 publisher", {}),
    Load("few", "16 publishers", {"connections": 16, "keys": 1_000}),
    Load("many", "200 publishers, 1 KiB", {"connections": 200, "keys": 1_000, "size": 1_024}),
    Load("topics", "200 publishers, 100 topics", {"connections": 200, "keys": 100, "topics": 100}),
    Load("pipeline", "Pipeline, 1,000 in flight", {"window": 1_000, "keys": 1_000}),
    Load("jobs", "Jobs, 50 workers", {"connections": 50, "keys": 100, "workers": 50, "pull": 1}),
    Load("large", "64 KiB, 50 in flight", {"window": 50, "size": 65_536}),
    Load("slow-lone", "Slow disk, 1 publisher", {}, True),
    Load("slow-few", "Slow disk, 16 publishers", {"connections": 16, "keys": 1_000}, True),
]


def applies(load, product):
    return product != "floor" or "workers" not in load.options


def cell_name(load, nodes, product):
    return f"{load.name}/{nodes}/{product}"


def outcome(results, load, nodes, product):
    """Returns the median rate of a cell, or a text that says why it has none.

    A cell has a rate or "failed" for each round.
    """
    samples = results["cells"].get(cell_name(load, nodes, product))
    if not samples:
        return "not run" if applies(load, product) else "no queues"
    return "failed" if "failed" in samples else statistics.median(samples)
