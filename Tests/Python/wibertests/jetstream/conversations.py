"""The conversations of differential.py.

Each starts with the empty stream S on the subjects s.>. A conversation must not depend on a server
being fast: it waits for the messages that it expects, and checks only lower bounds on time.
"""

import time

MS = 1_000_000
SECOND = 1000 * MS
FAR_FUTURE = "2200-01-01T00:00:00Z"
ADVISORY = "$JS.EVENT.ADVISORY.CONSUMER"

ALL = []


def conversation(function):
    ALL.append(function)
    return function


def wait_for_deletion(talk, name):
    end = time.monotonic() + 10
    while "error" not in talk.quietly(f"$JS.API.CONSUMER.INFO.S.{name}") and time.monotonic() < end:
        talk.next(0, 0.02)
    talk.state(name)


def let_pass(talk, milliseconds):
    """Lets time pass on the server, through a pull that expires."""
    talk.consumer("TIMER", filter_subject="s.never")
    talk.pull(1, name="TIMER", batch=1, expires=milliseconds * MS)


# Creating, listing and deleting


@conversation
def defaults(talk):
    talk.store("ab")
    talk.create()
    talk.create("NONE", ack_policy="none")
    talk.create("PUSH", deliver_subject="out", idle_heartbeat=SECOND, flow_control=True)
    talk.api("CONSUMER.INFO.S.C")


@conversation
def all_pull_settings(talk):
    talk.create(
        description="text", deliver_policy="by_start_sequence", opt_start_seq=7, ack_policy="all",
        max_deliver=9, backoff=[SECOND, 2 * SECOND], filter_subjects=["s.b", "s.a"],
        replay_policy="original", sample_freq="50%", max_waiting=3, max_ack_pending=4,
        headers_only=True, max_batch=5, max_expires=6 * SECOND, max_bytes=700,
        inactive_threshold=80 * SECOND, num_replicas=1, mem_storage=True, metadata={"k": "v"},
    )  # fmt: skip


@conversation
def ways_to_name_a_consumer(talk):
    def body(**config):
        return {"stream_name": "S", "config": {"ack_policy": "explicit"} | config}

    talk.api("CONSUMER.DURABLE.CREATE.S.OLD", body(durable_name="OLD"))
    talk.api("CONSUMER.CREATE.S.NAMED", body(name="NAMED"))
    talk.api("CONSUMER.CREATE.S.F.s.*.x", body(durable_name="F", filter_subject="s.*.x"))
    talk.api("CONSUMER.CREATE.S.G.s.a", body(durable_name="G", filter_subject="s.b"))
    talk.api("CONSUMER.CREATE.S.G", body(durable_name="H"))
    talk.api("CONSUMER.CREATE.S.G", body(durable_name="G", name="H"))
    talk.api("CONSUMER.DURABLE.CREATE.S.G", body())
    talk.api("CONSUMER.CREATE.S", body(durable_name="G"))
    talk.api("CONSUMER.CREATE.S.G", body(name="G") | {"stream_name": "T"})
    talk.api("CONSUMER.CREATE.T.G", body(name="G") | {"stream_name": "T"})
    talk.api("CONSUMER.CREATE.S.BARE", {"stream_name": "S"})
    talk.api("CONSUMER.CREATE.S.G", "{")
    made = talk.prepare("$JS.API.CONSUMER.CREATE.S", body())
    talk.note(f"generated: {bool(made['name'])}, {made['config']['inactive_threshold']}")


@conversation
def invalid_settings(talk):
    push = {"deliver_subject": "out"}
    for settings in [
        {"deliver_policy": "by_start_sequence"}, {"deliver_policy": "by_start_time"},
        {"opt_start_seq": 3}, {"deliver_policy": "last_per_subject"}, {"ack_policy": "some"},
        {"filter_subject": "s..a"}, {"filter_subject": "s.a", "filter_subjects": ["s.b"]},
        {"filter_subjects": ["s.a", ""]}, {"filter_subjects": ["s.a", "s.a"]},
        {"idle_heartbeat": SECOND}, {"flow_control": True}, {"rate_limit_bps": 8},
        {"max_waiting": -1}, {"max_batch": -1}, {"max_expires": 5},
        {"sample_freq": "often"}, {"deliver_subject": "out.*"}, {"deliver_subject": "s.a"},
        push | {"max_waiting": 1}, push | {"idle_heartbeat": MS}, push | {"flow_control": True},
        push | {"ack_policy": "none", "max_ack_pending": 5},
    ]:  # fmt: skip
        talk.consumer(**settings)
        talk.quietly("$JS.API.CONSUMER.DELETE.S.C")


