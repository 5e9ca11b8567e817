"""Formats numbers and tables, and the results of `./dev bench sizing`."""

import itertools
import re
import statistics
import textwrap

from comparison.rows import ROWS, SECTIONS, SIZES

# The unit of each figure, and what it adds to the row's title. All other figures are latencies.
FIGURES = {
    "rate": ("/s", ""),
    "processed": ("/s", ", processed"),
    "worst": ("/s", ", worst second"),
    "first": ("/s", ", first million"),
    "last": ("/s", ", last million"),
    "peak": (" MiB", ", peak memory"),
    "failed": ("", ", failed publishes"),
    "duplicates": ("", ", resent and found to be duplicates"),
    "idle": ("%", ", CPU"),
    "memory": (" KiB", ", memory for each"),
}


def number(value, unit=""):
    """Formats a value with three significant digits."""
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return (f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}") + unit


class Line:
    """One figure of one row, on a cluster of one size."""

    def __init__(self, row, figure, nodes, result):
        self.row, self.figure, self.nodes, self.result = row, figure, nodes, result
        self.unit, label = FIGURES.get(figure, (" µs", f", {figure}"))
        self.title = row.title + label
        self.is_first = figure == row.figures[0]
        self.rival = "nats-sync" if "nats-sync" in result else "nats"
        self.ours, self.theirs = self.median("wiber", figure), self.median(self.rival, figure)
        self.ratio = None
        if min(self.ours or 0, self.theirs or 0) > 0:
            self.ratio = self.ours / self.theirs if self.unit == "/s" else self.theirs / self.ours

    def median(self, server, figure):
        values = [sample[figure] for sample in self.result.get(server, []) if figure in sample]
        return statistics.median(values) if values and "error" not in self.result else None

    def cells(self):
        notes = []
        if offered := self.median("wiber", "offered"):
            notes.append(f"{number(offered)}/s")
        if granted := self.median("wiber", "granted"):
            notes.append(f"nats-server grants {number(self.median(self.rival, 'granted'))}, Wiber {number(granted)}")
        if sync := self.median("disk", self.figure):
            notes.append(f"the disk's floor: {number(sync)} µs")
        title = f"{self.title} ({'; '.join(notes)})" if notes else self.title
        values = [number(value, self.unit) for value in (self.theirs, self.ours)]
        cpu = [number(self.median(server, "cpu"), " µs") if self.is_first else "" for server in (self.rival, "wiber")]
        return [title, *values, "**failed**" if "error" in self.result else number(self.ratio), *cpu]


def lines(results, nodes, rows=ROWS):
    found = [(row, results["rows"].get(f"{row.name}/{nodes}")) for row in rows]
    return [Line(row, figure, nodes, result) for row, result in found if result for figure in row.figures]


def table(heading, rows):
    rule = ["---"] + ["--:"] * (len(heading) - 1)
    return "\n".join("| " + " | ".join(cells) + " |" for cells in [heading, rule, *rows])


def comparison(results):
    columns = ["nats-server", "Wiber", "Ratio", "CPU, nats-server", "CPU, Wiber"]
    parts = [textwrap.fill(results["setup"], 120)]
    for heading, rows in SECTIONS.items():
        cells = {name: [line.cells() for line in lines(results, nodes, rows)] for nodes, name in SIZES.items()}
        if tables := [table([name, *columns], found) for name, found in cells.items() if found]:
            parts += [f"### {heading}", *tables]
    return "\n\n".join(parts)


def costs(results):
    rows = {}
    for row, nodes in itertools.product(ROWS, SIZES):
        for line in lines(results, nodes, [row]):
            if line.figure in ("idle", "memory"):
                rows.setdefault(line.title, {})[nodes] = number(line.ours, line.unit)
            elif line.figure == "rate" or line.rival == "nats-sync":
                title = line.row.title.removesuffix(", both syncing") + ", CPU per message"
                rows.setdefault(title, {})[nodes] = number(line.median("wiber", "cpu"), " µs")
    cells = [[title] + [values.get(nodes, "") for nodes in SIZES] for title, values in rows.items()]
    return textwrap.fill(results["setup"], 120) + "\n\n" + table(["Cost", *SIZES.values()], cells)


def replace_marked(page, command, text):
    begin, end = f"<!-- begin: written by {command} -->", f"<!-- end: written by {command} -->"
    parts = re.split(f"{begin}.*{end}", page.read_text(), flags=re.DOTALL)
    if len(parts) != 2:
        raise SystemExit(f"Cannot update {page}. Add the lines {begin} and {end}.")
    page.write_text(f"{begin}\n\n{text}\n\n{end}".join(parts))
