"""Holds the same conversations among accounts with Wiber and nats-server, and compares the replies.

    python -m wibertests.accounts.differential WIBER NATS-SERVER [--only REGEX] [--show]

Each server is given as PORT:PID:FILE. FILE is its own copy of accounts.conf, which a conversation
may change. If replies differ, the conversation is printed, and the exit status is 1.
"""

import argparse
import difflib
import json
import os
import pathlib
import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from wibertests.accounts import conversations
from wibertests.jetstream.differential import DELIBERATE, REFERENCE_ATTEMPTS, Conversation

# The fields of Nats-Request-Info whose values depend on the clock or on chance.
VARYING = ("id", "server", "start")


class Member(Conversation):
    """The connection of one user, which writes to the transcript that all users share."""

    def __init__(self, port, user, lines):
        super().__init__(port, **({"user": user, "pass": "p"} if user else {}))
        self.user, self.lines = user, lines
        # Each flush uses up a subscription ID, and a conversation that waits flushes repeatedly.
        # The transcript therefore numbers the subscriptions itself.
        self.numbers = {}

    def note(self, text):
        super().note(f"{self.user}: {text}")

    def flush(self):
        """Waits until the server has handled all that this connection has sent."""
        sid = self.subscribe(subject := f"flush.{self.user}")
        self.publish(subject)
        assert self.next(sid), "no flush"
        self.unsubscribe(sid)

    def listen(self, subject, queue=""):
        sid = self.subscribe(subject, queue)
        self.flush()
        return sid

    def say(self, subject, body="", reply="", headers=None):
        self.note(f"publish {subject} {body}")
        self.publish(subject, body, reply, headers)
        self.flush()

    def heard(self, sid):
        """Records and returns the messages that earlier publishes brought to a subscription."""
        self.flush()
        self.note(f"subscription {self.numbers.setdefault(sid, len(self.numbers) + 1)}")
        for message in [m for m in self.unread[sid] if m.subject.startswith("flush.")]:
            self.unread[sid].remove(message)
        return self.read(sid, len(self.unread[sid]))


class Side:
    """One of the two servers."""

    def __init__(self, text):
        port, pid, path = text.split(":", 2)
        self.port, self.pid, self.file = int(port), int(pid), pathlib.Path(path)
        self.lines, self.members = [], []

    def login(self, *users):
        """Connects each user. `None` presents no credentials."""
        members = [Member(self.port, user, self.lines) for user in users]
        self.members += members
        return members

    def reload(self, change):
        self.file.write_text(change(self.file.read_text()))
        os.kill(self.pid, signal.SIGHUP)

    def transcript(self, conversation):
        """Holds a conversation in accounts without streams, and returns the normalized lines."""
        self.lines, self.members = [], []
        try:
            for member in self.login("shop", "app", "other"):
                for name in member.prepare("$JS.API.STREAM.NAMES")["streams"] or []:
                    member.prepare(f"$JS.API.STREAM.DELETE.{name}")
            conversation(self)
        except Exception as error:
            self.lines.append(f"failed on port {self.port}: {error!r}")
        for member in self.members:
            member.connection.close()
        text = re.sub(r"_R_\.\w+\.\w+", "<reply>", "\n".join(self.lines))
        text = re.sub(r"(?<=Nats-Request-Info: )\{.*?\}", request_info, text)
        for pattern in DELIBERATE.values():
            text = re.sub(pattern, r"\1", text)
        return text.split("\n")


def request_info(match):
    # A server knows the round-trip time only after its first PING.
    fields = {key: value for key, value in json.loads(match[0]).items() if key != "rtt"}
    return json.dumps(fields | {key: "<any>" for key in VARYING if key in fields}, sort_keys=True)


def compare(conversation, arguments, pool):
    """Whether the servers agree in a conversation. Prints any difference."""
    running = pool.submit(arguments.wiber.transcript, conversation)
    theirs, ours = arguments.nats.transcript(conversation), running.result()
    for _ in range(REFERENCE_ATTEMPTS - 1):
        if theirs != ours and conversation is not conversations.reload:
            theirs = arguments.nats.transcript(conversation)
    if arguments.show:
        print(f"{conversation.__name__}:", *theirs, sep="\n  ")
    if theirs != ours:
        print(f"{conversation.__name__}: different (+ only Wiber says it, - only nats-server)")
        print(*list(difflib.unified_diff(theirs, ours, n=2, lineterm=""))[2:], sep="\n", flush=True)
    return theirs == ours


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("wiber", type=Side, metavar="PORT:PID:FILE")
    parser.add_argument("nats", type=Side, metavar="PORT:PID:FILE")
    parser.add_argument("--only", default="", help="a pattern for the names of conversations")
    parser.add_argument("--show", action="store_true", help="print nats-server's transcripts")
    arguments = parser.parse_args()
    Conversation.stores[arguments.nats.port] = arguments.nats.file.parent / "store"
    chosen = [c for c in conversations.ALL if re.search(arguments.only, c.__name__)]
    with ThreadPoolExecutor(1) as pool:
        bad = sum(not compare(conversation, arguments, pool) for conversation in chosen)
    print(f"{len(chosen)} conversations, {bad} different")
    sys.exit(1 if bad or not chosen else 0)


if __name__ == "__main__":
    main()
