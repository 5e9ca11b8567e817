"""Writes the results of `./dev bench` into docs/benchmarks.md and the README."""

import json
import textwrap
from typing import Any

from comparison import chart
from comparison.loads import PRODUCTS, Load, measured, outcome
from comparison.report import replace_marked, table
from comparison.rows import SIZES

# The real servers that sync. Wiber is last, so that it loses a tie.
SYNCING = ("rabbitmq", "nats-sync", "redis", "wiber")


def setup(results):
    rounds = f", and is the median of {results['rounds']} rounds" if results["rounds"] > 1 else ""
    text = f"Measured in one run on {results['machine']}: {', '.join(results['versions'])}."
    text += f" Each figure covers {results['seconds']:g} seconds of publishing{rounds}."
    return textwrap.fill(text, 120, break_on_hyphens=False)


def cells(results, load, nodes, products):
    """Formats the rates of one load. The highest rate among the real servers that sync is bold."""
    rates = {product: outcome(results, load, nodes, product) for product in products}
    texts = {product: chart.label(rate) for product, rate in rates.items()}
    if rivals := [product for product in SYNCING if not isinstance(rates.get(product, ""), str)]:
        best = max(rivals, key=rates.get)
        texts[best] = f"**{texts[best]}**"
    return [load.title, *texts.values()]


def share_of_floor(results, load, nodes):
    ours, floor = (outcome(results, load, nodes, product) for product in ("wiber", "floor"))
    return "" if isinstance(ours, str) or isinstance(floor, str) else f"{ours / floor:.0%}"


def tables(results):
    parts = [setup(results)]
    for nodes, title in SIZES.items():
        loads, products = measured(results, [nodes])
        if rows := [[*cells(results, load, nodes, products), share_of_floor(results, load, nodes)] for load in loads]:
            parts.append(table([f"{title}, per second", *products.values(), "Wiber ÷ floor"], rows))
    return "\n\n".join(parts)


def against_fastest(results: dict[str, Any], load: Load, nodes: int) -> list[str]:
    """Formats Wiber's rate, and that of the fastest other server that syncs, with its name."""
    rates = {product: outcome(results, load, nodes, product) for product in SYNCING if product != "wiber"}
    # A peer without a result could be the fastest.
    if missing := [peer for peer, rate in rates.items() if rate in ("failed", "not run")]:
        peer = missing[0]
        ours, theirs = chart.label(outcome(results, load, nodes, "wiber")), rates[peer]
    else:
        peer = max((peer for peer, rate in rates.items() if not isinstance(rate, str)), key=rates.__getitem__)
        _, ours, theirs = cells(results, load, nodes, ["wiber", peer])
    return [ours, f"{PRODUCTS[peer].removesuffix(', syncing')}: {theirs}"]


def summary(results):
    loads, _ = measured(results, SIZES)
    rows = [[load.title, *against_fastest(results, load, 1), *against_fastest(results, load, 3)] for load in loads]
    heading = ["Per second", "Wiber, one node", "Fastest peer", "Wiber, three nodes", "Fastest peer"]
    return table(heading, rows) + "\n\n" + setup(results)


def write(results, root):
    (root / "Benchmarks/results.json").write_text(json.dumps(results, indent=1) + "\n")
    (root / "docs/images/benchmarks.svg").write_text(chart.draw(results))
    image = "![A bar chart of the rates in the two tables below](images/benchmarks.svg)"
    replace_marked(root / "docs/benchmarks.md", "./dev bench", f"{image}\n\n{tables(results)}")
    replace_marked(root / "README.md", "./dev bench", summary(results))
