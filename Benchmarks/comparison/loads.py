"""The products and the loads of the chart, in its order, and the results of a run."""

import itertools
import statistics
from collections import namedtuple

PRODUCTS = {
    "wiber": "Wiber",
    "rabbitmq": "RabbitMQ",
    "nats-sync": "nats-server, syncing",
    "redis": "Redis, syncing",
    "floor": "The floor",
    "nats": "nats-server, not syncing",
}
# The microseconds that the slow disk adds to each sync.
SYNC_DELAY = 1_500

# generator/main.c explains the options. `kind` is "messages", "jobs" or "keys".
Load = namedtuple("Load", "name title options kind has_slow_disk", defaults=["messages", False])
KEYS = {"connections": 64, "keys": 10_000, "ids": 0}
LOADS = [
    Load("lone", "1 publisher", {}),
    Load("few", "16 publishers", {"connections": 16, "keys": 1_000}),
    Load("many", "200 publishers, 1 KiB", {"connections": 200, "keys": 1_000, "size": 1_024}),
    Load("topics", "200 publishers, 100 topics", {"connections": 200, "keys": 100, "topics": 100}),
    Load("pipeline", "Pipeline, 1,000 in flight", {"window": 1_000, "keys": 1_000}),
    Load("jobs", "Jobs, 50 workers", {"connections": 50, "keys": 100, "workers": 50, "pull": 1}, "jobs"),
    Load("put", "Keys, 64 writers", KEYS, "keys"),
    Load("get", "Keys, 64 readers", KEYS | {"get": 1}, "keys"),
    Load("large", "64 KiB, 50 in flight", {"window": 50, "size": 65_536}),
    Load("slow-lone", "Slow disk, 1 publisher", {}, has_slow_disk=True),
    Load("slow-few", "Slow disk, 16 publishers", {"connections": 16, "keys": 1_000}, has_slow_disk=True),
]


def obstacle(load, nodes, product):
    """Returns the text of a cell that is never measured, or `None`."""
    if product == "redis" and load.kind == "messages":
        return ""
    if product == "redis" and nodes > 1:
        return "one node only"
    if product in ("floor", "rabbitmq") and load.kind == "keys":
        return "no keys"
    return "no queues" if product == "floor" and load.kind == "jobs" else None


def measured(results, sizes):
    """Returns the loads and the products that have a result on clusters of these sizes."""
    cells = [cell for cell in itertools.product(LOADS, sizes, PRODUCTS) if cell_name(*cell) in results["cells"]]
    loads = [load for load in LOADS if any(cell[0] is load for cell in cells)]
    return loads, {name: title for name, title in PRODUCTS.items() if any(cell[2] == name for cell in cells)}


def cell_name(load, nodes, product):
    return f"{load.name}/{nodes}/{product}"


def outcome(results, load, nodes, product):
    """Returns the median rate of a cell, or a text that says why it has none.

    A cell has a rate or "failed" for each round.
    """
    samples = results["cells"].get(cell_name(load, nodes, product))
    if not samples:
        text = obstacle(load, nodes, product)
        return "not run" if text is None else text
    return "failed" if "failed" in samples else statistics.median(samples)
