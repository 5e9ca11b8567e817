"""Holds the same JetStream conversations with Wiber and nats-server, and compares the replies.

    python -m wibertests.jetstream.differential WIBER-PORT NATS-PORT NATS-STORE [--only REGEX] [--show]

Both servers must serve the domain `hub`. If replies differ, the conversation is printed, and the
exit status is 1. The conversations are in the files *conversations.py.
"""

import argparse
import collections
import contextlib
import difflib
import glob
import json
import re
import sys
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

from wibertests.jetstream import (
    conversations,
    copy_conversations,  # noqa: F401
    feature_conversations,  # noqa: F401
    push_conversations,  # noqa: F401
    stream_conversations,  # noqa: F401
    trace_conversations,  # noqa: F401
)
from wibertests.rig.connection import Connection

# Seconds to wait for a message that is expected, and for one that is not.
PATIENCE = 10.0
SILENCE = 0.1
# nats-server applies some changes after its reply, so it gets several attempts. Wiber gets one.
REFERENCE_ATTEMPTS = 3

# JSON fields whose values depend on the clock or on chance. Only their types are compared.
VARYING = {
    "ack_time", "created", "first_ts", "id", "last_active", "last_ts", "leader", "pause_remaining",
    "time", "timestamp", "ts",
}  # fmt: skip

# Deliberate differences: a reason, and a pattern. The pattern's first group is kept, and the rest
# of the match is removed from both transcripts.
DELIBERATE = {
    "Wiber announces an older version and API level.": r"()\n.*metadata\._nats\.(level|ver) = .*",
    "A single Wiber node is a cluster, and names its leader.": r"()\n.*cluster\.leader = .*",
    "The details of a parse error are the parser's own.": (
        r'(invalid JSON|sampling configuration|400 Bad Request - (?!heartbeat))(\\.|[^"\n])*'
    ),
    "nats-server counts a message before a future start sequence as pending.": (
        r"(ACK\.S\.BEYOND\.1\.8\.1\.<time>\.)\d"
    ),
}

Message = collections.namedtuple("Message", "subject reply status headers payload")


class Subscriptions:
    """Keeps the unread messages of each subscription of a connection."""

    def __init__(self, port, **login):
        self.connection = Connection(port, patience=PATIENCE, pedantic=False, protocol=0, **login)
        self.unread = []

    def send(self, text):
        # The next read reports the server's error, or the end of the connection.
        with contextlib.suppress(ConnectionError):
            self.connection.send(text)

    def subscribe(self, subject=None, queue=""):
        """Subscribes to a subject or to a new inbox, and returns the subscription's ID."""
        sid = len(self.unread)
        self.unread.append(collections.deque())
        self.send(f"SUB {subject or f'inbox.{sid}'} {queue} {sid}\r\n")
        return sid

    def unsubscribe(self, sid):
        self.send(f"UNSUB {sid}\r\n")

    def publish(self, subject, body="", reply="", headers=None):
        with contextlib.suppress(ConnectionError):
            self.connection.publish(subject, body, reply, headers)

    def ask(self, subject, body="", headers=None):
        """Publishes with a new inbox as the reply subject, and returns that subscription's ID."""
        sid = self.subscribe()
        self.publish(subject, body, f"inbox.{sid}", headers)
        return sid

    def next(self, sid, seconds=PATIENCE):
        """Returns the next message of a subscription, or None if none arrives in time."""
        end = time.monotonic() + seconds
        while not self.unread[sid]:
            try:
                event, receiver = self.connection.next_with_sid(end - time.monotonic())
            except TimeoutError:
                return None
            except ConnectionResetError:
                event, receiver = "closed", None  # The server had unread input when it closed the connection.
            if receiver:
                self.unread[int(receiver)].append(decoded(event))
            elif event != "PONG":
                raise ConnectionError(event)
        return self.unread[sid].popleft()


def decoded(message):
    first, *fields = message.headers.split("\r\n")
    status = first.removeprefix("NATS/1.0").strip()
    headers = dict(field.split(": ", 1) for field in fields if field)
    return Message(message.subject, message.reply, status, headers, message.payload.decode())