@conversation
def names_and_lists(talk):
    talk.api("CONSUMER.NAMES.S")
    talk.api("CONSUMER.LIST.S")
    for name in ("b", "C", "a"):
        talk.consumer(name)
    for offset in (0, 2, 9):
        talk.api("CONSUMER.NAMES.S", {"offset": offset})
    talk.api("CONSUMER.LIST.S", {"offset": 1})
    talk.note(f"count: {talk.prepare('$JS.API.STREAM.INFO.S')['state']['consumer_count']}")
    talk.api("CONSUMER.DELETE.S.a")
    talk.api("CONSUMER.NAMES.S")


@conversation
def missing_streams_and_consumers(talk):
    for verb in ("INFO", "DELETE", "PAUSE"):
        talk.api(f"CONSUMER.{verb}.S.C")
        talk.api(f"CONSUMER.{verb}.T.C")
    talk.api("CONSUMER.NAMES.T")
    talk.api("CONSUMER.LIST.T")
    talk.api("CONSUMER.MSG.NEXT.S.C")
    talk.api("CONSUMER.MSG.NEXT.T.C")
    talk.request("$JS.ACK.S.C.1.1.1.1795384642336150954.0", "+ACK")


@conversation
def limits_of_the_stream(talk):
    limits = {"max_ack_pending": 10, "inactive_threshold": 60 * SECOND}
    config = {"name": "S", "subjects": ["s.>"], "max_consumers": 1, "consumer_limits": limits}
    talk.prepare("$JS.API.STREAM.DELETE.S")
    talk.prepare("$JS.API.STREAM.CREATE.S", config)
    talk.consumer(max_ack_pending=11)
    talk.consumer(inactive_threshold=61 * SECOND)
    talk.create()
    talk.consumer("SECOND")
    talk.consumer(description="An update is no new consumer.")


@conversation
def update(talk):
    talk.store("abab")
    talk.create(action="update")
    talk.consumer(filter_subject="s.a", max_ack_pending=1)
    talk.create(action="create", filter_subject="s.a", max_ack_pending=1)
    talk.create(action="create", filter_subject="s.b")
    for change in [
        {"deliver_policy": "new"}, {"ack_policy": "all"}, {"replay_policy": "original"},
        {"max_waiting": 7}, {"deliver_subject": "out"},
    ]:  # fmt: skip
        talk.consumer(filter_subject="s.a", **change)
    talk.pull(1)
    talk.pull(1, batch=1, expires=50 * MS)
    talk.consumer(filter_subject="s.a", max_ack_pending=2)
    talk.pull(1)
    talk.create(action="update", filter_subject="s.b", description="new", headers_only=True)
    talk.drain()


@conversation
def domain_prefix(talk):
    talk.request("s.a", "stored")
    subject, body = talk.creation("C", "", {})
    talk.request(f"$JS.hub.API.{subject}", body)
    talk.ack(talk.request("$JS.hub.API.CONSUMER.MSG.NEXT.S.C"))
    talk.request("$JS.hub.API.CONSUMER.NAMES.S")
    talk.request("$JS.hub.API.STREAM.NAMES")
    talk.request("$JS.other.API.STREAM.NAMES")


# Pull requests


@conversation
def request_bodies(talk):
    talk.store("abcdefghi")
    talk.consumer()
    for count, body in [(1, ""), (2, "2"), (1, "text"), (1, "{}"), (1, '{"batch":-4}'), (1, "{")]:
        talk.pull(count, body)
    talk.pull(2, batch=2, no_wait=True)
    talk.state()


@conversation
def no_wait_and_expiry(talk):
    talk.consumer()
    talk.pull(1, batch=5, no_wait=True)
    talk.pull(1, batch=5, no_wait=True, expires=50 * MS)
    start = time.monotonic()
    talk.pull(1, batch=5, max_bytes=900, expires=100 * MS)
    talk.took(start, 0.1)
    for request in ({"no_wait": True}, {"no_wait": True, "expires": 60 * SECOND}):
        talk.store("ab")
        talk.pull(3, batch=5, **request)
    talk.store("ab")
    talk.pull(3, batch=5, expires=500 * MS)
    talk.state()


