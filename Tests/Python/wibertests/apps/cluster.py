"""Checks the application port through failures, and together with other features.

Usage: python -m wibertests.apps.cluster CHECK
"""

import contextlib
import http.client
import itertools
import os
import pathlib
import re
import resource
import signal
import socket
import time

from wibertests.apps.support import Events, start_cluster
from wibertests.mqtt.peers import Device
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.connection import Connection, is_reset
from wibertests.rig.web import HTTPClient

NEXT = "POST /v1/topics/jobs/consumers/workers/next"
EVENTS = "/v1/topics/jobs/events"


def persist(nodes, line, body=None, **fields):
    """Repeats a request on changing nodes, as a client would, until one succeeds."""
    ports = itertools.cycle(node.app for node in nodes)

    def attempt():
        with contextlib.suppress(OSError, http.client.HTTPException):
            reply = HTTPClient(next(ports)).send(line, body, **fields)
            assert reply.status < 300 or "Retry-After" in reply.headers, (reply.status, reply.body)
            return reply.status < 300 and reply

    return until(attempt, line)


def check_failover():
    cluster = start_cluster("topics: [{ name: jobs, replicas: 3 }]\nlame_duck: { duration: 30s, grace: 5s }\n", nodes=5)
    cluster.api("POST", "/api/topics/jobs/consumers", {"name": "workers", "ack_wait": 3_600 * 10**9})
    leader = cluster.leader("jobs")
    others = [node for node in cluster.nodes if node is not leader]
    streams = {node: Events(node.app, EVENTS) for node in cluster.nodes}
    persist(others, "POST /v1/publish/jobs", "0", Idempotency_Key="0")
    expect([stream.take()["data"] for stream in streams.values()], ["0"] * 5)
    held = HTTPClient(leader.app).ok(NEXT).headers["Wiber-Receipt"]
    # Two of these nodes have no replica.
    workers = [HTTPClient(node.app) for node in others]
    for worker in workers:
        worker.begin(NEXT + "?wait=40s")
    until(lambda: cluster.api("GET", "/api/topics/jobs/consumers/workers")["num_waiting"] == 4, "the pulls")
    leader.kill()
    for number in range(1, 5):
        persist(others, "POST /v1/publish/jobs", str(number), Idempotency_Key=str(number))
    expect(sorted(worker.finish().body for worker in workers), [b"1", b"2", b"3", b"4"])
    persist(others, f"POST /v1/receipts/{held}/ack")
    streams[leader] = Events(others[0].app, EVENTS, Last_Event_ID=streams[leader].last_id)
    for stream in streams.values():
        expect([stream.take()["data"] for _ in range(4)], ["1", "2", "3", "4"])
    others[1].process.send_signal(signal.SIGUSR2)
    until(lambda: workers[1].send("POST /v1/publish/jobs.*").headers["Connection"] == "close", "lame duck mode")
    expect(streams[others[1]].take("end")["status"], 503)


def check_minority():
    cluster = start_cluster("topics: [{ name: jobs, replicas: 3 }]\n", nodes=3)
    cluster.api("POST", "/api/topics/jobs/consumers", {"name": "workers"})
    cluster.api("POST", "/api/kv", {"name": "kv"})
    node = cluster.leader("jobs")
    persist([node], "PUT /v1/buckets/kv/keys/k", "old")
    stream, others = Events(node.app, EVENTS), [other for other in cluster.nodes if other is not node]
    for other in others:
        other.freeze()
    lines = ["POST /v1/publish/jobs", "GET /v1/buckets/kv/keys/k", "POST /v1/publish/unknown"]
    clients = [HTTPClient(node.app) for _ in lines]
    for client, line in zip(clients, lines):
        client.begin(line)
    # The stream must not pass for one of a quiet topic.
    expect(stream.take("end")["status"], 503)
    clients += [HTTPClient(node.app), HTTPClient(node.app)]
    clients[-2].begin(NEXT + "?wait=1s")
    clients[-1].begin(f"GET {EVENTS}")
    expect(Events(node.app, EVENTS, Accept="text/event-stream").take("end")["status"], 503)
    for client in clients:
        reply = client.finish()
        assert reply.status in (503, 504) and reply.headers["Retry-After"], (reply.status, reply.body)
    for other in others:
        other.process.send_signal(signal.SIGCONT)
    persist(others, "POST /v1/publish/jobs", "after")
    resumed = Events(node.app, EVENTS, Last_Event_ID=stream.last_id)
    until(lambda: resumed.take()["data"] == "after", "the stream to go on")