def flattened(value, path=""):
    """Yields one line for each scalar of a JSON value, in the order of the keys."""
    if isinstance(value, dict) and value:
        for key in sorted(value):
            if key in VARYING:
                yield f"{path}{key} = <{type(value[key]).__name__}>"
            else:
                yield from flattened(value[key], f"{path}{key}.")
    elif isinstance(value, list) and any(isinstance(item, dict) for item in value):
        for index, item in enumerate(value):
            yield from flattened(item, f"{path}{index}.")
    else:
        yield f"{path[:-1]} = {json.dumps(value)}"


def described(message):
    """Returns the lines for a message, without what depends on the clock or on chance."""
    if message is None:
        return ["nothing"]
    ack = re.sub(r"\.\d{19}\.", ".<time>.", message.reply)
    headers = [f"[{name}: {value}]" for name, value in sorted(message.headers.items())]
    subject = re.sub(r"^inbox\.\d+", "inbox", message.subject)
    head = " ".join(filter(None, [subject, ack, message.status, *headers]))
    head = re.sub(r"(\$JS\.FC\.\w+\.\w+)\.\w+", r"\1.<token>", head)
    payload = message.payload
    if payload.startswith("{"):
        reply = json.loads(payload)
        if "error" in reply:
            # nats-server adds the zero values of a successful response, which clients ignore.
            reply = {key: reply.get(key) for key in ("error", "type")}
        return [head] + ["  " + line for line in flattened(reply)]
    if len(payload) > 80:
        payload = f"{len(payload)} bytes, CRC-32 {zlib.crc32(payload.encode()):08x}"
    return [f"{head} '{payload}'"]


def await_deletions(store):
    """Waits until nats-server has removed the files of all deleted streams.

    It hides a stream's directory, and removes it in the background. If the stream is deleted again
    before that has ended, its files stay, and the next stream with that name has the old messages.
    """
    end = time.monotonic() + 6 * PATIENCE
    while glob.glob("jetstream/*/streams/.*", root_dir=store):
        assert time.monotonic() < end, "nats-server keeps the files of a deleted stream"
        time.sleep(0.002)


