"""Measure the costs of many loads beside nats-server. A run of all rows at full load rewrites docs/scaling.md.

A full run takes about 25 minutes, half of them in the rows long-*. To measure in parts, select rows
with --rows, and then pass the saved files to --render.
Set WIBER_BINARY to measure an existing binary. The exit status is 1 if a row failed to run.
"""

import argparse
import json
import os
import re
import sys
import time
import traceback
from pathlib import Path

from comparison import report
from comparison.rows import ROWS, SIZES
from comparison.servers import describe_machine, run, run_main
from comparison.workloads import Bench
from wibertests.rig.paths import BINARY, NATS_SERVER, ROOT


def parse_options():
    names = ", ".join(row.name for row in ROWS)
    parser = argparse.ArgumentParser(prog="./dev bench sizing", description=__doc__, epilog=f"Rows: {names}")
    add = parser.add_argument
    add("--rows", default="", metavar="REGEX", help="run only the rows whose name matches")
    add("--nodes", type=int, choices=SIZES, help="run only clusters of this size")
    add("--rounds", type=int, default=3, help="repeat all but the long and idle rows this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply durations and counts by this factor; below 1, windows too")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data and raw results here")
    add("--docs", type=Path, help="rewrite scaling.md in this directory, even after a partial run")
    add("--render", type=Path, nargs="+", metavar="FILE", help="report saved results; later files replace rows")
    options = parser.parse_args()
    options.directory = options.directory.resolve()
    try:
        options.rows = [row for row in ROWS if re.search(options.rows, row.name)]
    except re.error as error:
        parser.error(f"--rows is not a regular expression: {error}")
    if not options.rows:
        parser.error(f"--rows matches none of {names}")
    if options.nodes and not any(options.nodes in row.sizes for row in options.rows):
        parser.error(f"none of these rows runs with --nodes {options.nodes}")
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    if not options.render and not os.access(BINARY, os.X_OK):
        parser.error(f"there is no binary at {BINARY}. Run ./dev build, or set WIBER_BINARY")
    return options


def describe_setup(options):
    machine, version = describe_machine(options.directory), run(NATS_SERVER, "--version").split()[-1]
    ours = run(BINARY, "--version").strip()
    return f"Measured on {machine}: Wiber {ours}, beside nats-server {version}. Rounds: {options.rounds}."


def measure_row(row, bench):
    result = {}
    bench.configure(row.settings)
    try:
        for server, sample in row.workload(bench):
            result.setdefault(server, []).append(sample)
    except Exception as error:
        traceback.print_exc()
        result["error"] = f"{type(error).__name__}: {error}"
        # The next row starts new clusters.
        bench.stop()
    return result


def measure(options):
    options.directory.mkdir(parents=True, exist_ok=True)
    (options.directory / "servers.log").write_text("")
    note = "" if options.scale == 1 else f"This run had {options.scale:g} times the usual load. "
    results = {"setup": note + describe_setup(options), "scale": options.scale, "rows": {}}
    saved = options.directory / time.strftime("%Y%m%d-%H%M%S.json")
    print(f"The raw results go to {saved}, next to servers.log.", file=sys.stderr)
    start = time.monotonic()
    for nodes in [options.nodes] if options.nodes else SIZES:
        bench = Bench(nodes, options)
        try:
            for row in [row for row in options.rows if nodes in row.sizes]:
                result = results["rows"][f"{row.name}/{nodes}"] = measure_row(row, bench)
                saved.write_text(json.dumps(results, indent=1))
                line = report.Line(row, row.figures[0], nodes, result)
                outcome = result.get("error") or report.number(line.ours, line.unit)
                if line.ratio:
                    outcome += f", ratio {line.ratio:.2f}"
                print(f"{time.monotonic() - start:4.0f} s  {row.name}/{nodes}: {outcome}", file=sys.stderr)
        finally:
            bench.stop()
    return results


def load(files):
    results, *later = [json.loads(file.read_text()) for file in files]
    for other in later:
        if other["scale"] != results["scale"]:
            sys.exit("Cannot combine these results, because their --scale differs.")
        results["rows"] |= other["rows"]
    return results


def main():
    options = parse_options()
    results = load(options.render) if options.render else measure(options)
    print(report.comparison(results))
    names = {f"{row.name}/{nodes}" for row in ROWS for nodes in row.sizes}
    is_complete = results["scale"] == 1 and names <= set(results["rows"])
    if options.docs or is_complete:
        page = (options.docs or ROOT / "docs") / "scaling.md"
        report.replace_marked(page, "./dev bench sizing", report.costs(results))
    if failed := [f"{name} ({result['error']})" for name, result in results["rows"].items() if "error" in result]:
        sys.exit(f"These rows failed to run: {', '.join(failed)}")


if __name__ == "__main__":
    run_main(main)
