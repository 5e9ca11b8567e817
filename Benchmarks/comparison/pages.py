"""Writes the results of `./dev bench` into docs/benchmarks.md and the README."""

import json
import textwrap

from comparison import chart
from comparison.loads import measured, outcome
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


def summary(results):
    loads, products = measured(results, [3])
    products.pop("floor", None)
    rows = [cells(results, load, 3, products) for load in loads]
    return table(["Three nodes, per second", *products.values()], rows) + "\n\n" + setup(results)


def write(results, root):
    (root / "Benchmarks/results.json").write_text(json.dumps(results, indent=1) + "\n")
    (root / "docs/images/benchmarks.svg").write_text(chart.draw(results))
    image = "![A bar chart of the rates in the two tables below](images/benchmarks.svg)"
    replace_marked(root / "docs/benchmarks.md", "./dev bench", f"{image}\n\n{tables(results)}")
    replace_marked(root / "README.md", "./dev bench", summary(results))
