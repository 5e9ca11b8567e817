"""Conversations of differential.py about push consumers, pauses and advisories."""

import time

from wibertests.jetstream.conversations import (
    ADVISORY,
    FAR_FUTURE,
    MS,
    conversation,
    let_pass,
    wait_for_deletion,
)

# Push consumers


@conversation
def push_follows_interest(talk):
    talk.store("ab")
    talk.consumer(deliver_subject="out", max_ack_pending=3)
    talk.state()
    out = talk.subscribe("out")
    first, _ = talk.read(out, 2)
    talk.store("cd")
    talk.read(out)
    talk.silence(out)
    talk.ack(first)
    talk.read(out)
    talk.state()
    talk.consumer(deliver_subject="elsewhere", max_ack_pending=3)
    talk.unsubscribe(out)
    let_pass(talk, 100)
    talk.store("e")
    talk.state()
    talk.consumer(deliver_subject="elsewhere", max_ack_pending=9)
    talk.read(talk.subscribe("elsewhere"), 4)


@conversation
def push_redelivers(talk):
    talk.store("a")
    out = talk.subscribe("out")
    start = time.monotonic()
    talk.consumer(deliver_subject="out", ack_wait=100 * MS, max_deliver=3)
    talk.read(out, 3)
    talk.took(start, 0.2)
    let_pass(talk, 300)
    talk.state()


@conversation
def push_heartbeats(talk):
    talk.store("aab")
    out = talk.subscribe("out")
    talk.consumer(deliver_subject="out", idle_heartbeat=300 * MS, filter_subject="s.a")
    talk.read(out, 4)
    talk.unsubscribe(out)


@conversation
def queue_groups(talk):
    talk.store("a" * 40)
    plain, strangers = talk.subscribe("out"), talk.subscribe("out", "strangers")
    talk.consumer(deliver_subject="out", deliver_group="workers")
    talk.silence(plain)
    talk.state()
    talk.unsubscribe(strangers)
    workers = [talk.subscribe("out", "workers") for _ in range(2)]
    # Once the group is active, a plain subscription gets a copy of every message.
    talk.read(plain, 40)
    talk.state()
    replies = [message.reply for sid in workers for message in talk.unread[sid]]
    talk.note(f"{len(replies)} deliveries of {len(set(replies))} messages")
    for sid in workers:
        talk.unread[sid].clear()


@conversation
def flow_control(talk):
    def until_stalled(sid):
        """Returns the stream sequences, and the flow control subjects, up to a heartbeat."""
        sequences, requests = [], []
        while True:
            message = talk.next(sid)
            if not message.status:
                sequences.append(int(message.reply.split(".")[5]))
            elif message.reply:
                requests.append(message)
            elif "Nats-Consumer-Stalled" in message.headers or sequences[-1:] == [40]:
                return sequences, requests, message

    talk.store("a" * 40, payload="x" * 100_000)
    out = talk.subscribe("out")
    ordered = {"ack_policy": "none", "flow_control": True, "idle_heartbeat": 200 * MS}
    talk.consumer(deliver_subject="out", **ordered)
    sequences, requests, heartbeat = until_stalled(out)
    talk.note(f"stalls at about 2 MiB: {18 <= len(sequences) <= 24}")
    talk.note(f"requests: {[(r.status, r.reply.rsplit('.', 1)[0]) for r in requests]}")
    talk.note(f"named: {heartbeat.headers['Nats-Consumer-Stalled'] == requests[0].reply}")
    talk.publish(requests[0].reply)
    while len(sequences) < 40:
        more, _, heartbeat = until_stalled(out)
        sequences += more
        talk.publish(heartbeat.headers.get("Nats-Consumer-Stalled", "nobody"))
    talk.note(f"in order: {sequences == list(range(1, 41))}")
    talk.unsubscribe(out)


@conversation
def replay_at_the_original_pace(talk):
    talk.store("a")
    let_pass(talk, 300)
    talk.store("b")
    start = time.monotonic()
    talk.consumer(replay_policy="original")
    talk.pull(2, batch=2)
    talk.took(start, 0.25)


@conversation
def rate_limit(talk):
    # The first megabyte is a burst, and the second takes about half a second.
    talk.store("a" * 8, payload="x" * 262_144)
    out = talk.subscribe("out")
    start = time.monotonic()
    talk.consumer(deliver_subject="out", rate_limit_bps=16 << 20)
    talk.read(out, 8)
    talk.took(start, 0.3)


