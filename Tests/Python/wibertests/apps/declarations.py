"""Checks `wiber apply` and `wiber export`, and the settings that all interfaces share.

Usage: python -m wibertests.apps.declarations CHECK
"""

import itertools
import json
import os
import pathlib
import re
import subprocess

import nats

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.connection import Connection
from wibertests.rig.paths import BINARY, ROOT
from wibertests.rig.tasks import run_async
from wibertests.rig.web import HTTPClient


def with_nats(cluster, action):
    async def run():
        connection = await nats.connect(f"nats://127.0.0.1:{cluster.first.port}")
        result = await action(connection)
        await connection.close()
        return result

    return run_async(run())


def request(cluster, subject, body=None):
    payload = json.dumps(body).encode() if body else b""
    reply = json.loads(with_nats(cluster, lambda nc: nc.request("$JS.API." + subject, payload, timeout=60)).data)
    assert "error" not in reply, (subject, reply)
    return reply


def apply(cluster, text, *options, status=0):
    pathlib.Path("wanted.yaml").write_text(text)
    return cluster.run("apply", "-f", "wanted.yaml", *options, status=status)


def refused(cluster, text, reason, *options, login=()):
    """Expects the same refusal from a dry run and a real run, and no change."""
    before = cluster.run("export", *login)
    dry = apply(cluster, text, "--dry-run", *options, *login, status=1)
    assert reason in dry, dry
    expect([apply(cluster, text, *options, *login, status=1), cluster.run("export", *login)], [dry, before])


STREAMS = {
    "plain": {},
    "limits": {
        "subjects": ["l.*", "m.>"], "max_msgs": 9, "max_bytes": 10**6 + 1, "max_age": 5_400 * 10**9, "discard": "new",
        "max_msg_size": 999, "max_consumers": 7, "max_msgs_per_subject": 2, "discard_new_per_subject": True,
        "consumer_limits": {"max_ack_pending": 50}, "first_seq": 100, "description": "yes: no,\n# 'é'\x7f\x85",
    },
    "features": {
        "allow_atomic": True, "allow_msg_schedules": True, "allow_batched": True, "compression": "s2",
        "subject_delete_marker_ttl": 60 * 10**9, "metadata": {"a b": "", "on": "null", "wiber.keep_from": "3"},
    },
    "counts": {"allow_msg_counter": True, "storage": "memory", "deny_delete": True, "deny_purge": True},
    "queue": {"retention": "workqueue", "subjects": ["q.>"], "republish": {"src": "q.>", "dest": "seen.>"}},
    "renamed": {"subjects": ["r.>"], "subject_transform": {"src": "r.>", "dest": "s.>"}, "no_ack": True},
    "mirror": {"mirror": {"name": "plain", "opt_start_seq": 2}},
    "merged": {"sources": [{"name": "limits", "subject_transforms": [{"src": "l.*", "dest": "x.{{wildcard(1)}}"}]}]},
}  # fmt: skip
CONSUMERS = {
    ("plain", "push"): {"deliver_subject": "to.me", "deliver_group": "g", "deliver_policy": "new"},
    ("limits", "few"): {"ack_policy": "all", "filter_subjects": ["l.a", "m.>"], "sample_freq": "10%"},
    ("queue", "workers"): {
        "ack_policy": "explicit",
        "backoff": [10**9, 90 * 10**9],
        "max_deliver": 5,
        "max_ack_pending": -1,
        "metadata": {"wiber.dlq": "plain", "wiber.key": "subject", "wiber.rate": "100/s"},
    },
}


