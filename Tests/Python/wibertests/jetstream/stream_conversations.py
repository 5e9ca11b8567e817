"""Conversations of differential.py about storage types and deleted messages."""

from wibertests.jetstream.conversations import conversation


def positions(talk, name):
    """Records a consumer's state, except for a time that nats-server sets at a deletion too."""
    talk.state(name)
    talk.lines[-1] = talk.lines[-1].replace("ack_floor.last_active=<str>, ", "")


def recreate(talk, **settings):
    talk.prepare("$JS.API.STREAM.DELETE.S")
    talk.prepare("$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]} | settings)


def missing_messages(talk, storage):
    recreate(talk, storage=storage)
    talk.api("STREAM.MSG.DELETE.S", {"seq": 1})
    talk.store("abcd")
    for sequence in (1, 3, 1, 3, 9, 0):
        talk.api("STREAM.MSG.DELETE.S", {"seq": sequence})
        talk.api("STREAM.MSG.DELETE.S", {"seq": sequence, "no_erase": True})
        talk.api("STREAM.MSG.GET.S", {"seq": sequence})
    talk.api("STREAM.MSG.GET.S", {"last_by_subj": "s.a"})
    talk.api("STREAM.PURGE.S")
    talk.api("STREAM.MSG.DELETE.S", {"seq": 2})


def full_stream(talk, storage):
    for limit in (
        {"max_msgs": 1},
        {"max_bytes": 50},
        {"max_bytes": 5},
        {"max_msg_size": 2},
        {"max_msgs_per_subject": 1, "discard_new_per_subject": True},
    ):
        for discard in ("new", "old")[: 1 if len(limit) > 1 else 2]:
            talk.note(f"{limit}, discard {discard}")
            recreate(talk, storage=storage, discard=discard, **limit)
            for _ in range(3):
                talk.request("s.a", "aaa")


@conversation
def missing_messages_in_a_file_stream(talk):
    missing_messages(talk, "file")


@conversation
def missing_messages_in_a_memory_stream(talk):
    missing_messages(talk, "memory")


@conversation
def a_full_file_stream(talk):
    full_stream(talk, "file")


@conversation
def a_full_memory_stream(talk):
    full_stream(talk, "memory")


def after_purge(talk, purge):
    """Records the positions of consumers at different stages, after a purge and a new message."""
    talk.store("abababab")
    stages = {"IDLE": {}, "OPEN": {}, "DONE": {}, "A": {"filter_subject": "s.a"}}
    for name, settings in stages.items():
        talk.consumer(name, **settings)
    talk.pull(2, name="OPEN", batch=2)
    for name in "DONE", "A":
        talk.ack(talk.pull(1, name=name, batch=1)[0])
    talk.api("STREAM.PURGE.S", purge)
    for name in stages:
        positions(talk, name)
    talk.store("a")
    for name in stages:
        first = talk.pull(1, name=name, batch=1)[0]
        positions(talk, name)
        talk.ack(first)
        positions(talk, name)


@conversation
def positions_after_a_full_purge(talk):
    after_purge(talk, "")


@conversation
def positions_after_a_purge_up_to_a_sequence(talk):
    after_purge(talk, {"seq": 6})


@conversation
def positions_after_a_purge_that_keeps_messages(talk):
    after_purge(talk, {"keep": 2})


@conversation
def positions_after_a_purge_of_a_subject(talk):
    after_purge(talk, {"filter": "s.a"})


@conversation
def positions_after_a_limit_removes_messages(talk):
    recreate(talk, max_msgs=2)
    talk.consumer("IDLE")
    talk.consumer("OPEN")
    talk.store("ab")
    talk.pull(1, name="OPEN", batch=1)
    talk.store("abab")
    positions(talk, "IDLE")
    positions(talk, "OPEN")
