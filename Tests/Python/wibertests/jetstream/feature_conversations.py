"""Conversations of differential.py about batches, counters and schedules."""

import json
import re

from wibertests.jetstream.conversations import conversation
from wibertests.jetstream.stream_conversations import recreate

PAST = "@at 2020-01-01T00:00:00Z"
FUTURE = "@at 2200-01-01T00:00:00Z"


def publish(talk, subject, headers, payload=""):
    talk.note(f"{subject} {headers}")
    talk.read(talk.ask(subject, payload, {f"Nats-{key}": value for key, value in headers.items()}))


def contents(talk, stream="S"):
    """Records all messages of a stream, with their headers."""
    talk.note(f"contents of {stream}")
    request = {"batch": 100, "seq": 1, "next_by_subj": ">"}
    sid = talk.ask(f"$JS.API.DIRECT.GET.{stream}", request)
    while not (message := talk.next(sid)).status:
        hidden = ("Nats-Time-Stamp", "Nats-Num-Pending", "Nats-Last-Sequence", "Nats-Stream-Source")
        headers = sorted(item for item in message.headers.items() if item[0] not in hidden)
        talk.note(f"  {headers} {message.payload!r}")


def await_sequence(talk, last, stream="S"):
    for _ in range(500):
        if talk.quietly(f"$JS.API.STREAM.INFO.{stream}")["state"]["last_seq"] >= last:
            return
        talk.next(0, 0.02)


@conversation
def settings_of_the_features(talk):
    mirror = {"subjects": [], "mirror": {"name": "S"}}
    flags = ["allow_atomic", "allow_batched", "allow_msg_counter", "allow_msg_schedules"]
    others = [{}, mirror, {"discard": "new"}, {"allow_msg_ttl": True}, {"persist_mode": "async"}]
    others += [{"retention": "interest"}, {"sources": [{"name": "S"}]}, {"deny_purge": True}]
    for flag in flags:
        for other in others:
            settings = {"name": "T", "subjects": ["t"], flag: True} | other
            for verb, change in ("CREATE", {}), ("UPDATE", {flag: False}):
                reply = talk.quietly(f"$JS.API.STREAM.{verb}.T", settings | change)
                config = reply.get("config", {})
                shown = [config.get(key) for key in (flag, "allow_rollup_hdrs", "persist_mode")]
                level = config.get("metadata", {}).get("_nats.req.level")
                talk.note(f"{verb} {flag} {other}: {reply.get('error')} {shown} {level}")
            talk.quietly("$JS.API.STREAM.DELETE.T")


def batch(talk, name, *messages, commit="1"):
    """Sends pairs of a subject and headers as one atomic batch."""
    for number, (subject, headers) in enumerate(messages, 1):
        own = {"Batch-Id": name, "Batch-Sequence": number}
        own |= {"Batch-Commit": commit} if number == len(messages) else {}
        publish(talk, subject, own | headers, "" if "Incr" in headers else name)


@conversation
def atomic_batches(talk):
    batch(talk, "off", ("s.a", {}))
    recreate(talk, allow_atomic=True, allow_direct=True, allow_rollup_hdrs=True)
    batch(talk, "one", ("s.a", {"Msg-Id": "1"}))
    batch(talk, "three", ("s.a", {"Expected-Last-Sequence": 1}), ("s.b", {}), ("s.c", {}))
    batch(talk, "marker", ("s.a", {}), ("s.b", {}), ("s.c", {}), commit="eob")
    batch(talk, "rollup", ("s.a", {"Rollup": "sub"}), ("s.a", {}))
    contents(talk)


@conversation
def atomic_batches_that_fail(talk):
    recreate(talk, allow_atomic=True, allow_direct=True, allow_rollup_hdrs=True)
    advisories = talk.subscribe("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.>")
    publish(talk, "s.a", {"Msg-Id": "1"})
    first = ("s.a", {})
    for second in [
        ("s.b", {"Msg-Id": "1"}),
        ("s.b", {"Expected-Last-Msg-Id": "1"}),
        ("s.b", {"Expected-Last-Sequence": 1}),
        ("s.b", {"Expected-Last-Sequence": 2}),
        ("s.a", {"Expected-Last-Subject-Sequence": 1}),
        ("s.b", {"Expected-Last-Subject-Sequence": 1}),
        ("s.b", {"Expected-Stream": "T"}),
        ("s.a", {"Rollup": "sub"}),
        ("s.b", {"Rollup": "all"}),
        ("s.b", {"TTL": "5s"}),
        ("s.b", {"Batch-Commit": "2"}),
        ("s.b", {"Batch-Sequence": 3}),
        ("s.b", {"Batch-Sequence": 1}),
        ("s.b", {"Required-Api-Level": 99}),
    ]:
        batch(talk, "b", first, second)
    batch(talk, "ids", ("s.a", {"Msg-Id": "2"}), ("s.b", {"Msg-Id": "2"}))
    batch(talk, "late", ("s.a", {"Expected-Last-Sequence": 7}), ("s.b", {}))
    batch(talk, "empty", first, commit="eob")
    batch(talk, "x" * 65, first)
    publish(talk, "s.a", {"Batch-Id": "b"})
    for number in 2, 1001:
        publish(talk, "s.a", {"Batch-Id": "unknown", "Batch-Sequence": number})
    talk.read(advisories, 4)
    contents(talk)