def check_export():
    old, new = start_cluster(name="old"), start_cluster(name="new")
    for name, settings in STREAMS.items():
        request(old, f"STREAM.CREATE.{name}", {"name": name} | settings)
    for (topic, name), settings in CONSUMERS.items():
        request(
            old, f"CONSUMER.CREATE.{topic}.{name}", {"stream_name": topic, "config": {"durable_name": name} | settings}
        )
    request(old, "CONSUMER.CREATE.plain.brief", {"stream_name": "plain", "config": {"inactive_threshold": 10**12}})
    with_nats(old, lambda nc: nc.jetstream().create_key_value(bucket="python", history=3, ttl=60))
    old.run("kv", "add", "config")
    old.run("object", "add", "files")
    old.run("topic", "add", "own", "--max-messages", "5", "--quota-messages", "9", "--dedup", "content")
    old.run("pub", "own", "later", "--delay", "1h")

    file = old.run("export")
    assert "brief" not in file and "DELAYED" not in file and "  - name: config\n    replicas: 1\n  -" in file, file
    expect(apply(old, file, "--prune"), "No changes. 15 unchanged.\n")
    assert apply(new, file).endswith("Made 15 changes. 0 unchanged.\n")
    expect(new.run("export"), file)
    for name in [*STREAMS, "KV_python", "KV_config", "OBJ_files"]:
        expect(*(request(cluster, f"STREAM.INFO.{name}")["config"] for cluster in (new, old)))
    for topic, name in CONSUMERS:
        expect(*(request(cluster, f"CONSUMER.INFO.{topic}.{name}")["config"] for cluster in (new, old)))
    new.run("kv", "put", "config", "theme", "dark")
    new.run("object", "put", "files", "wanted.yaml")

    request(old, "STREAM.UPDATE.plain", {"name": "plain", "sealed": True})
    assert "cannot say that plain is sealed" in old.run("export", status=1)


def check_changes():
    cluster = start_cluster(nodes=3)
    first = """topics:
      - { name: a, replicas: 1, consumers: [{ name: c, backoff: [1s, 2s], metadata: { x: y } }, { name: d }] }
      - { name: old, subjects: [b.*] }
      - { name: copy, sources: [{ name: a }] }"""
    assert apply(cluster, first, "--dry-run").endswith("Dry run: 5 changes to make. 0 unchanged.\n")
    expect(cluster.api("GET", "/api/topics"), [])
    apply(cluster, first)
    for text in ("one", "two"):
        cluster.run("pub", "a", text)
    # A node without a replica learns the count from the leader's next report.
    until(lambda: cluster.api("GET", "/api/topics/a")["messages"] == 2, "the count of the messages")
    second = """topics:
      - { name: a, replicas: 3, retention: { max_messages: 1 }, consumers: [{ name: c, ack_wait: 5s }] }
      - { name: copy, sources: [{ name: a }, { name: b }] }"""
    before = cluster.run("export")
    assert "add --shrink" in apply(cluster, second, status=1)
    expect([cluster.run("export"), cluster.api("GET", "/api/topics/a")["messages"]], [before, 2])
    assert "? topic old is not in the file" in apply(cluster, second, "--shrink")
    assert "No changes. 3 unchanged. Kept 2" in apply(cluster, second)

    # Without the check, a refusal is reported with the steps that were made.
    second += "\n      - { name: b }"
    assert "Cannot place 5" in apply(
        cluster, second.replace("- { name: b }", "- { name: b, replicas: 5 }"), "--prune", status=1
    )
    refused(cluster, second, "overlaps a subject of topic old")
    assert "0 of 1 change made, and 1 in part" in apply(cluster, second, "--no-check", status=1)
    until(lambda: "moving_to" not in cluster.api("GET", "/api/topics/a"), "the new replicas")
    report = json.loads(apply(cluster, second, "--prune", "--json"))
    expect(
        [(step["target"], step["result"]) for step in report["changes"]],
        [("consumer a/d", "done"), ("topic b", "done"), ("topic old", "done")],
    )
    expect(apply(cluster, second, "--prune"), "No changes. 4 unchanged.\n")
    cluster.run("pub", "b", "three")
    until(lambda: cluster.api("GET", "/api/topics/copy")["origins"][1]["sequence"] == 1, "the new source")
    assert "wanted.yaml:1:" in apply(cluster, "topics: [{ name: a, max_age: 1h }]", status=1)


