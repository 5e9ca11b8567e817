"""Draws the results of `./dev bench` as an SVG, with a group of bars for each load and cluster size."""

from comparison.loads import measured, obstacle, outcome
from comparison.report import number
from comparison.rows import SIZES

WIDTH, MARGIN, TOP, BAR_PITCH, BAR_LENGTH_MAX, GAP = 880, 20, 94, 15, 220, 16
# The left edge of the bars for each cluster size.
LEFT = {1: 290, 3: 585}
BOLD, MUTED = 'font-weight="600"', 'fill="#59636e"'
BARS = {
    "wiber": 'fill="#0969da"',
    "rabbitmq": 'fill="#e69f00"',
    "nats-sync": 'fill="#009e73"',
    "redis": 'fill="#cc79a7"',
    "floor": 'fill="#c4cbd3"',
    "nats": 'fill="none" stroke="#009e73"',
}


def label(rate):
    return rate if isinstance(rate, str) else number(rate)


def text(x, y, words, style, size=12):
    return f'<text x="{x:.0f}" y="{y}" font-size="{size}" {style}>{words}</text>'


def bars(rates, x, top):
    highest = max((rate for rate in rates.values() if not isinstance(rate, str)), default=0)
    for index, (product, rate) in enumerate(rates.items()):
        y, length = top + index * BAR_PITCH, 0
        if not isinstance(rate, str):
            length = BAR_LENGTH_MAX * rate / highest
            yield f'<rect x="{x}" y="{y + 2}" width="{length:.1f}" height="11" {BARS[product]}/>'
        style = 'fill="#cf222e"' if rate == "failed" else BOLD if product == "wiber" else MUTED
        yield text(x + length + 5, y + 12, label(rate), style)


def group(results, load, products, top):
    yield f'<path d="M{MARGIN} {top - GAP // 2}H{WIDTH - MARGIN}" stroke="#d1d9e0"/>'
    for index, words in enumerate(load.title.split(", ")):
        yield text(MARGIN, top + 13 + 18 * index, words, MUTED if index else BOLD, 14)
    for index, (product, title) in enumerate(products.items()):
        style = BOLD if product == "wiber" else MUTED
        yield text(LEFT[1] - 8, top + index * BAR_PITCH + 12, title, f'text-anchor="end" {style}')
    for nodes, x in LEFT.items():
        yield from bars({product: outcome(results, load, nodes, product) for product in products}, x, top)


def draw(results):
    loads, products = measured(results, SIZES)
    height, groups = TOP, []
    for load in loads:
        shown = {product: title for product, title in products.items() if obstacle(load, 1, product) != ""}
        groups += group(results, load, shown, height)
        height += len(shown) * BAR_PITCH + GAP
    note = "Longer is faster. Each group has its own scale. Servers with filled bars sync before they acknowledge."
    shapes = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"',
        'font-family="Helvetica, Arial, sans-serif" fill="#1f2328">',
        # An image cannot know the color of the page, so it brings its own background.
        '<rect width="100%" height="100%" rx="8" fill="#fff"/>',
        text(MARGIN, 30, "Acknowledged messages or finished jobs per second", BOLD, 17),
        text(MARGIN, 50, note, MUTED, 13),
        *(text(x, TOP - GAP, SIZES[nodes], BOLD, 14) for nodes, x in LEFT.items()),
    ]
    return "\n".join([*shapes, *groups, "</svg>\n"])