# Pause, reset and inactivity


@conversation
def pause(talk):
    talk.store("ab")
    talk.consumer()
    talk.api("CONSUMER.PAUSE.S.C", {"pause_until": FAR_FUTURE})
    talk.api("CONSUMER.INFO.S.C")
    talk.pull(1, batch=1, expires=50 * MS)
    talk.consumer(description="An update does not end the pause.")
    talk.pull(1, batch=1, expires=50 * MS)
    talk.api("CONSUMER.PAUSE.S.C")
    talk.pull(1)
    talk.api("CONSUMER.PAUSE.S.C", {"pause_until": "2001-01-01T00:00:00Z"})
    talk.state()
    talk.create("BORN_PAUSED", pause_until=FAR_FUTURE)


@conversation
def a_pause_ends_by_itself(talk):
    talk.store("a")
    talk.consumer()
    start = time.monotonic()
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1.3))
    talk.prepare("$JS.API.CONSUMER.PAUSE.S.C", {"pause_until": until})
    talk.pull(1)
    talk.took(start, 0.25)
    talk.state()


@conversation
def reset(talk):
    talk.store("abcd")
    talk.consumer()
    first, _, third = talk.pull(3, batch=3)
    talk.ack(first)
    talk.ack(third)
    talk.api("CONSUMER.RESET.S.C")
    talk.drain()
    talk.prepare("$JS.API.CONSUMER.RESET.S.C", {"seq": 4})
    talk.state()
    talk.drain()
    talk.consumer("LATER", deliver_policy="by_start_sequence", opt_start_seq=3)
    talk.api("CONSUMER.RESET.S.LATER", {"seq": 2})
    talk.consumer("NEW", deliver_policy="new")
    talk.api("CONSUMER.RESET.S.NEW", {"seq": 2})


@conversation
def inactive_threshold(talk):
    out = talk.subscribe("out")
    talk.consumer("PUSH", deliver_subject="out", inactive_threshold=500 * MS)
    talk.consumer("WAITING", inactive_threshold=500 * MS)
    waiting = talk.begin(name="WAITING")
    start = time.monotonic()
    talk.consumer("IDLE", inactive_threshold=700 * MS)
    wait_for_deletion(talk, "IDLE")
    talk.took(start, 0.7)
    talk.api("CONSUMER.NAMES.S")
    talk.unsubscribe(out)
    talk.unsubscribe(waiting)
    wait_for_deletion(talk, "PUSH")
    wait_for_deletion(talk, "WAITING")


# Advisories


@conversation
def advisories_of_a_consumer(talk):
    kinds = ("CREATED", "DELETED", "MSG_NAKED", "MSG_TERMINATED", "PAUSE")
    created, deleted, naked, terminated, paused = (talk.subscribe(f"{ADVISORY}.{kind}.S.C") for kind in kinds)
    sampled = talk.subscribe("$JS.EVENT.METRIC.CONSUMER.ACK.S.C")
    talk.store("ab")
    talk.consumer(sample_freq="100%")
    talk.read(created)
    first, second = talk.drain()
    talk.ack(first)
    talk.read(sampled)
    talk.ack(second, "-NAK")
    talk.read(naked)
    talk.ack(talk.pull(1)[0], "+TERM no use")
    talk.read(terminated)
    for body in ({"pause_until": FAR_FUTURE}, ""):
        talk.prepare("$JS.API.CONSUMER.PAUSE.S.C", body)
        talk.read(paused)
    talk.prepare("$JS.API.CONSUMER.DELETE.S.C")
    talk.read(deleted)


@conversation
def a_stream_captures_max_deliveries(talk):
    subject = f"{ADVISORY}.MAX_DELIVERIES.S.*"
    talk.prepare("$JS.API.STREAM.CREATE.DEAD", {"name": "DEAD", "subjects": [subject]})
    reader = {"stream_name": "DEAD", "config": {"durable_name": "R", "ack_policy": "explicit"}}
    talk.prepare("$JS.API.CONSUMER.CREATE.DEAD.R", reader)
    talk.store("ab")
    talk.consumer(max_deliver=2)
    for _ in range(2):
        talk.ack(talk.pull(1)[0], "-NAK")
    talk.drain()
    talk.api("CONSUMER.MSG.NEXT.DEAD.R")
    talk.state()