def check_interest():
    cluster = start_cluster("topics: [{ name: q, retention: { policy: work-queue } }, { name: kept }]\n")
    for topic in ("q", "kept") * 5:
        HTTPClient(cluster.first.app).ok(f"POST /v1/publish/{topic}")
    interest = "retention: { policy: interest }, consumers: [{ name: w }]"
    entries = [f"{{ name: kept, {interest} }}", f"{{ name: copy, sources: [{{ name: q }}], {interest} }}"]
    apply(cluster, f"topics: [{', '.join(entries + [f'{{ name: t{number} }}' for number in range(10)])}]", "--shrink")
    until(lambda: cluster.api("GET", "/api/topics/copy")["last_sequence"] == 5, "the copy")
    for topic in ("kept", "copy"):
        # A pull of a batch may end with only some of the messages.
        for sequence in range(1, 6):
            reply = HTTPClient(cluster.first.app).ok(f"POST /v1/topics/{topic}/consumers/w/next")
            expect(reply.headers["Wiber-Sequence"], str(sequence))
        expect(cluster.api("GET", f"/api/topics/{topic}")["retention"]["policy"], "interest")
    queue = "topics: [{ name: jobs, retention: { policy: work-queue }, consumers: [{ name: v1 }] }]"
    apply(cluster, queue)
    for old, new, reason in (
        ("v1", "v2, deliver_policy: new", "deliver all"),
        ("v1", "v1, max_waiting: 7", "cannot be changed"),
        ("topics: [", "topics: [{ name: t0, counter: true }, ", "`counter` cannot be changed"),
        ("work-queue", "limits", "work-queue. Create"),
        ("topics: [", "topics: [{ name: x }, { name: y, retention: { local_max_age: 1h } }, ", "has no archive"),
    ):
        refused(cluster, queue.replace(old, new), reason, "--prune", "--shrink")


def check_accounts():
    users = "[{ user: ops, token: ops, role: admin }, { user: a, token: a, role: operator, account: a },"
    users += " { user: viewer, token: viewer, role: reader, account: a },"
    users += " { user: r, token: r, role: operator, account: a,"
    users += " permissions: { publish: '$JS.API.>', subscribe: _INBOX.> } }]"
    accounts = "accounts: [{ name: a, jetstream: { max_ack_pending: 10, max_topics: 2 } }, { name: b }, { name: c }]"
    cluster = start_cluster(
        f"{accounts}\ntopics: [{{ name: t, account: c }}]\nauthorization: {{ users: {users} }}\n", admin="ops"
    )
    file = "topics: [{ name: t }, { name: t, account: a, consumers: [{ name: w }] }, { name: t, account: b }]"
    assert "+ topic t in account b" in apply(cluster, file, "--token", "ops", "--prune")
    everything = cluster.run("export", "--all-accounts", "--token", "ops")
    expect(re.findall(r"account: (\S+)", everything), ["$G", "a", "b", "c"])
    expect(apply(cluster, file, "--token", "ops"), "No changes. 4 unchanged.\n")
    own = cluster.run("export", "--token", "a")
    expect([own.count("name: t"), apply(cluster, own, "--token", "a", "--prune")], [1, "No changes. 2 unchanged.\n"])
    apply(cluster, everything, "--token", "a", "--prune", status=1)
    cluster.run("export", "--all-accounts", "--token", "a", status=1)
    for topics, reason, token in (
        ("{ name: u }, { name: v }", "limit of 2 topics", "a"),
        ("{ name: u }, { name: t, consumers: [{ name: w, max_ack_pending: 11 }] }", "limit of 10", "a"),
        ("{ name: u, consumers: [{ name: w, metadata: { wiber.dlq: t } }] }", "Permissions Violation", "r"),
    ):
        refused(cluster, f"topics: [{topics}]", reason, login=("--token", token))
    # A reader's dry run gets the node's verdict, and its real run changes nothing.
    wanted = "topics: [{ name: u }, { name: t, consumers: [{ name: w, ack_wait: 1m }] }]"
    assert "Dry run: 2 changes" in apply(cluster, wanted, "--dry-run", "--token", "viewer")
    assert "0 of 2 changes made" in apply(cluster, wanted, "--token", "viewer", status=1)
    refused(cluster, "topics: [{ name: u }, { name: v }]", "limit of 2 topics", login=("--token", "viewer"))
    # A user cannot have a topic send its messages to a subject that the user may not publish to.
    leak = {"republish": {"source": "t.>", "destination": "_INBOX.leak.>"}}
    HTTPClient(cluster.first.http, "r").ok("PATCH /api/topics/t", leak, status=403)
    expect(cluster.run("export", "--all-accounts", "--token", "ops"), everything)


