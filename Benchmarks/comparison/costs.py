"""Measure what one node costs regardless of its load: a lone commit, being idle, and a start.

The commit is counted with Valgrind, so its figures do not depend on how fast or how busy the machine is. The other
parts also run nats-server. The tables are printed in Markdown.
"""

import argparse
import collections
import re
import statistics
import time
from pathlib import Path

from comparison.report import number, table
from comparison.servers import PATIENCE, Requester, preloading, run, start_servers
from wibertests.rig.paths import ROOT

# The functions whose calls are counted, by a regular expression for their symbols.
COUNTED = {
    "Allocations": "malloc|calloc|realloc",
    "Retains and releases": "swift_(retain|release)(_n)?",
    "Exclusivity checks": "swift_beginAccess",
    "System calls": r"(read|write|writev|pwrite\w*|fdatasync|epoll_wait|epoll_ctl|timerfd_settime"
    r"|__futex_abstimed_wait_cancelable64)",
    "Wake-ups": "epoll_wait|__futex_abstimed_wait_cancelable64",
    "Turns": r"\$s9WiberNode9ShardCoreC7endTurn2at.*",
}


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench costs", description=__doc__)
    add = parser.add_argument
    add("--part", choices=PARTS, help="run only this part")
    add("--scale", type=float, default=1, help="multiply durations and counts by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data and callgrind.out.1 here")
    options = parser.parse_args()
    options.directory = options.directory.resolve()
    return options


def publish_one_by_one(connection, subject, numbers):
    for count in numbers:
        connection.publish(subject, "x" * 256, connection.inbox, {"Nats-Msg-Id": f"{count:036}"})
        connection.reply()


def read_profile(path):
    """Returns the instructions in a file of Callgrind, and the calls of each function."""
    names, calls, instructions, callee = {}, collections.Counter(), 0, None
    for line in path.read_text().splitlines():
        if match := re.match(r"(c?)fn=\((\d+)\)(?: (.*))?", line):
            # Callgrind marks a recursive call with a quote, and a version with an at sign.
            callee = names.setdefault(match[2], re.split("['@]", match[3] or "")[0])
        elif line.startswith("calls="):
            calls[callee] += int(line[6:].split()[0])
        elif line.startswith("totals:"):
            instructions = int(line.split()[1])
    return instructions, calls


def commit(options):
    count, profile = max(5, round(300 * options.scale)), options.directory / "callgrind.out"
    wrapper = preloading("slow_clock", options.directory) + ["valgrind", "--tool=callgrind", "--instr-atstart=no"]
    with start_servers("wiber", 1, options.directory, wrapper=wrapper + [f"--callgrind-out-file={profile}"]) as cluster:
        subject, process = cluster.add_streams(1)[0] + ".000", cluster.processes[0].pid
        with Requester(cluster.port, 4 * PATIENCE) as connection:
            run("callgrind_control", "--instr=on", process)
            publish_one_by_one(connection, subject, range(count))
            run("callgrind_control", "--zero", process)
            publish_one_by_one(connection, subject, range(count, 2 * count))
            run("callgrind_control", "--dump", process)
    instructions, calls = read_profile(profile.with_suffix(".out.1"))
    rows = [["Instructions", number(instructions / count)]]
    for title, pattern in COUNTED.items():
        total = sum(calls[name] for name in calls if re.fullmatch(pattern, name))
        rows.append([title, f"{total / count:,.1f}"])
    return table(["For each lone publish", "Count"], rows)


def idle(options):
    rows = []
    for topics in 0, round(5_000 * options.scale):
        shares = []
        for server in "wiber", "nats":
            with start_servers(server, 1, options.directory) as cluster:
                cluster.add_streams(topics)
                time.sleep(5 * options.scale)
                # Each sleeping topic is visited about once in this time.
                shares.append(number(100 * cluster.cpu_share((45 if topics else 10) * options.scale), "%"))
        rows.append([f"{topics:,} topics" if topics else "Empty", *shares])
    return table(["Share of a core when idle", "Wiber", "nats-server"], rows)


def start(options):
    times = {"wiber": [], "nats": []}
    for _ in range(max(1, round(9 * options.scale))):
        for server, samples in times.items():
            with start_servers(server, 1, options.directory) as cluster:
                samples.append(cluster.cpu_seconds() * 1_000)
    cells = [number(statistics.median(samples), " ms") for samples in times.values()]
    return table(["CPU time", "Wiber", "nats-server"], [["From the start to the first stream", *cells]])


PARTS = {"commit": commit, "idle": idle, "start": start}


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    for name in [options.part] if options.part else PARTS:
        print(PARTS[name](options), end="\n\n", flush=True)


if __name__ == "__main__":
    main()
