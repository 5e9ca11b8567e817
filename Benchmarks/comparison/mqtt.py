"""Compare the MQTT rate, the cost of a fleet and the memory per session of Wiber, nats-server and mosquitto.

The rate counts messages of 128 bytes with QoS 1, from their publishers to one persistent session. Wiber syncs each
message on a majority before PUBACK. nats-server does not sync, and mosquitto only saves its memory every 30 minutes.

In a fleet, every device has a persistent session and one subscription, and publishes to the next device with QoS 1.
"""

import argparse
import contextlib
import getpass
import json
import resource
import statistics
import subprocess
import sys
import time
from pathlib import Path

from comparison.servers import Failure, Testbed, new_folder, retry, run, start_servers
from wibertests.rig.nodes import Node, spawn
from wibertests.rig.paths import ROOT
from wibertests.rig.ports import free_port

SERVERS = ("wiber", "nats", "mosquitto")
# The number of publishers, and the unacknowledged messages of each.
LOADS = ((1, 100), (50, 20))
# The sessions that are being opened at a time, and the time after which no more are opened, in seconds.
OPENING, OPENING_SECONDS = 50, 60
# The messages that a fleet has on their way: a few, and then many.
FLEET_WINDOWS = (1, 20, 1_000)


def start_mosquitto(directory):
    """Starts one broker, which queues without a limit and has as many messages in flight as the other servers."""
    command = [ROOT / ".build/clients/mosquitto", "-c", "mosquitto.conf"]
    node = Node("n1", command, {"mqtt_port": free_port()}, **new_folder("mosquitto", directory))
    settings = {"listener": f"{node.mqtt} 127.0.0.1", "allow_anonymous": "true"}
    settings |= {"user": getpass.getuser(), "persistence": "true", "set_tcp_nodelay": "true"}
    settings |= {"max_queued_messages": 0, "max_inflight_messages": 1_024, "connection_messages": "false"}
    (node.folder / "mosquitto.conf").write_text("".join(f"{name} {value}\n" for name, value in settings.items()))
    return Testbed([node])


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench mqtt", description=__doc__)
    add = parser.add_argument
    add("--part", choices=("rate", "fleet", "memory"), help="run only this part")
    add("--servers", nargs="+", choices=SERVERS, default=SERVERS, help="run only these servers")
    add("--nodes", type=int, choices=(1, 3), help="the size of the cluster for the rate and the fleet")
    add("--seconds", type=float, default=1.5, help="publish for this long in each round (default: 1.5)")
    add("--rounds", type=int, default=3, help="report the median of this many rounds (default: 3)")
    add("--sessions", type=int, default=10_000, help="measure the memory of this many sessions (default: 10000)")
    add("--devices", type=int, nargs="+", default=(20, 1_000, 10_000), help="the sizes of the fleet")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    options = parser.parse_args()
    options.directory = options.directory.resolve()
    options.generator = options.directory / "mqtt_load"
    return options


def start(server, nodes, options):
    if server == "mosquitto":
        return start_mosquitto(options.directory)
    return start_servers(server, nodes, options.directory, has_mqtt=True)


def measure_rate(cluster, publishers, window, seconds, options):
    output = run(options.generator, "rate", publishers, window, seconds, *cluster.mqtt_ports)
    return json.loads(output)["rate"]


def rate_row(server, nodes, options):
    with start(server, nodes, options) as cluster:
        # The first connection creates the server's streams, and the first messages grow its heap.
        retry(lambda: measure_rate(cluster, *LOADS[0], options.seconds / 3, options))
        rounds = [
            [measure_rate(cluster, *load, options.seconds, options) for load in LOADS] for _ in range(options.rounds)
        ]
    return " | ".join(f"{statistics.median(rates):,.0f}" for rates in zip(*rounds))


def read_result(generator):
    if not (line := generator.stdout.readline()):
        raise Failure("the server refused a session, or stopped answering")
    return json.loads(line).values()


@contextlib.contextmanager
def open_sessions(cluster, count, options):
    """Yields the generator, the number of sessions that it has opened, and the seconds that this took."""
    words = [options.generator, "sessions", count, OPENING, OPENING_SECONDS, *cluster.mqtt_ports]
    with spawn(*words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as generator:
        opened, seconds = read_result(generator)
        # Let the server finish the work that follows a subscription.
        time.sleep(options.seconds)
        yield generator, opened, seconds


def exchange(cluster, generator, window, options):
    """Returns the server's processor time for each message in microseconds, and the messages per second."""
    before = cluster.cpu_seconds()
    print(window, options.seconds, file=generator.stdin, flush=True)
    messages, seconds = read_result(generator)
    return (cluster.cpu_seconds() - before) / messages * 1e6, messages / seconds


def fleet_row(server, devices, options):
    with start(server, 1 if server == "mosquitto" else options.nodes or 1, options) as cluster:
        retry(lambda: measure_rate(cluster, 1, 1, 0, options))
        with open_sessions(cluster, devices, options) as (generator, opened, _):
            if opened < devices:
                raise Failure(f"only {opened:,} sessions were opened in {OPENING_SECONDS} s")
            rounds = [
                [exchange(cluster, generator, window, options) for window in FLEET_WINDOWS]
                for _ in range(options.rounds)
            ]
    medians = [[statistics.median(values) for values in zip(*results)] for results in zip(*rounds)]
    return " | ".join(f"{cost:,.0f} µs, {rate:,.0f}/s" for cost, rate in medians)


def memory_row(server, nodes, options):
    with start(server, nodes, options) as cluster:
        retry(lambda: measure_rate(cluster, 1, 1, 0, options))
        [before] = cluster.resident_bytes()
        with open_sessions(cluster, options.sessions, options) as (_, count, seconds):
            [after] = cluster.resident_bytes()
    return f"{count:,} | {seconds} s | {after / 2**20:,.0f} MiB | {(after - before) / count / 1_024:,.1f} KiB"


def print_table(columns, row, cases, options, size="Nodes"):
    """Prints a row for each server and size, and returns whether all were measured."""
    print("", f"| Server | {size} | {' | '.join(columns)} |", "|---|--:|" + "--:|" * len(columns), sep="\n", flush=True)
    is_complete = True
    for server, nodes in cases:
        try:
            cells = row(server, nodes, options)
        except (Failure, subprocess.TimeoutExpired) as error:
            cells, is_complete = f"failed: {error}", False
        print(f"| {server} | {nodes} | {cells} |", flush=True)
    return is_complete


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    flags = "-std=c11 -D_GNU_SOURCE -O2 -Wall -Wextra -Werror".split()
    run("gcc", *flags, "-o", options.generator, Path(__file__).with_name("mqtt_load.c"))
    results = []
    if options.part in (None, "rate"):
        sizes = [options.nodes] if options.nodes else (1, 3)
        cases = [(server, size) for size in sizes for server in options.servers if size == 1 or server != "mosquitto"]
        columns = [f"Messages/s, {publishers} × {window} in flight" for publishers, window in LOADS]
        results.append(print_table(columns, rate_row, cases, options))
    if options.part in (None, "fleet"):
        cases = [(server, devices) for server in options.servers for devices in options.devices]
        columns = [f"CPU per message and rate, {window:,} in flight" for window in FLEET_WINDOWS]
        results.append(print_table(columns, fleet_row, cases, options, size="Devices"))
    if options.part in (None, "memory"):
        columns = ["Sessions", "Time to open", "Resident memory", "Per session"]
        results.append(print_table(columns, memory_row, [(server, 1) for server in options.servers], options))
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
