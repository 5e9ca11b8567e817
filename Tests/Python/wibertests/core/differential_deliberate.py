"""Recognizes the deliberate differences from nats-server, which docs/compatibility.md explains.

Each rule looks at the first step with different replies, and matches as narrowly as possible.
"""

import re
from itertools import accumulate

# The start of a control line, up to its arguments.
VERB = rb"(?i)(?:^|\n)(?:(?:H?PUB|SUB|UNSUB|-ERR)[ \t]+|(?:CONNECT|INFO)[ \t]*)"
HINT = "-ERR 'Invalid Publish Subject'"
REFUSED = "-ERR 'Invalid Subject'"
TOO_LONG = "-ERR 'maximum control line exceeded'"


def without_repeats(wiber, nats):
    """Returns nats-server's reply to a step, without the repeated errors that Wiber omits.

    nats-server validates a publish again if it arrives in pieces, as a payload of a kilobyte does.
    """
    kept = []
    for line in nats:
        index = len(kept)
        if line != HINT or kept[-1:] != [HINT] or wiber[index : index + 1] == [HINT]:
            kept.append(line)
    return kept


def has_no_arguments(data, wiber, nats):
    return wiber[-1:] == ["closed"] and re.search(VERB + rb"\n", data)


def has_long_chatter(data, wiber, nats):
    return TOO_LONG in wiber and re.search(rb"(?i)(?:^|\n)(?:\+OK|P[IO]NG)[^\n]{4000}", data)


def has_long_space(data, wiber, nats):
    return TOO_LONG in wiber and re.search(rb"(?i)(?:^|\n)[a-z]+[ \t]{2}[^\n]{4000}", data)


def has_inner_return(data, wiber, nats):
    return wiber[-1:] == ["closed"] and re.search(VERB + rb"[^\n]*\r[^\n]+\n", data)


def has_return_in_json(data, wiber, nats):
    """Wiber reads a carriage return as a space. nats-server may drop it at a packet boundary."""
    inside = rb"(?i)(?:^|\n)(?:CONNECT|INFO)[^\n]*\r[^\n]+\n"
    return nats[-1:] == ["closed"] and re.search(inside, data)


def has_control_in_subject(data, wiber, nats):
    return (HINT in wiber or REFUSED in wiber) and re.search(VERB + rb"[^\n]*[\x00\x0c]", data)


def connects_with_null(data, wiber, nats):
    return wiber[-1:] == ["closed"] and re.search(rb"(?i)connect\s*null\s*\n", data)


def connects_deeply(data, wiber, nats):
    depths = accumulate((byte in b"{[") - (byte in b"}]") for byte in data)
    return wiber[-1:] == ["closed"] and re.search(rb"(?i)connect", data) and max(depths) > 32


def hints_before_damage(data, wiber, nats):
    """A pedantic client's publish with an invalid subject and an unterminated payload."""
    if wiber[-1:] != ["closed"] or HINT not in nats:
        return False
    index = len(nats) - 1 - nats[::-1].index(HINT)
    return nats[:index] + nats[index + 1 :] == wiber


RULES = [
    ("a line that has no arguments does not take them from the next", has_no_arguments),
    ("PING, PONG and +OK lines have a limit, too", has_long_chatter),
    ("the spaces before a line's arguments count towards its limit", has_long_space),
    ("a carriage return inside a line ends the connection", has_inner_return),
    ("a carriage return inside JSON is a space", has_return_in_json),
    ("subjects have no NUL or FF", has_control_in_subject),
    ("CONNECT's JSON is an object", connects_with_null),
    ("CONNECT's JSON is at most 32 deep", connects_deeply),
    ("a publish is looked at once it is complete", hints_before_damage),
]


def reason(steps, answers):
    """Explains the first difference, or returns None. Later steps cannot be compared."""
    wiber, nats = answers
    pairs = enumerate(zip(wiber.lines, nats.lines))
    index, (one, other) = next((index, pair) for index, pair in pairs if pair[0] != pair[1])
    if index < len(steps):
        for text, applies in RULES:
            if applies(steps[index].data, one, other):
                return text
    if goes_on_after_error(steps[: index + 1], wiber, one, other):
        return "after a client's -ERR nothing is done"
    data = steps[index].data if index < len(steps) else b""
    if counts_no_responders(data, ended_by_unheard(steps, wiber), one, other):
        return "a 503 counts towards the maximum of UNSUB"
    return None


def goes_on_after_error(steps, answers, wiber, nats):
    """nats-server processes the rest of the packet after a client's -ERR, and then disconnects."""
    more = re.compile(rb"(?is)(?:^|\n)-ERR[ \t][^\n]*\n.*PUB[ \t]")
    ended = [lines[-1:] == ["closed"] for lines in answers.lines]
    if not any(end and more.search(step.data) for step, end in zip(steps, ended)):
        return False
    heard = ("MSG ", "HMSG ", "one member: ")
    return set(wiber) < set(nats) and all(n.startswith(heard) for n in set(nats) - set(wiber))


def ended_by_unheard(steps, wiber):
    """The IDs of subscriptions that have a maximum and received a no-responders status."""
    names = set()
    for step in steps:
        for name in re.findall(rb"(?i)UNSUB[ \t]+(\S+)[ \t]+0*[1-9]", step.data):
            if (step.connection, name) in wiber.unheard:
                names.add(name)
    return names


def counts_no_responders(data, names, wiber, nats):
    """Wiber counts a 503 status toward the maximum of UNSUB, and nats-server does not."""

    def is_meant(line):
        # The surviving subscription receives messages, so later requests get no 503.
        if "headers=b'NATS/1.0 503" in line or any(f"sid={n!r}" in line for n in names):
            return True
        # A SUB is not validated if its ID is still in use.
        again = [rb"(?i)\bSUB[ \t][^\n]*[ \t]%b[ \t]*\r?\n" % re.escape(n) for n in names]
        return line in (REFUSED, "+OK") and any(re.search(a, data) for a in again)

    return names and all(map(is_meant, set(wiber) ^ set(nats)))