def check_neighbors():
    cluster = start_cluster("topics: [{ name: jobs, subjects: ['jobs.>'] }]\n", keys=["mqtt_port"])
    node, metadata = cluster.first, {"wiber.priorities": "true"}
    cluster.api("POST", "/api/topics/jobs/consumers", {"name": "workers", "metadata": metadata})
    client, stream, device, observer = (
        HTTPClient(node.app),
        Events(node.app, EVENTS),
        Device(node),
        Connection(node.port),
    )
    observer.send("SUB > 1\r\nSUB _W_.> 2\r\nPING\r\n")
    expect([observer.next(), observer.next(), device.subscribe("jobs/http")], ["PONG", "PONG", 1])
    device.client.publish("jobs/mqtt", "from a device", qos=1)
    expect(stream.take()["data"], "from a device")
    client.ok("POST /v1/publish/jobs.http", "urgent", Wiber_Priority="high")
    expect(device.messages.get(timeout=60).payload, b"urgent")
    first, second = client.ok(NEXT), client.ok(NEXT)
    expect([first.body, first.headers["Wiber-Priority"], second.body], [b"urgent", "high", b"from a device"])
    # A subscriber sees each publish once, and none of the deliveries.
    observer.send("PING\r\n")
    expect([message[3] for message in iter(observer.next, "PONG")].count(b"urgent"), 1)


def check_imports():
    api = ["$JS.API.CONSUMER.MSG.NEXT.jobs.workers", "$JS.ACK.jobs.workers.>", "jobs.>", "bare"]
    exports = ", ".join(f"{{ service: '{subject}', response: stream }}" for subject in api)
    api.append("$JS.API.CONSUMER.MSG.NEXT.jobs.once")
    exports += f", {{ service: '{api[-1]}' }}"
    imports = ", ".join(f"{{ service: {{ account: a, subject: '{subject}' }} }}" for subject in api)
    cluster = start_cluster(
        f"accounts: [{{ name: a, exports: [{exports}] }}, {{ name: b, imports: [{imports}] }}]\n"
        "topics: [{ name: jobs, account: a }]\n"
        "authorization: { users: [{ user: ops, token: ops, role: admin }, { user: b, token: b, account: b }] }\n",
        admin="ops",
    )
    cluster.api("POST", "/api/topics/jobs/consumers?account=a", {"name": "workers"})
    client = HTTPClient(cluster.first.app, "b")
    expect(client.ok("POST /v1/publish/jobs.new", "x").json["sequence"], 1)
    client.refused("POST /v1/publish/jobs.new", 403, "forbidden", "x", Wiber_Delay="1s")
    client.refused("POST /v1/publish/bare", 502, "not_stored", "x")
    client.refused(f"GET {EVENTS}", 404, "no_topic")
    client.refused(NEXT + "?lease=1s", 400, "bad_request")
    receipt = client.ok(NEXT).headers["Wiber-Receipt"]
    client.refused(f"POST /v1/receipts/{receipt}/ack", 400, "bad_request", "1")
    client.refused(f"POST /v1/receipts/{receipt}/release", 409, "conflict")
    receipt = client.ok(NEXT).headers["Wiber-Receipt"]
    client.ok(f"POST /v1/receipts/{receipt}/ack", status=204)
    client.refused(f"POST /v1/receipts/{receipt}/extend", 410, "stale_receipt")
    assert "`response: stream`" in client.refused(NEXT.replace("workers", "once"), 409, "conflict").json["detail"]
    expect(cluster.api("GET", "/api/topics/jobs/consumers/workers?account=a")["num_ack_pending"], 0)


