"""Conversations of differential.py about message tracing."""

import json

from wibertests.jetstream.conversations import conversation
from wibertests.jetstream.stream_conversations import recreate

TRACED = {"Nats-Trace-Dest": "traces", "Other": "x"}
DRY = TRACED | {"Nats-Trace-Only": "true"}


def trace(talk, traces, subject, headers):
    """Publishes a traced message, and records the event without its times and connection IDs."""
    talk.publish(subject, "hello", headers=headers)
    event = json.loads(talk.next(traces).payload)
    steps = [step | {"ts": type(step["ts"]), "cid": "cid" in step} for step in event.pop("events")]
    server = event.pop("server")
    talk.note(f"{subject}: {json.dumps(event, sort_keys=True)}")
    talk.note(str([type(server[key]) for key in ("name", "host", "id", "ver", "seq", "time")]))
    talk.lines += sorted(str(sorted(step.items())) for step in steps)


@conversation
def traces_of_core_messages(talk):
    traces = talk.subscribe("traces")
    trace(talk, traces, "nobody", DRY)
    subscriptions = [talk.subscribe("live.*"), talk.subscribe("live.a", "pool")]
    trace(talk, traces, "live.a", DRY)
    trace(talk, traces, "live.a", TRACED)
    talk.publish("live.a", "dropped", headers=DRY | {"Nats-Trace-Dest": "not.*"})
    talk.publish("live.a", "untraced", headers={"Nats-Trace-Dest": "not.*"})
    for sid in subscriptions:
        talk.read(sid, 2)


@conversation
def traces_of_stored_messages(talk):
    recreate(talk, subject_transform={"src": "s.a", "dest": "t.a"})
    traces = talk.subscribe("traces")
    trace(talk, traces, "s.a", DRY)
    trace(talk, traces, "s.b", TRACED)
    talk.store("c")
    talk.consumer()
    talk.pull(2, batch=2)