@conversation
def atomic_batches_and_limits(talk):
    recreate(talk, allow_atomic=True, allow_direct=True, discard="new", max_msgs=3)
    batch(talk, "fits", ("s.a", {}), ("s.b", {}))
    batch(talk, "full", ("s.c", {}), ("s.d", {}))
    contents(talk)
    for number in range(1, 1002):
        talk.publish("s.a", headers={"Nats-Batch-Id": "long", "Nats-Batch-Sequence": number})
    publish(talk, "s.a", {"Batch-Id": "long", "Batch-Sequence": 1002, "Batch-Commit": 1})
    for number in range(50):
        talk.publish("s.a", headers={"Nats-Batch-Id": number, "Nats-Batch-Sequence": 1})
    publish(talk, "s.a", {"Batch-Id": "more", "Batch-Sequence": 1})


@conversation
def counters(talk):
    publish(talk, "s.a", {"Incr": "+1"})
    recreate(talk, allow_msg_counter=True, allow_atomic=True, allow_direct=True)
    for amount in ["+5", "7", "-20", "+0", "9" * 40, "+1", "-" + "9" * 40, "1.5", "", "+"]:
        publish(talk, "s.a", {"Incr": amount})
    publish(talk, "s.a", {"Incr": "1"}, "payload")
    publish(talk, "s.a", {"Incr": "1", "Expected-Last-Sequence": 7})
    for _ in range(2):
        publish(talk, "s.b", {"Incr": "2", "Msg-Id": "once"})
    batch(talk, "sum", ("s.b", {"Incr": "1"}), ("s.c", {"Incr": "1"}), ("s.b", {"Incr": "1"}))
    talk.prepare("$JS.API.STREAM.PURGE.S", {"filter": "s.a"})
    publish(talk, "s.a", {"Incr": "3"})
    contents(talk)


@conversation
def counters_add_up_their_sources(talk):
    recreate(talk, allow_msg_counter=True)
    source = {"name": "S", "subject_transforms": [{"src": "s.*", "dest": "total"}]}
    settings = {"name": "T", "subjects": ["total"], "sources": [source], "allow_direct": True}
    talk.prepare("$JS.API.STREAM.CREATE.T", settings | {"allow_msg_counter": True})
    for subject, amount in ("s.a", 5), ("s.b", 7), ("s.a", -2):
        publish(talk, subject, {"Incr": amount})
    await_sequence(talk, 3, "T")
    publish(talk, "total", {"Incr": 100})
    contents(talk, "T")


@conversation
def schedules_that_are_refused(talk):
    publish(talk, "s.a", {"Schedule": FUTURE, "Schedule-Target": "s.b"})
    recreate(talk, allow_msg_schedules=True)
    patterns = ["@at tomorrow", "@every 500ms", "* * * * *", "60 * * * * *", "0 0 0 30 2 *"]
    patterns += ["0 0 0 * * 7", "5-1 * * * * *", "*/0 * * * * *", "0 0 0 1 jan-mar,12 ?"]
    changes = [{"Schedule": pattern} for pattern in patterns]
    changes += [{"Schedule-Target": target} for target in ("", "s.a", "s.*", "other")]
    changes += [{"Schedule-Source": source} for source in ("s.a", "s.b", "s.*", "other")]
    changes += [{"Schedule-TTL": "5s"}, {"Schedule-TTL": "soon"}, {"Rollup": "all"}]
    changes += [{"Schedule-Rollup": "all"}, {"Schedule-Time-Zone": "Europe/Paris"}]
    zones = ("Europe/Paris", "Mars/Base", "+02:00")
    changes += [{"Schedule": "@yearly", "Schedule-Time-Zone": zone} for zone in zones]
    for change in changes:
        publish(talk, "s.a", {"Schedule": FUTURE, "Schedule-Target": "s.b"} | change)