@conversation
def waiting_requests_take_turns(talk):
    talk.consumer()
    first, second = talk.begin(batch=3), talk.begin(batch=2)
    talk.pull(1, batch=1, no_wait=True)
    talk.state()
    for sid in (first, second, first, second, first):
        talk.store("a")
        talk.read(sid)
    talk.state()


@conversation
def a_request_without_interest_is_dropped(talk):
    talk.consumer()
    talk.unsubscribe(talk.begin(batch=3))
    kept = talk.begin(batch=1)
    talk.store("a")
    talk.read(kept)
    talk.state()


@conversation
def max_bytes(talk):
    # With its subject and its ack subject, each message counts 142 bytes.
    talk.store("aaaaaaaa", payload="x" * 100)
    talk.consumer()
    talk.pull(1, batch=5, max_bytes=141)
    talk.pull(1, batch=5, max_bytes=142)
    talk.pull(3, batch=5, max_bytes=300)
    talk.pull(3, batch=2, max_bytes=1000)
    talk.pull(4, batch=5, max_bytes=1000, expires=500 * MS)
    talk.store("a", payload="x" * 100, headers={"Key": "value"})
    talk.pull(2, batch=1, max_bytes=1000)
    talk.state()


@conversation
def limits_on_requests(talk):
    talk.consumer(max_batch=2, max_expires=90 * SECOND, max_bytes=500, max_waiting=1)
    talk.pull(1, batch=3)
    talk.pull(1, batch=1, expires=91 * SECOND)
    talk.pull(1, batch=1, max_bytes=501)
    talk.pull(1, batch=1, expires=SECOND, idle_heartbeat=600 * MS)
    waiting = talk.begin(batch=1, expires=60 * SECOND)
    talk.pull(1, batch=1, expires=60 * SECOND)
    talk.silence(talk.begin(batch=1, expires=60 * SECOND, idle_heartbeat=20 * SECOND))
    talk.api("CONSUMER.DELETE.S.C")
    talk.read(waiting)
    talk.consumer("PUSH", deliver_subject="out")
    talk.pull(1, name="PUSH")


@conversation
def deleting_the_stream_ends_requests(talk):
    talk.consumer()
    waiting = talk.begin(batch=2)
    talk.silence(waiting)
    talk.state()
    talk.api("STREAM.DELETE.S")
    talk.read(waiting)


@conversation
def pull_heartbeats(talk):
    talk.store("ab")
    talk.consumer(filter_subject="s.a")
    waiting = talk.begin(batch=2, expires=60 * SECOND, idle_heartbeat=200 * MS)
    talk.read(waiting, 3)
    talk.unsubscribe(waiting)


@conversation
def max_ack_pending(talk):
    talk.store("abc")
    talk.consumer(max_ack_pending=2)
    first, _, _ = talk.pull(3, batch=3, expires=500 * MS)
    talk.pull(1, batch=1, expires=50 * MS)
    waiting = talk.begin(batch=1)
    talk.silence(waiting)
    talk.ack(first)
    talk.read(waiting)
    talk.state()


# Acknowledgements


@conversation
def explicit_acks(talk):
    talk.store("abcde")
    talk.consumer()
    messages = talk.drain()
    for index, kind in [(1, "+ACK"), (1, "+ACK"), (4, "unknown"), (0, ""), (3, "+OK"), (2, "+ACK")]:
        talk.ack(messages[index], kind)
        talk.state()
    talk.ack(messages[0], "-NAK")
    talk.drain()


@conversation
def ack_all_and_none(talk):
    talk.store("abab")
    talk.consumer(ack_policy="all")
    messages = talk.drain()
    for index in (2, 0, 3):
        talk.ack(messages[index])
        talk.state()
    talk.consumer("NONE", ack_policy="none", filter_subject="s.a")
    talk.pull(1, name="NONE")
    talk.state("NONE")
    talk.drain("NONE")
    talk.state("NONE")


@conversation
def ack_and_next(talk):
    talk.store("abcdef")
    talk.consumer()
    message = talk.pull(1)[0]
    for count, kind in [(1, "+NXT"), (2, "+NXT 2"), (3, '+NXT {"batch":5,"no_wait":true}')]:
        talk.note(kind)
        message = talk.read(talk.ask(message.reply, kind), count)[0]
    talk.state()