class Conversation(Subscriptions):
    """A connection that writes a transcript. The stream is S, and the default consumer is C."""

    # The store directory of nats-server, by its port.
    stores = {}

    def __init__(self, port, **login):
        super().__init__(port, **login)
        self.lines = []
        self.store_directory = self.stores.get(port)

    def publish(self, subject, *arguments, **named):
        if ".STREAM.DELETE." in subject and self.store_directory:
            await_deletions(self.store_directory)
        super().publish(subject, *arguments, **named)

    def note(self, text):
        self.lines.append(text)

    def read(self, sid, count=1, seconds=PATIENCE):
        """Records and returns the next messages of a subscription."""
        messages = []
        while len(messages) < count and None not in messages:
            messages.append(self.next(sid, seconds))
            self.lines += ["  " + line for line in described(messages[-1])]
        return messages

    def silence(self, sid):
        """Records that a subscription receives nothing for a moment."""
        self.read(sid, seconds=SILENCE)

    def request(self, subject, body="", headers=None):
        """Records a request and its reply."""
        self.note(f"{subject} {body}"[:300])
        return self.read(self.ask(subject, body, headers))[0]

    def api(self, subject, body=""):
        self.request(f"$JS.API.{subject}", body)

    def quietly(self, subject, body="", headers=None):
        """Returns the JSON reply to a request, and records nothing."""
        return json.loads(self.next(self.ask(subject, body, headers)).payload)

    def prepare(self, subject, body="", headers=None):
        """Sends a request that must succeed, and records nothing."""
        reply = self.quietly(subject, body, headers)
        assert "error" not in reply, reply
        return reply

    def store(self, names, payload=None, headers=None):
        """Stores one message on s.<letter> for each letter."""
        for name in names:
            self.prepare(f"s.{name}", name * 3 if payload is None else payload, headers)

    def create(self, name="C", action="", **settings):
        """Creates or updates a durable consumer, and records the whole reply."""
        self.api(*self.creation(name, action, settings))

    def consumer(self, name="C", **settings):
        """Creates or updates a durable consumer, and records only an error."""
        subject, body = self.creation(name, "", settings)
        error = self.quietly(f"$JS.API.{subject}", body).get("error")
        self.note(f"consumer {name} {settings}")
        self.note(f"  {json.dumps(error, sort_keys=True) if error else 'accepted'}")

    def creation(self, name, action, settings):
        config = {"durable_name": name, "ack_policy": "explicit"} | settings
        return f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config, "action": action}

    def state(self, name="C"):
        """Records a consumer's info in one line, without its configuration."""
        info = self.quietly(f"$JS.API.CONSUMER.INFO.S.{name}")
        hidden = ("cluster", "config", "created", "name", "stream_name", "ts", "type")
        shown = {key: value for key, value in info.items() if key not in hidden}
        self.note(f"state of {name}")
        self.note("  " + ", ".join(flattened(shown)).replace(" = ", "="))

    def begin(self, body="", name="C", **request):
        """Sends a pull request, and returns the ID of its inbox."""
        self.note(f"pull from {name} {request or body}")
        return self.ask(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", request or body)

    def pull(self, count, body="", name="C", **request):
        """Sends a pull request, and records `count` messages or statuses."""
        return self.read(self.begin(body, name, **request), count)

    def drain(self, name="C"):
        """Records all messages that a consumer can deliver now, and the status after them."""
        sid, messages = self.begin(name=name, batch=100, no_wait=True), []
        while (message := self.read(sid)[0]) and not message.status:
            messages.append(message)
        return messages

    def ack(self, message, kind="+ACK"):
        """Acknowledges a delivery, and records the confirmation."""
        self.note(f"{kind!r} for {described(message)[0]}")
        self.read(self.ask(message.reply, kind))

    def took(self, start, seconds):
        """Records whether at least `seconds` have passed since the monotonic time `start`."""
        self.note(f"at least {seconds} s: {time.monotonic() - start >= seconds}")


def transcript(conversation, port):
    """Holds a conversation on an empty stream, and returns the normalized lines."""
    talk = Conversation(port)
    try:
        for name in talk.prepare("$JS.API.STREAM.NAMES")["streams"] or []:
            talk.prepare(f"$JS.API.STREAM.DELETE.{name}")
        talk.prepare("$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        conversation(talk)
        # Any message that the conversation has not read is recorded too.
        talk.note("left over")
        talk.next(talk.subscribe(), SILENCE / 4)
        for sid, unread in enumerate(talk.unread):
            talk.read(sid, len(unread))
    except Exception as error:
        talk.note(f"failed on port {port}: {error!r}")
    finally:
        talk.connection.close()
    text = "\n".join(talk.lines)
    for pattern in DELIBERATE.values():
        text = re.sub(pattern, r"\1", text)
    return text.split("\n")


def compare(conversation, arguments, pool):
    """Whether the servers agree in a conversation. Prints any difference."""
    running = pool.submit(transcript, conversation, arguments.wiber)
    theirs, ours = transcript(conversation, arguments.nats), running.result()
    for _ in range(REFERENCE_ATTEMPTS - 1):
        if theirs != ours:
            theirs = transcript(conversation, arguments.nats)
    if arguments.show:
        print(f"{conversation.__name__}:", *theirs, sep="\n  ")
    if theirs != ours:
        print(f"{conversation.__name__}: different (+ only Wiber says it, - only nats-server)")
        print(*list(difflib.unified_diff(theirs, ours, n=2, lineterm=""))[2:], sep="\n", flush=True)
    return theirs == ours


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("wiber", type=int, help="the client port of Wiber")
    parser.add_argument("nats", type=int, help="the client port of nats-server")
    parser.add_argument("store", help="the store_dir of nats-server")
    parser.add_argument("--only", default="", help="a pattern for the names of conversations")
    parser.add_argument("--show", action="store_true", help="print nats-server's transcripts")
    arguments = parser.parse_args()
    Conversation.stores[arguments.nats] = arguments.store
    chosen = [c for c in conversations.ALL if re.search(arguments.only, c.__name__)]
    with ThreadPoolExecutor(1) as pool:
        bad = sum(not compare(conversation, arguments, pool) for conversation in chosen)
    print(f"{len(chosen)} conversations, {bad} different")
    sys.exit(1 if bad or not chosen else 0)


if __name__ == "__main__":
    main()