def check_leaf():
    hub = start_cluster("topics: [{ name: jobs }]\njetstream: { domain: hub }\n", keys=["leafnode_port"], name="hub")
    url = f"nats-leaf://127.0.0.1:{hub.first.leaf}"
    settings = (
        f"topics: [{{ name: local }}]\njetstream: {{ domain: edge }}\nleafnodes: {{ hubs: [{{ urls: ['{url}'] }}] }}\n"
    )
    edge = start_cluster(settings, name="edge")
    client = HTTPClient(edge.first.app)
    client.ok("POST /v1/publish/local", "first")
    hub.run("topic", "add", "copy", "--source", "local", "--domain", "edge")
    stream = Events(hub.first.app, "/v1/topics/copy/events?from=first")
    expect(stream.take()["data"], "first")
    client.ok("POST /v1/publish/local", "second")
    expect(stream.take()["data"], "second")
    # The port serves the topics of its own cluster, and says so.
    for line in ("POST /v1/publish/jobs", NEXT, f"GET {EVENTS}"):
        assert "this cluster" in client.refused(line, 404, "no_topic").json["detail"]
    expect(hub.api("GET", "/api/topics/jobs")["messages"], 0)


def check_tiering():
    pathlib.Path("archive").mkdir()
    topics = "topics: [{ name: jobs, retention: { local_max_bytes: 1MiB } }]\n"
    cluster = start_cluster("archive: { directory: archive }\n" + topics)
    client = HTTPClient(cluster.first.app)
    for _ in range(150):
        client.ok("POST /v1/publish/jobs", b"x" * 1_000_000)
    until(lambda: cluster.api("GET", "/api/topics/jobs")["tiering"]["archived_sequence"] > 1, "the archive")
    stream = Events(cluster.first.app, EVENTS + "?from=first")
    expect([stream.take()["sequence"] for _ in range(150)], list(range(1, 151)))


def resident_bytes(node):
    return int(pathlib.Path(f"/proc/{node.process.pid}/statm").read_text().split()[1]) * resource.getpagesize()


def open_stream(node, query):
    connection = socket.create_connection(("127.0.0.1", node.app), 60)
    connection.sendall(f"GET {EVENTS}?{query} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    return connection


def check_readers():
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    cluster = start_cluster("topics: [{ name: jobs }]\n")
    node, client = cluster.first, HTTPClient(cluster.first.app)
    before = resident_bytes(node)
    idle = [open_stream(node, f"subject=jobs.user.{number}.>") for number in range(3_000)]
    until(lambda: node.metric("wiber_app_event_streams") == len(idle), "the streams")
    assert resident_bytes(node) - before < len(idle) * (50 << 10), resident_bytes(node) - before
    client.ok("POST /v1/publish/jobs.user.7.a", "for seven")
    assert any(b"for seven" in line for line in idle[7].makefile("rb"))

    # A client that reads nothing costs little, and delays no other.
    slow, fast = Events(node.app, EVENTS), Events(node.app, EVENTS)
    for _ in range(400):
        client.ok("POST /v1/publish/jobs.large", b"x" * 100_000)
        fast.take()
    assert node.metric('wiber_budget_used{budget="client_memory"}') < 24 << 20
    sequences, deadline = [], time.monotonic() + 60
    while len(sequences) < 400 and time.monotonic() < deadline:
        try:
            name, data = slow.next() or ("end", None)
        except (OSError, ValueError, http.client.HTTPException):
            name = "end"
        if name == "message":
            sequences.append(data["sequence"])
        elif name == "end":
            slow = Events(node.app, EVENTS, Last_Event_ID=slow.last_id)
    expect(sequences, list(range(2, 402)))


def check_unread():
    cluster = start_cluster("topics: [{ name: jobs }]\nio_threads: 2\nclient_memory: 64MiB\n")
    node = cluster.first
    unread = [open_stream(node, "from=first") for _ in range(200)]
    until(lambda: node.metric("wiber_app_event_streams") == len(unread), "the streams")
    before = resident_bytes(node)
    # The I/O threads get little processor time, as if they were busy.
    tasks = list(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir())
    for task in tasks:
        os.sched_setaffinity(int(task.name), [min(os.sched_getaffinity(0))])
        if "io-" in (task / "comm").read_text():
            os.setpriority(os.PRIO_PROCESS, int(task.name), 10)
    # JSON needs six bytes for each of these.
    HTTPClient(node.app).ok("POST /v1/publish/jobs", b"\1" * 1_000_000)
    until(lambda: node.metric("wiber_app_event_streams") < 20, "the end of the streams")
    peak = int(re.search(r"VmHWM:\s*(\d+)", (tasks[0] / "status").read_text())[1]) << 10
    assert peak - before < 256 << 20, peak - before
    assert is_reset(unread[0])


if __name__ == "__main__":
    run_check(globals())