@conversation
def nak(talk):
    talk.store("abcd")
    talk.consumer()
    first, second, _ = talk.pull(3, batch=3)
    talk.ack(first, "-NAK")
    talk.ack(second, "-NAK")
    talk.state()
    first, second, _ = talk.drain()
    for message, kind in [(first, '-NAK {"delay":200000000}'), (second, "-NAK 200ms")]:
        start = time.monotonic()
        talk.ack(message, kind)
        talk.pull(1)
        talk.took(start, 0.2)
    talk.state()


@conversation
def progress_restarts_ack_wait(talk):
    talk.store("a")
    talk.consumer(ack_wait=SECOND)
    message = talk.pull(1)[0]
    let_pass(talk, 200)
    start = time.monotonic()
    talk.ack(message, "+WPI")
    talk.pull(1)
    talk.took(start, 1)


@conversation
def term(talk):
    talk.store("abc")
    talk.consumer()
    first, second, _ = talk.drain()
    talk.ack(second, "+TERM")
    talk.state()
    talk.ack(first, "+TERM with a reason")
    talk.state()
    talk.drain()


@conversation
def removed_messages(talk):
    talk.store("abcdefg")
    talk.consumer()
    first, second, third = talk.pull(3, batch=3)
    talk.ack(second, "-NAK")
    talk.ack(third)
    for sequence in (2, 5):
        talk.api("STREAM.MSG.DELETE.S", {"seq": sequence})
    talk.pull(2, batch=2)
    talk.state()
    talk.api("STREAM.PURGE.S")
    talk.state()
    talk.ack(first)
    talk.store("a")
    talk.drain()


# Start positions and filters


def start_positions(talk, **filters):
    talk.store("abca")
    middle = talk.prepare("$JS.API.STREAM.MSG.GET.S", {"seq": 3})["message"]["time"]
    talk.store("bc")
    starts = {
        "ALL": {"deliver_policy": "all"},
        "LAST": {"deliver_policy": "last"},
        "NEW": {"deliver_policy": "new"},
        "SEQUENCE": {"deliver_policy": "by_start_sequence", "opt_start_seq": 3},
        "BEYOND": {"deliver_policy": "by_start_sequence", "opt_start_seq": 8},
        "TIME": {"deliver_policy": "by_start_time", "opt_start_time": middle},
        "PAST": {"deliver_policy": "by_start_time", "opt_start_time": "2001-01-01T00:00:00Z"},
        "FUTURE": {"deliver_policy": "by_start_time", "opt_start_time": FAR_FUTURE},
        "EACH": {"deliver_policy": "last_per_subject"} | ({} if filters else {"filter_subject": ">"}),
    }
    for name, start in starts.items():
        subject, body = talk.creation(name, "", start | filters)
        talk.prepare(f"$JS.API.{subject}", body)
        talk.state(name)
    talk.store("aa")
    for name in starts:
        talk.drain(name)
        talk.state(name)


@conversation
def start_positions_without_a_filter(talk):
    start_positions(talk)


@conversation
def start_positions_with_a_filter(talk):
    start_positions(talk, filter_subject="s.a")


@conversation
def start_positions_with_two_filters(talk):
    start_positions(talk, filter_subjects=["s.a", "*.b"])


@conversation
def start_positions_without_messages(talk):
    for stage in ("EMPTY", "PURGED"):
        for policy in ("all", "last", "new", "last_per_subject"):
            talk.consumer(stage + policy, deliver_policy=policy, filter_subject="s.*")
            talk.state(stage + policy)
        talk.store("ab")
        talk.prepare("$JS.API.STREAM.PURGE.S")
    talk.store("b")
    talk.consumer(deliver_policy="last", filter_subject="s.a")
    talk.store("a")
    talk.drain()


@conversation
def headers(talk):
    talk.store("a")
    talk.store("b", payload="")
    talk.store("c", headers={"Key": "value", "Nats-Msg-Id": "one"})
    talk.store("d", headers={"Nats-TTL-Like": "x", "Nats-Expected-Stream": "S"})
    talk.consumer()
    talk.drain()
    talk.consumer("HEADERS", headers_only=True)
    talk.drain("HEADERS")
