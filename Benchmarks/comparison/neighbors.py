"""Measure the latency of a quiet account while another account floods the same cluster.

The quiet account sends one request or one acknowledged publish at a time. The flood publishes to a stream of its own
through the same node, first as fast as it can, and then under a rate limit, which only Wiber has.
"""

import argparse
import json
import statistics
import subprocess
import time
from pathlib import Path

from comparison.servers import PASSWORD, PATIENCE, Failure, Requester, start_servers
from comparison.workloads import Bench
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT

PAYLOAD = "x" * 128
# The pause between two operations of the quiet account, in seconds.
PAUSE = 0.001


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench neighbors", description=__doc__)
    add = parser.add_argument
    add("--nodes", type=int, choices=(1, 3), help="run only clusters of this size")
    add("--seconds", type=float, default=2.5, help="measure each latency for this long (default: 2.5)")
    add("--connections", type=int, default=8, help="flood through this many connections (default: 8)")
    add("--window", type=int, default=1_000, help="unacknowledged messages of each connection (default: 1000)")
    add("--limit", type=int, default=20_000, help="messages per second under the rate limit (default: 20000)")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    parser.set_defaults(rounds=1, scale=1)
    options = parser.parse_args()
    options.directory = options.directory.resolve()
    return options


def percentiles(operation, seconds):
    """Repeats an operation, and returns its median and its 99th percentile in microseconds."""
    times, deadline = [], time.monotonic() + seconds
    while not times or time.monotonic() < deadline:
        start = time.perf_counter()
        operation()
        times.append((time.perf_counter() - start) * 1e6)
        time.sleep(PAUSE)
    return statistics.median(times), sorted(times)[len(times) * 99 // 100]


def measure_quiet(cluster, subject, seconds):
    """Returns the latencies of request-reply, with the responder on the last node, and of publishes."""
    last_port = list(cluster.ports.values())[-1]
    with Requester(cluster.port, user="quiet") as client, Requester(last_port, user="quiet") as responder:

        def request():
            client.publish(responder.inbox, "{}", client.inbox)
            responder.reply()
            responder.publish(client.inbox, "{}")
            client.reply()

        def publish():
            client.publish(subject, PAYLOAD, client.inbox)
            client.reply()

        # The other nodes must learn of both subscriptions.
        time.sleep(0.3)
        return percentiles(request, seconds), percentiles(publish, seconds)


def measure_beside(user, cluster, subject, generator, options):
    """Returns the rate of a flood in the account `user`, and the quiet account's latencies during it."""
    cluster.user = user
    prefix, names = cluster.add_streams(1, settings={"max_bytes": 256 << 20})
    load = {"port": cluster.port, "subject": prefix, "user": user, "password": PASSWORD}
    load |= {"connections": options.connections, "window": options.window, "seconds": 2 * options.seconds + 0.7}
    words = [f"{name}={value}" for name, value in load.items()]
    with spawn(generator, *words, stdout=subprocess.PIPE) as flood:
        try:
            latencies = measure_quiet(cluster, subject, options.seconds)
            output, _ = flood.communicate(timeout=2 * PATIENCE)
        finally:
            flood.kill()
    if flood.returncode:
        raise Failure(f"the flood exited with status {flood.returncode}")
    cluster.delete_streams(names)
    return json.loads(output)["rate"], latencies


def measure(server, nodes, generator, options):
    """Yields the name of each case, the rate of its flood, and the latencies."""
    accounts = {"quiet": {}, "unlimited": {}}
    if server == "wiber":
        accounts = {"quiet": {}, "limited": {"limits": {"max_messages_per_second": options.limit}}} | accounts
    with start_servers(server, nodes, options.directory, accounts=accounts) as cluster:
        subject = cluster.add_streams(1)[0] + ".000"
        yield "none", 0, measure_quiet(cluster, subject, options.seconds)
        for user in list(accounts)[1:]:
            yield user, *measure_beside(user, cluster, subject, generator, options)


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    generator = Bench(1, options).generator
    print("| Server | Nodes | Flood | Messages/s | Request p50, p99 | Ratio | Publish p50, p99 | Ratio |")
    print("|---|---|---|---|---|---|---|---|")
    for nodes in [options.nodes] if options.nodes else (1, 3):
        for server in "wiber", "nats":
            alone = None
            for case, rate, latencies in measure(server, nodes, generator, options):
                alone = alone or latencies
                pairs = zip(latencies, alone)
                cells = [f"{p50:,.0f}, {p99:,.0f} µs | {p99 / base:.1f}" for (p50, p99), (_, base) in pairs]
                print(f"| {server} | {nodes} | {case} | {rate:,.0f} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
