"""Turns raw results into the tables and the chart of the documentation."""

import itertools
import math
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
        self.goal = row.goals[nodes > 1] if self.is_first else None
        self.ratio = None
        if min(self.ours or 0, self.theirs or 0) > 0:
            self.ratio = self.ours / self.theirs if self.unit == "/s" else self.theirs / self.ours

    def median(self, server, figure):
        values = [sample[figure] for sample in self.result.get(server, []) if figure in sample]
        return statistics.median(values) if values and "error" not in self.result else None

    def verdict(self):
        if "error" in self.result:
            return "**failed to run**"
        if self.goal:
            text, is_met = number(self.goal), self.ratio >= self.goal
        elif self.figure == "last" and self.ours:
            limit = self.median("wiber", "first") / 2
            text, is_met = f"over {number(limit, self.unit)}", self.ours >= limit
        elif self.figure == "idle" or self.rival == "nats-sync":
            limit = 1 if self.figure == "idle" else 1.5 * self.median("disk", "p50") + 60
            text, is_met = f"under {number(limit, self.unit)}", self.ours < limit
        else:
            return ""
        return f"{text}, {'met' if is_met else '**missed**'}"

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
        return [title, *values, number(self.ratio), self.verdict(), *cpu]


def lines(results, nodes, rows=ROWS):
    found = [(row, results["rows"].get(f"{row.name}/{nodes}")) for row in rows]
    return [Line(row, figure, nodes, result) for row, result in found if result for figure in row.figures]


def table(heading, rows):
    rule = ["---"] + ["--:"] * (len(heading) - 1)
    return "\n".join("| " + " | ".join(cells) + " |" for cells in [heading, rule, *rows])


def comparison(results):
    columns = ["nats-server", "Wiber", "Ratio", "Goal", "CPU, nats-server", "CPU, Wiber"]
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


def chart(results):
    """Draws the ratios of throughput as bars, in one panel for each cluster size."""
    bars = [line for nodes in SIZES for line in lines(results, nodes) if line.figure == "rate" and line.ratio]
    titles = []
    for heading, rows in SECTIONS.items():
        if found := [row.title for row in rows if any(line.row is row for line in bars)]:
            titles += [heading, *found]
    unit = 250 / math.ceil(max([4] + [line.ratio for line in bars]))
    left, top, pitch = {1: 305, 3: 620}, 72, 26
    bottom = top + pitch * len(titles)
    shapes = []

    def text(x, y, words, style=""):
        shapes.append(f'<text x="{x}" y="{y}" {style}>{words}</text>')

    def mark(x, y, height, style):
        shapes.append(f'<path d="M{x:.1f} {y}v{height}" {style}/>')

    bold, dashed, goal = (
        'font-weight="600"',
        'stroke="#1f2328" stroke-dasharray="3"',
        'stroke="#bc4c00" stroke-width="3"',
    )
    text(16, 28, "Throughput of Wiber with fsync, as a multiple of nats-server without it", f'font-size="16" {bold}')
    for index, title in enumerate(titles):
        text(16, top + pitch * index + 17, title, bold if title in SECTIONS else "")
    for line in bars:
        x, y = left[line.nodes], top + pitch * titles.index(line.title)
        shapes.append(f'<rect x="{x}" y="{y + 5}" width="{line.ratio * unit:.1f}" height="16" fill="#6cb0f0"/>')
        text(x - 6, y + 17, f"{line.ratio:.1f}×", f'text-anchor="end" {bold}')
        if line.goal:
            mark(x + line.goal * unit, y + 3, 20, goal)
    for nodes, x in left.items():
        text(x, top - 10, SIZES[nodes], bold)
        mark(x + unit, top, bottom - top, dashed)
    for x, words, style in [(left[1], "nats-server", dashed), (left[1] + 120, "goal", goal)]:
        mark(x, bottom + 14, 16, style)
        text(x + 8, bottom + 26, words)
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="890" height="{bottom + 44}"'
            f' viewBox="0 0 890 {bottom + 44}"',
            'font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">',
            '<rect width="100%" height="100%" fill="#fff"/>',
            *shapes,
            "</svg>\n",
        ]
    )


def replace_marked(page, text):
    begin, end = "<!-- begin: written by ./dev bench -->", "<!-- end: written by ./dev bench -->"
    parts = re.split(f"{begin}.*{end}", page.read_text(), flags=re.DOTALL)
    if len(parts) != 2:
        raise SystemExit(f"Cannot update {page}. Add the lines {begin} and {end}.")
    page.write_text(f"{begin}\n\n{text}\n\n{end}".join(parts))


def write(results, docs):
    (docs / "images").mkdir(exist_ok=True)
    (docs / "images/benchmarks.svg").write_text(chart(results))
    image = "![The ratios of throughput in the tables below](images/benchmarks.svg)"
    replace_marked(docs / "benchmarks.md", f"{image}\n\n{comparison(results)}")
    replace_marked(docs / "scaling.md", costs(results))