@conversation
def schedules_fire_and_are_cancelled(talk):
    recreate(talk, allow_msg_schedules=True, allow_msg_ttl=True, allow_direct=True)
    publish(talk, "s.sensor", {"Own": "reading"}, "21")
    once = {"Schedule": PAST, "Schedule-Target": "s.b", "Msg-Id": "1", "Own": "kept"}
    publish(talk, "s.a", once | {"Schedule-TTL": "1h"}, "first")
    await_sequence(talk, 3)
    sample = {"Schedule-Source": "s.sensor", "Schedule-Rollup": "sub", "Msg-Id": "2"}
    publish(talk, "s.a", once | sample | {"Schedule-Target": "s.c"})
    await_sequence(talk, 5)
    for subject in "s.later", "s.later", "s.kept":
        publish(talk, subject, {"Schedule": FUTURE, "Schedule-Target": "s.b"})
    for scheduler in "s.now", "s.sensor", "s.later", "s.none":
        publish(talk, "s.now", {"Schedule-Next": "purge", "Scheduler": scheduler})
    publish(talk, "s.now", {"Scheduler": "s.kept"})
    contents(talk)


@conversation
def schedules_repeat(talk):
    recreate(talk, allow_msg_schedules=True)
    for pattern, name in ("@every 1s", "interval"), ("* * * * * *", "cron"):
        talk.consumer(name, filter_subject=f"s.{name}", ack_policy="none")
        publish(talk, "s.a", {"Schedule": pattern, "Schedule-Target": f"s.{name}"}, "tick")
        talk.pull(2, name=name, batch=2)
        talk.prepare("$JS.API.STREAM.PURGE.S", {"filter": "s.a"})
    talk.lines = [re.sub(r"\d{4}-[\d-]+T[\d:]+Z", "<time>", line) for line in talk.lines]


class FastIngest:
    """Sends the messages of one batch, and records the replies without their subjects."""

    def __init__(self, talk, name, mode, flow=2):
        self.talk, self.prefix = talk, f"fast.{name}.{flow}.{mode}"
        self.sid = talk.subscribe(f"fast.{name}.>")

    def send(self, number, operation, replies=0, headers=None):
        self.talk.note(f"{self.prefix}.{number}.{operation}")
        self.talk.publish("s.a", str(number), f"{self.prefix}.{number}.{operation}.$FI", headers)
        for _ in range(replies):
            reply = self.talk.next(self.sid)
            self.talk.note(f"  {reply and json.dumps(json.loads(reply.payload), sort_keys=True)}")


@conversation
def fast_ingest(talk):
    FastIngest(talk, "off", "ok").send(1, 0, 1)
    recreate(talk, allow_batched=True, allow_direct=True)
    plain = FastIngest(talk, "plain", "fail")
    for step in (1, 0, 1), (2, 1, 1), (2, 4, 1), (3, 1), (4, 1, 1), (5, 2, 1), (6, 1, 1):
        plain.send(*step)
    marker = FastIngest(talk, "marker", "ok", flow=10)
    for step in (1, 0, 1), (2, 1), (3, 3, 1):
        marker.send(*step)
    FastIngest(talk, "single", "ok").send(1, 2, 1)
    FastIngest(talk, "mode", "other").send(1, 0, 1)
    FastIngest(talk, "x" * 65, "ok").send(1, 0, 1)
    for step in (2, 0, 1), (1, 1, 1), (1, 3, 1), (1, 5, 1):
        FastIngest(talk, f"bad{step[1]}", "ok").send(*step)
    contents(talk)


@conversation
def fast_ingest_with_gaps_and_errors(talk):
    recreate(talk, allow_batched=True, allow_direct=True)
    wrong, known = {"Nats-Expected-Last-Sequence": 99}, {"Nats-Msg-Id": "1"}
    lenient = FastIngest(talk, "lenient", "ok", flow=100)
    for step in (1, 0, 1, known), (4, 1, 1), (5, 1, 1, wrong), (6, 1, 0, known), (7, 2, 1):
        lenient.send(*step)
    gap = FastIngest(talk, "gap", "fail", flow=100)
    for step in (1, 0, 1), (2, 1), (4, 1, 2), (5, 1, 1):
        gap.send(*step)
    error = FastIngest(talk, "error", "fail", flow=100)
    for step in (1, 0, 1), (2, 1), (3, 1, 2, wrong), (4, 1, 1):
        error.send(*step)
    FastIngest(talk, "first", "fail").send(1, 0, 2, wrong)
    contents(talk)