def check_consumer_limits():
    """Only a topic's leader knows its memory and its waiting messages."""
    users = "[{ user: ops, token: ops, role: admin }, { user: a, token: a, role: operator, account: a }]"
    accounts = "accounts: [{ name: a, jetstream: { max_disk: 1GiB } }]"
    settings = f"consumer_memory: 1MiB\n{accounts}\nauthorization: {{ users: {users} }}\n"
    cluster, login = start_cluster(settings, nodes=3, admin="ops"), ("--token", "a")

    def file(*consumers):
        return json.dumps({"topics": [{"name": "early"}, {"name": "t", "consumers": consumers}]})

    fair = {"name": "fair", "key": "subject:2", "key_in_flight": 1}
    apply(cluster, json.dumps({"topics": [{"name": "t", "consumers": [fair]}]}), *login)
    cluster.run("pub", "t.acme", "x", "--count", "5", *login)
    cluster.run("consumer", "next", "t", "fair", "--no-ack", *login)
    refused(cluster, file(fair | {"filter": ["t.globex"]}), "wait for their turns", "--shrink", login=login)

    with Connection(cluster.first.port, auth_token="a").ready() as client:
        for number in itertools.count():
            config = {"durable_name": f"c{number}", "ack_policy": "explicit", "metadata": {"a": "x" * 50_000}}
            body = json.dumps({"stream_name": "t", "config": config})
            client.send_request(f"$JS.API.CONSUMER.CREATE.t.c{number}", body)
            if b"consumer_memory" in client.next().payload:
                break
            assert number < 100
    refused(cluster, file({"name": "new"}), "consumer_memory", login=login)

    cluster.run("topic", "rm", "t", "--yes", *login)
    cluster.run("topic", "add", "filler", *login)
    pathlib.Path("large").write_bytes(os.urandom(900_000))
    cluster.run("pub", "filler", "--file", "large", "--count", "20", *login)
    cluster.reload(settings.replace("1GiB", "1MiB"))
    refused(cluster, "topics: [{ name: filler, consumers: [{ name: one }, { name: two }] }]", "storage", login=login)


def check_schedule_limits():
    cluster = start_cluster(nodes=3)

    def file(count, **settings):
        schedules = [{"name": f"s{number}", "cron": "@yearly", "subject": "q"} for number in range(count)]
        return json.dumps({"queues": [{"name": "q", "schedules": schedules, **settings}]})

    apply(cluster, file(1, quota_messages=1))
    cluster.run("job", "add", "q", "x")
    refused(cluster, file(2, quota_messages=1), "is full")
    apply(cluster, file(2, quota_messages=2))
    # The file has no more than the limit, but its schedules join those that it does not name.
    cluster.api("POST", "/api/queues/q/schedules/other", {"cron": "@yearly", "subject": "q"})
    refused(cluster, file(1_000, quota_messages=2), "1000 schedules")
    steps = [{"action": "delete_schedule", "topic": "q", "schedule": "other"}] * 2
    expect(cluster.api("POST", "/api/plans/check", {"steps": steps})["refusal"]["step"], 1)


def check_confirmations():
    """An edit that will be refused asks for no confirmation."""
    cluster = start_cluster("topics: [{ name: a }, { name: b }]\n")
    cluster.run("queue", "add", "q")
    assert "--yes" in cluster.run("queue", "edit", "q", "--expire-after", "1s", status=1)
    assert "retry delays" in cluster.run("queue", "edit", "q", "--expire-after", "1s", "--retry", "none", status=1)
    assert "--yes" in cluster.run("topic", "edit", "a", "--max-age", "1s", status=1)
    assert "--yes" not in cluster.run("topic", "edit", "a", "--max-age", "1s", "--subjects", "b", status=1)


