"""Conversations of differential.py about mirrors and sources."""

import time

from wibertests.jetstream.conversations import SECOND, conversation
from wibertests.jetstream.stream_conversations import recreate

NAMED = {"name": "S", "consumer": {"name": "C", "deliver_subject": "out"}}
FLOW = {"ack_policy": "flow_control", "deliver_subject": "out"}


def wait_for(talk, subject, read, expected):
    """Repeats a request until `read` returns the expected value of its reply, and records that."""
    end = time.monotonic() + 10
    request = f"$JS.API.{subject}"
    while (value := read(talk.quietly(request))) != expected and time.monotonic() < end:
        talk.next(0, 0.02)
    talk.note(f"{subject}: {value}")


def count(info):
    return info["state"]["messages"]


def create(talk, name="D", **settings):
    reply = talk.quietly(f"$JS.API.STREAM.CREATE.{name}", {"name": name} | settings)
    shown = {key: reply.get("config", {}).get(key) for key in settings}
    talk.note(f"{settings}: {reply.get('error', {}).get('err_code') or shown == settings}")


@conversation
def flow_control_as_an_ack_policy(talk):
    talk.create(**FLOW)
    talk.create("BEAT", idle_heartbeat=5 * SECOND, **FLOW)
    talk.consumer("BAD", ack_policy="flow_control")
    for setting in ({"max_ack_pending": -1}, {"ack_wait": 1}, {"backoff": [1]}, {"max_deliver": 1}):
        talk.consumer("BAD", **FLOW, **setting)
    for setting in ({}, {"flow_control": True}):
        subject, body = talk.creation("BAD", "", FLOW | setting)
        talk.api(subject, body | {"pedantic": True})


@conversation
def invalid_consumers_of_origins(talk):
    for change in (
        {"consumer": {}},
        {"consumer": {"name": "C"}},
        {"consumer": {"name": "a.b", "deliver_subject": "out"}},
        {"consumer": {"name": "C", "deliver_subject": "out.*"}},
        {"filter_subject": "s.a"},
        {"opt_start_seq": 2},
        {"opt_start_time": "2020-01-01T00:00:00Z"},
    ):
        create(talk, mirror=NAMED | change)
        create(talk, sources=[NAMED | change])
    create(talk, sources=[NAMED, NAMED])
    create(talk, sources=[NAMED, NAMED | {"subject_transforms": [{"src": "s.a", "dest": "x"}]}])


@conversation
def a_source_acknowledges_its_own_consumer(talk):
    recreate(talk, retention="workqueue")
    talk.consumer(filter_subjects=["s.a", "s.b"], **FLOW)
    talk.store("abca")
    create(talk, sources=[NAMED | {"subject_transforms": [{"src": "s.a", "dest": "x"}]}])
    wait_for(talk, "STREAM.INFO.D", count, 3)
    for sequence in (1, 2, 3):
        talk.note(talk.quietly("$JS.API.STREAM.MSG.GET.D", {"seq": sequence})["message"]["subject"])
    wait_for(talk, "STREAM.INFO.S", count, 1)
    talk.prepare("$JS.API.STREAM.DELETE.D")
    wait_for(talk, "CONSUMER.INFO.S.C", lambda info: info["ack_floor"]["consumer_seq"], 3)


@conversation
def a_mirror_starts_where_its_consumer_does(talk):
    talk.store("abc")
    talk.consumer(deliver_policy="by_start_sequence", opt_start_seq=2, **FLOW)
    create(talk, mirror=NAMED)
    wait_for(talk, "STREAM.INFO.D", lambda info: (count(info), info["state"]["last_seq"]), (2, 3))


@conversation
def an_unsuitable_consumer_stops_a_copy(talk):
    talk.consumer(deliver_subject="out")
    create(talk, "M", mirror=NAMED)
    create(talk, sources=[NAMED])

    def code(info):
        return (info.get("mirror") or info["sources"][0]).get("error", {}).get("err_code")

    wait_for(talk, "STREAM.INFO.M", code, 10214)
    wait_for(talk, "STREAM.INFO.D", code, 10217)


@conversation
def a_mirror_answers_direct_gets_for_a_deleted_origin(talk):
    recreate(talk, allow_direct=True)
    create(talk, "M", mirror={"name": "S"}, mirror_direct=True)
    talk.store("ab")
    wait_for(talk, "STREAM.INFO.M", count, 2)
    talk.prepare("$JS.API.STREAM.DELETE.S")
    for subject, body in (("S.s.a", ""), ("S", {"seq": 2}), ("S.s.c", "")):
        reply = talk.next(talk.ask(f"$JS.API.DIRECT.GET.{subject}", body))
        talk.note(f"{reply.status} {reply.headers.get('Nats-Stream')} {reply.payload}")
