"""Sends the same random bytes to Wiber and nats-server, and compares their replies.

    python -m wibertests.core.differential WIBER NATS-SERVER [--seed N] [--count N]

The addresses are `host:port`. Scripts are generated from the seeds N, N + 1, and so on. If the
replies differ, the script is shrunk and printed, and the exit status is 1. After each step, the
connection waits for a unique marker reply, so the order among connections is deterministic.
`Answers` and differential_deliberate.py define the differences that are allowed.
"""

import argparse
import collections
import difflib
import itertools
import re
import socket
import struct
import sys
import time
import zlib

from wibertests.core import differential_deliberate, differential_scripts
from wibertests.core.differential_scripts import Step

# Reply timeouts in seconds: for a normal run, and while a script is being shrunk.
PATIENCE = 10.0
SHRINK_PATIENCE = 0.5
SHRINK_SECONDS = 30.0


class Link:
    """A connection to one of the servers, which reads the replies step by step."""

    def __init__(self, address, patience):
        self.socket = socket.create_connection(address)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Close with a reset, so that thousands of connections leave no ports in TIME_WAIT.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.settimeout(patience)
        self.rest = bytearray()
        self.ended = None

    def send(self, pieces):
        if self.ended:
            return
        try:
            for index, piece in enumerate(pieces):
                if index:
                    time.sleep(0.0003)
                self.socket.sendall(piece)
        except OSError:
            pass  # The server closed the connection. Its earlier replies can still be read.

    def answer(self, marker):
        """Returns the bytes before the marker, or all bytes if the connection has ended."""
        start = 0
        while self.ended is None:
            index = self.rest.find(marker, start)
            if index >= 0:
                said = bytes(self.rest[:index])
                del self.rest[: index + len(marker)]
                return said
            start = max(0, len(self.rest) - len(marker))
            try:
                piece = self.socket.recv(1 << 16)
                if not piece:
                    self.ended = "closed"
                self.rest += piece
            except TimeoutError:
                self.ended = "no answer"
            except OSError:
                self.ended = "closed"
        said = bytes(self.rest)
        self.rest.clear()
        return said

    def close(self):
        self.socket.close()


def frames(data):
    """Parses a server's output into tuples."""
    found = []
    while data:
        line, end, rest = data.partition(b"\r\n")
        words = [w for w in line.split(b" ") if w]
        verb = words[0].upper() if words else b""
        try:
            if not end:
                raise ValueError
            if verb in (b"MSG", b"HMSG"):
                sizes = 1 if verb == b"MSG" else 2
                reply = words[3] if len(words) == 4 + sizes else None
                if len(words) not in (3 + sizes, 4 + sizes):
                    raise ValueError
                total = int(words[-1])
                headers = int(words[-2]) if sizes == 2 else 0
                if rest[total : total + 2] != b"\r\n":
                    raise ValueError
                body = (rest[:headers], rest[headers:total])
                found.append((verb.decode(), words[1], words[2], reply) + body)
                rest = rest[total + 2 :]
            elif verb in (b"+OK", b"PONG", b"-ERR"):
                found.append((line.decode("latin-1"),))
            elif verb not in (b"INFO", b"PING"):
                raise ValueError
        except ValueError:
            return found + [("garbage", data)]
        data = rest
    return found


class Answers:
    """The replies to a script, normalized so that allowed differences disappear."""

    def __init__(self):
        # One entry per step, with the lines that its connection received. Then come the final
        # lines of each connection, and then the messages of queue groups.
        self.lines = []
        # The subscriptions that received a no-responders status.
        self.unheard = set()
        # Messages for queue groups, which go to a random member.
        self.queued = []

    def add(self, connection, data, ended):
        plain = []
        for frame in frames(data):
            if len(frame) > 2 and frame[4].startswith(b"NATS/1.0 503\r\nNats-Subject: "):
                # Any of the client's subscriptions to the reply subject may get the status.
                self.unheard.add((connection, frame[2]))
                frame = frame[:2] + (b"",) + frame[3:]
            if len(frame) > 2 and re.fullmatch(rb"q[xy][0-9]+", frame[2]):
                # Whether there are headers depends on the member.
                self.queued.append(repr((frame[2][:2], frame[1], frame[3], frame[5])))
            else:
                plain.append(frame)
        self.lines.append([shown(frame) for frame in ordered(plain)] + ([ended] if ended else []))

    def finish(self):
        self.lines.append(["one member: " + line for line in sorted(self.queued)])


def ordered(plain):
    """Normalizes the order in which one message reaches several subscriptions."""

    def message(frame):
        return (frame[1], frame[3], frame[5]) if len(frame) > 2 else id(frame)

    for _, same in itertools.groupby(plain, key=message):
        yield from sorted(same, key=repr)


def shown(frame):
    if len(frame) < 3:
        return " ".join(map(str, frame))
    verb, subject, name, reply, headers, payload = frame
    parts = [verb, short(subject), f"sid={short(name)}", f"reply={short(reply)}"]
    return " ".join(parts + [f"headers={short(headers)}", f"payload={short(payload)}"])


def short(data):
    if data is None or len(data) <= 200:
        return repr(data)
    checksum = zlib.crc32(data)
    return f"{data[:60]!r}…{data[-20:]!r} ({len(data)} bytes, CRC-32 {checksum:08x})"


# Running


