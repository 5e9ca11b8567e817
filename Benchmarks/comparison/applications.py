"""Measure the application port: publishers that wait, and many event streams on one node.

The HTTP load comes from wrk. The tables are printed in Markdown.
"""

import argparse
import contextlib
import resource
import selectors
import socket
import statistics
import time
from functools import partial
from pathlib import Path

from comparison.report import number, table
from comparison.servers import PATIENCE, Failure, Requester, run
from comparison.workloads import Bench
from wibertests.rig.paths import ROOT

CONNECTIONS, SIZE, SECONDS = 64, 256, 3
SCRIPT = f"""
wrk.method, wrk.body = "POST", string.rep("x", {SIZE})
function done(summary)
  print(summary.requests, summary.duration, summary.errors.status + summary.errors.read + summary.errors.connect)
end
"""


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench applications", description=__doc__)
    add = parser.add_argument
    add("--rounds", type=int, default=3, help="repeat each publishing load this often (default: 3)")
    add("--scale", type=float, default=1, help="multiply durations and counts by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    return parser.parse_args()


def post(bench, target):
    script = bench.directory / "post.lua"
    script.write_text(SCRIPT)
    url = f"http://127.0.0.1:{target.cluster.app_ports[target.port]}/v1/publish/{target.prefix}.000"
    output = run("wrk", "-t1", f"-c{CONNECTIONS}", f"-d{max(1, round(SECONDS * bench.scale))}", "-s", script, url)
    count, microseconds, failures = map(float, output.split()[-3:])
    if failures or target.cluster.stream_info(target.names[0])["state"]["messages"] < count:
        raise Failure(f"not every request has stored a message:\n{output}")
    return {"messages": count, "rate": count * 1e6 / microseconds}


def publishers(bench):
    rates = {"http": [], "wiber": [], "nats": []}
    for kind in bench.turns(tuple(rates)):
        if kind == "http":
            sample = bench.measure("wiber", partial(post, bench, bench.target("wiber")))
        else:
            sample = bench.store(kind, seconds=SECONDS, size=SIZE, connections=CONNECTIONS, window=1)
        rates[kind].append(sample["rate"])
    http, own, nats = map(statistics.median, rates.values())
    return [
        str(bench.nodes),
        *(number(rate, "/s") for rate in (http, own, nats)),
        f"{http / own:.2f}",
        f"{http / nats:.2f}",
    ]


def await_all(selector, mark):
    """Reads until every stream has sent `mark`."""
    missing = {key.fileobj for key in selector.get_map().values()}
    while missing:
        if not (events := selector.select(PATIENCE)):
            raise Failure(f"{len(missing)} streams have not sent {mark}")
        missing -= {key.fileobj for key, _ in events if mark in key.fileobj.recv(4_096)}


def streams(bench):
    bench.stop()
    target, count = bench.target("wiber"), bench.scaled(10_000)
    memory = Path(f"/proc/{target.cluster.processes[0].pid}/statm")
    before, times = int(memory.read_text().split()[1]), []
    with contextlib.ExitStack() as held, selectors.DefaultSelector() as selector:
        for _ in range(count):
            stream = held.enter_context(socket.create_connection(("127.0.0.1", target.cluster.app_ports[target.port])))
            stream.sendall(f"GET /v1/topics/{target.names[0]}/events HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            selector.register(stream, selectors.EVENT_READ)
        await_all(selector, b"position")
        publisher = held.enter_context(Requester(target.port))
        for _ in range(5):
            start = time.monotonic()
            publisher.publish(f"{target.prefix}.000", "!" * SIZE)
            await_all(selector, b"!")
            times.append(time.monotonic() - start)
        each = (int(memory.read_text().split()[1]) - before) * resource.getpagesize() / count
    return [f"{count:,}", number(each / 1_024, " KiB"), number(statistics.median(times) * 1_000, " ms")]


def measure(options, nodes, load):
    bench = Bench(nodes, options)
    bench.configure({"has_app": True})
    try:
        return load(bench)
    finally:
        bench.stop()


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    titles = ["Nodes", "HTTP", "NATS protocol", "nats-server", "HTTP / NATS protocol", "HTTP / nats-server"]
    print(table(titles, [measure(options, nodes, publishers) for nodes in (1, 3)]), end="\n\n", flush=True)
    print(table(["Event streams", "Memory of each", "One message to all"], [measure(options, 1, streams)]))


if __name__ == "__main__":
    main()