def check_features():
    cluster = start_cluster("topics: [{ name: clicks, counter: true }, { name: cron }, { name: ledger }]\n")
    client = HTTPClient(cluster.first.app)
    values = [client.ok("POST /v1/publish/clicks", Nats_Incr="+2").json["value"] for _ in range(2)]
    expect(values, ["2", "4"])
    cluster.run("topic", "edit", "cron", "--schedules")
    client.ok("POST /v1/publish/cron.plan", "tick", Nats_Schedule="@every 1s", Nats_Schedule_Target="cron.run")
    until(lambda: cluster.api("GET", "/api/topics/cron")["messages"] > 1, "the schedule")
    cluster.api("PATCH", "/api/topics/ledger", {"atomic_batches": True})
    headers = {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1"}
    expect(json.loads(with_nats(cluster, lambda nc: nc.request("ledger", b"x", 60, headers=headers)).data)["count"], 1)
    assert "cannot be turned off" in cluster.run("topic", "edit", "cron", "--no-schedules", status=1)
    assert "cannot use message TTLs" in cluster.run("topic", "edit", "clicks", "--message-ttl", status=1)
    loop = ["--republish-source", "ledger", "--republish-destination", "ledger.again"]
    assert "forms a cycle" in cluster.run("topic", "edit", "ledger", *loop, status=1)


def check_terraform():
    """Terraform and NACK send all settings with each update, and compare the metadata that they read with their own."""
    cluster = start_cluster()
    whole = {
        "name": "s", "subjects": ["s"], "retention": "limits", "max_consumers": -1, "max_msgs_per_subject": -1,
        "max_msgs": -1, "max_bytes": -1, "max_age": 0, "max_msg_size": -1, "storage": "file", "discard": "old",
        "num_replicas": 1, "duplicate_window": 120 * 10**9, "sealed": False, "deny_delete": False, "deny_purge": False,
        "allow_rollup_hdrs": False, "allow_direct": True, "mirror_direct": False, "consumer_limits": {},
    }  # fmt: skip

    def read():
        metadata = request(cluster, "STREAM.INFO.s")["config"]["metadata"]
        return {key: value for key, value in metadata.items() if not key.startswith("_nats.")}

    def replay(action, metadata, milliseconds):
        request(cluster, f"STREAM.{action}.s", whole | {"metadata": metadata})
        expect([read(), cluster.api("GET", "/api/topics/s").get("default_ttl_ms")], [metadata, milliseconds])

    replay("CREATE", {"team": "a", "wiber.default_ttl": "90m", "wiber.dedup": "id"}, 5_400_000)
    request(cluster, "STREAM.CREATE.s", whole | {"metadata": {"team": "a", "wiber.default_ttl": "1h30m"}})
    expect(apply(cluster, cluster.run("export")), "No changes. 1 unchanged.\n")
    # A change by other means must show as a difference.
    cluster.run("topic", "edit", "s", "--default-ttl", "1m")
    expect(read()["wiber.default_ttl"], "1m0s")
    replay("UPDATE", {"team": "a", "wiber.default_ttl": "2h"}, 7_200_000)
    replay("UPDATE", {"team": "a", "wiber.default_ttl": "none"}, None)
    replay("UPDATE", {"team": "a"}, None)


def check_guide():
    cluster = start_cluster()
    environment = os.environ | {
        "PATH": f"{pathlib.Path(BINARY).parent}:{os.environ['PATH']}",
        "WIBER_SERVER": f"nats://127.0.0.1:{cluster.first.port}",
    }
    page = (ROOT / "docs/how-to/declare-topics.md").read_text()
    steps = re.findall(r"(?s)```sh\n(.*?)```\n\n(?:```text\n(.*?)```)?", page)
    assert len(steps) == page.count("```sh")
    for script, wanted in steps:
        expect(subprocess.check_output(["bash", "-ec", script], env=environment, text=True), wanted)


if __name__ == "__main__":
    run_check(globals())