def run(steps, addresses, patience=PATIENCE):
    """Returns each server's replies to a script."""
    links = [{} for _ in addresses]
    said = [Answers() for _ in addresses]
    try:
        stops = [(step.connection, step.pieces()) for step in steps]
        # Finally, collect the messages that each connection received after its last step.
        stops += [(connection, []) for connection in sorted({s.connection for s in steps})]
        for index, (connection, pieces) in enumerate(stops):
            name = b"_R_.%d" % index
            asked = b"PUB end %b 0\r\n\r\n" % name
            marker = b"-ERR 'Permissions Violation for Publish with Reply of \"%b\"'\r\n" % name
            for own, address in zip(links, addresses):
                if connection not in own:
                    own[connection] = Link(address, patience)
                own[connection].send(pieces[:-1] + [b"".join(pieces[-1:]) + asked])
            for own, answers in zip(links, said):
                link = own[connection]
                answers.add(connection, link.answer(marker), link.ended)
        for answers in said:
            answers.finish()
        wiber, nats = said
        pairs = zip(wiber.lines, nats.lines)
        nats.lines = [differential_deliberate.without_repeats(*pair) for pair in pairs]
        return said
    finally:
        for link in itertools.chain.from_iterable(own.values() for own in links):
            link.close()


def same(results):
    return results[0].lines == results[1].lines


def has_waited(results):
    """Whether a server timed out, which it may do if a shrunk script ends mid-message."""
    return any("no answer" in lines for result in results for lines in result.lines)


# Shrinking a script


def shrunk(steps, differs):
    """Removes the parts of a script that are not needed to reproduce the difference."""
    end = time.monotonic() + SHRINK_SECONDS
    current = steps

    def attempt(candidate):
        nonlocal current
        if is_nats(candidate) and time.monotonic() < end and differs(candidate):
            current = candidate
            return True
        return False

    attempt([Step(s.connection, s.data) for s in current])
    size = max(1, len(current) // 2)
    while size:
        index = len(current) - size
        while index >= 0:
            attempt(current[:index] + current[index + size :])
            index -= size
        size //= 2
    for index in reversed(range(len(current))):
        if current[index].data[:1] not in b"cC":
            shrink_step(index, lambda: current, attempt)
    return current


def is_nats(steps):
    """Whether each connection starts with CONNECT. Otherwise Wiber uses its text protocol."""
    first = {step.connection: step.data for step in reversed(steps)}
    begins = re.compile(rb"connect[ \t]", re.IGNORECASE)
    return steps and all(step.data for step in steps) and all(map(begins.match, first.values()))


def shrink_step(index, current, attempt):
    """Drops lines of a step, then its bytes."""
    for separator in (b"\r\n", b""):
        size = 64
        while size:
            step = current()[index]
            parts = step.data.split(separator) if separator else [step.data[i : i + 1] for i in range(len(step.data))]
            at = len(parts) - size
            while at >= 0:
                data = separator.join(parts[:at] + parts[at + size :])
                candidate = list(current())
                candidate[index] = Step(step.connection, data)
                if attempt(candidate):
                    parts = parts[:at] + parts[at + size :]
                at -= size
            size //= 2


# The command


def report(seed, steps, results, note):
    print(f"seed {seed}: {note} (+ only Wiber says it, - only nats-server)")
    titles = []
    for index, step in enumerate(steps):
        pieces = " | ".join(short(piece) for piece in step.pieces())
        titles.append(f"step {index}: client {step.connection} sends {pieces}")
    titles += [f"at the end, client {c}" for c in sorted({s.connection for s in steps})]
    for title, one, other in zip(titles + ["queue groups"], *(r.lines for r in results)):
        if one or other or title.startswith("step"):
            print(f"  {title}")
        for line in difflib.ndiff(other, one):
            if not line.startswith("?"):
                print(f"    {line}")
    sys.stdout.flush()


class Comparison:
    """Runs scripts on both servers, and tolerates the deliberate differences."""

    def __init__(self, addresses):
        self.addresses = addresses
        # How often each deliberate difference came up.
        self.deliberate = collections.Counter()

    def compare(self, seed):
        """Whether the servers agree on a script. Prints any unexpected difference."""
        steps = differential_scripts.script(seed)
        results = run(steps, self.addresses)
        if same(results):
            return True
        if reason := differential_deliberate.reason(steps, results):
            self.deliberate[reason] += 1
            return True
        waits = has_waited(results)

        def differs(candidate):
            results = run(candidate, self.addresses, SHRINK_PATIENCE)
            is_other = has_waited(results) and not waits
            meant = same(results) or differential_deliberate.reason(candidate, results)
            return not meant and not is_other

        if not differs(steps):
            report(seed, steps, results, "different once, and not when it was repeated")
            return False
        shortest = shrunk(steps, differs)
        results = run(shortest, self.addresses, SHRINK_PATIENCE)
        report(seed, shortest, results, "different")
        return False


def address(text):
    host, port = text.rsplit(":", 1)
    return host, int(port)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("addresses", nargs=2, type=address, metavar="HOST:PORT")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=1000)
    parser.add_argument("--shown", type=int, default=5, help="differences after which it stops")
    arguments = parser.parse_args()
    start = time.monotonic()
    bad = 0
    comparison = Comparison(arguments.addresses)
    for seed in range(arguments.seed, arguments.seed + arguments.count):
        bad += not comparison.compare(seed)
        if bad == arguments.shown:
            break
    seconds = time.monotonic() - start
    done = seed + 1 - arguments.seed
    for reason, times in comparison.deliberate.most_common():
        print(f"deliberate, {times} times: {reason}")
    print(f"{done} scripts from seed {arguments.seed}, {bad} different, {done / seconds:.0f}/s")
    sys.exit(1 if bad else 0)


if __name__ == "__main__":
    main()
