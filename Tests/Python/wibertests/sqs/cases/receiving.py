"""Receives, long polls, delays, visibility timeouts and deletes.

A busy machine can make anything late, but nothing early. So these cases check only lower bounds of times.
"""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from wibertests.rig.checks import expect, until
from wibertests.sqs.cases.sending import md5_of_attributes
from wibertests.sqs.support import entries, text
from wibertests.sqs.verdicts import BAD_HANDLE, INVALID, MISSING, outcomes, refused

# The nodes measure with cluster time, which can differ a little from this machine's clock.
TOLERANCE = 0.1


@contextlib.contextmanager
def lasting(seconds):
    start = time.monotonic()
    yield
    elapsed = time.monotonic() - start
    assert elapsed >= seconds - TOLERANCE, f"this has taken {elapsed:.2f} s instead of {seconds} s"


def await_polls(site, queue, count):
    path = f"/api/topics/{queue.name}/consumers/workers"
    until(lambda: site.cluster.api("GET", path)["num_waiting"] == count, "the polls")


def case_longest_poll(site):
    queue = site.queue("longest-poll")
    with lasting(20):
        assert "Messages" not in queue.receive_message(WaitTimeSeconds=20)


def case_long_polls(site):
    queue = site.queue("polls", VisibilityTimeout=600)
    assert "Messages" not in queue.receive_message()
    queue.set(ReceiveMessageWaitTimeSeconds=1)
    with lasting(1):
        expect(queue.receive(), [])
    queue.set(ReceiveMessageWaitTimeSeconds=20)
    start = time.monotonic()
    expect(queue.receive(WaitTimeSeconds=0), [])
    with ThreadPoolExecutor() as pool:
        poll = pool.submit(queue.receive, MaxNumberOfMessages=10)
        await_polls(site, queue, 1)
        queue.send("awaited")
        expect([message["Body"] for message in poll.result()], ["awaited"])
    assert time.monotonic() - start < 20, "a poll has waited to its end"


def case_competing_polls(site):
    queue = site.queue("competing", VisibilityTimeout=600)
    with ThreadPoolExecutor(6) as pool:
        polls = [pool.submit(queue.take) for _ in range(6)]
        await_polls(site, queue, 6)
        queue.send_message_batch(Entries=entries(*({"MessageBody": body} for body in "abcdef")))
        expect(sorted(poll.result()["Body"] for poll in polls), list("abcdef"))


def case_delays(site):
    queue = site.queue("delays", VisibilityTimeout=600)
    with lasting(2):
        sent = queue.send("own", DelaySeconds=2, MessageAttributes={"a": text("b")}, MessageGroupId="acme")
        message = queue.take()
    attributes = message["Attributes"]
    expect((message["MessageId"], attributes["MessageGroupId"]), (sent["MessageId"], "acme"))
    expect(message["MessageAttributes"], {"a": text("b")})
    waited = int(attributes["ApproximateFirstReceiveTimestamp"]) - int(attributes["SentTimestamp"])
    assert waited >= 2_000 * (1 - TOLERANCE), attributes
    queue.set(DelaySeconds=1)
    with lasting(1):
        queue.send("of the queue")
        queue.take()
    queue.set(DelaySeconds=900)
    queue.send("later")
    queue.send_message_batch(Entries=entries({"MessageBody": "later"}))
    # SQS allows at most 900 seconds.
    queue.send("tomorrow", DelaySeconds=86_400)
    queue.send("now", DelaySeconds=0)
    expect((queue.counts(), queue.take()["Body"], queue.receive()), ((1, 2, 3), "now", []))
    # In a standard queue, a new delay does not apply to the stored messages.
    queue.set(DelaySeconds=0)
    expect(queue.counts(), (0, 3, 3))
    for seconds in -1, 2**63:
        refused(INVALID, queue.send, DelaySeconds=seconds)


def case_visibility(site):
    queue = site.queue("visibility", VisibilityTimeout=1)
    queue.send()
    with lasting(1):
        deliveries = [queue.take(), queue.take(VisibilityTimeout=0)]
    with lasting(2):
        deliveries += [queue.take(VisibilityTimeout=2), queue.take(VisibilityTimeout=43_200)]
    expect([message["Attributes"].pop("ApproximateReceiveCount") for message in deliveries], list("1234"))
    expect(len({message.pop("ReceiptHandle") for message in deliveries}), 4)
    expect(deliveries, deliveries[:1] * 4)
    expect((queue.receive(WaitTimeSeconds=2), queue.counts()), ([], (0, 1, 0)))


def case_no_visibility_timeout(site):
    """A message never dies of its receives, although a queue has 20 attempts by default."""
    queue = site.queue("always-visible", VisibilityTimeout=0)
    queue.send()
    for count in range(1, 26):
        message = queue.take()
        expect(message["Attributes"]["ApproximateReceiveCount"], str(count))
    queue.finish(message)
    expect((queue.receive(), queue.counts()), ([], (0, 0, 0)))


def case_changed_visibility(site):
    queue = site.queue("changed", VisibilityTimeout=600)
    queue.send()
    first = queue.take()
    for seconds in -1, 43_201:
        refused(INVALID, queue.hide, first, seconds)
    refused(MISSING, queue.change_message_visibility, ReceiptHandle=first["ReceiptHandle"])
    refused(MISSING, queue.change_message_visibility, VisibilityTimeout=1)
    queue.hide(first, 43_000)
    with lasting(1):
        queue.hide(first, 1)
        second = queue.take()
    # An old handle is accepted, and leaves the newer lease alone.
    queue.hide(first, 0)
    expect(queue.counts(), (0, 1, 0))
    queue.hide(second, 0)
    expect(queue.counts(), (1, 0, 0))
    third = queue.take(VisibilityTimeout=3)
    expect(third["Attributes"]["ApproximateReceiveCount"], "3")
    queue.hide(third, 600)
    expect(queue.receive(WaitTimeSeconds=4), [])
    queue.finish(third)
    for gone in first, third:
        assert "Message does not exist" in refused(INVALID, queue.hide, gone, 0)
    expect(queue.counts(), (0, 0, 0))


def case_receive_limits(site):
    queue = site.queue("receive-limits", VisibilityTimeout=600)
    for number in range(15):
        queue.send(str(number))
    for name, values in {
        "MaxNumberOfMessages": (0, -1, 11, 2**32 + 1),
        "WaitTimeSeconds": (-1, 21, 2**63),
        "VisibilityTimeout": (-1, 43_201, 2**63),
        "ReceiveRequestAttemptId": ("i" * 129, "a b"),
    }.items():
        for value in values:
            refused(INVALID, queue.receive, **{name: value})
    [first] = queue.receive()
    expect(set(first), {"MessageId", "ReceiptHandle", "MD5OfBody", "Body"})
    assert len(first["ReceiptHandle"]) <= 1_024, first
    # Unlike in SQS, a short poll finds all messages, in the order of their sends.
    batches = [queue.receive(MaxNumberOfMessages=10) for _ in range(3)]
    expect([[int(message["Body"]) for message in batch] for batch in batches], [[*range(1, 11)], [*range(11, 15)], []])


def case_repeated_receive(site):
    queue = site.queue("attempt", VisibilityTimeout=600)
    for body in "ab":
        queue.send(body)
    first, again = (queue.take(ReceiveRequestAttemptId="!" * 128) for _ in range(2))
    expect((again["MessageId"], again["Attributes"]), (first["MessageId"], first["Attributes"]))
    expect(queue.take(ReceiveRequestAttemptId="another")["Body"], "b")


def case_requested_attributes(site):
    queue = site.queue("requested", VisibilityTimeout=0)
    attributes = {name: text(name) for name in ("bar.a", "bar.b", "foo.bar.c", "foo")}
    queue.send(MessageAttributes=attributes)
    for names, wanted in [
        (["All"], attributes), ([".*"], attributes), (["foo", "All"], attributes), (["bar.*"], ["bar.a", "bar.b"]),
        (["foo", "bar.b", "foo"], ["bar.b", "foo"]), (["bar"], []), (["Foo"], []), ([], []),
    ]:  # fmt: skip
        message, wanted = queue.take(MessageAttributeNames=names), {name: attributes[name] for name in wanted}
        expect(message.get("MessageAttributes", {}), wanted)
        expect(message.get("MD5OfMessageAttributes"), md5_of_attributes(wanted))
    # The query model lacks the newer name of the parameter.
    members = site.sqs.meta.service_model.operation_model("ReceiveMessage").input_shape.members
    usual = {"SenderId", "SentTimestamp", "ApproximateReceiveCount", "ApproximateFirstReceiveTimestamp"}
    for parameter in {"AttributeNames", "MessageSystemAttributeNames"} & set(members):
        for names, wanted in [
            (["All"], usual), (["SenderId"], {"SenderId"}), (sorted(usual), usual),
            (["SequenceNumber", "MessageGroupId", "MessageDeduplicationId", "AWSTraceHeader"], set()),
        ]:  # fmt: skip
            message = queue.take(**{"AttributeNames": [], parameter: names})
            expect(set(message.get("Attributes", {})), wanted)


def case_deletes(site):
    queue, other = site.queue("deletes", VisibilityTimeout=600), site.queue("deletes-other", VisibilityTimeout=600)
    for each in queue, other:
        each.send()
    old, foreign = queue.take(VisibilityTimeout=0), other.take()
    current = queue.take()
    handle = current["ReceiptHandle"]
    for bad in "nonsense", current["MessageId"], foreign["ReceiptHandle"], f"{handle} x", f"{handle}\r\n", "x" * 2_000:
        refused(BAD_HANDLE, queue.delete_message, ReceiptHandle=bad)
        refused(BAD_HANDLE, queue.change_message_visibility, ReceiptHandle=bad, VisibilityTimeout=0)
    refused((MISSING, BAD_HANDLE), queue.delete_message, ReceiptHandle="")
    refused(MISSING, queue.delete_message)
    expect((queue.counts(), other.counts()), ((0, 1, 0),) * 2)
    for message in current, current, old:
        queue.finish(message)
        expect((queue.counts(), queue.receive()), ((0, 0, 0), []))


def case_batches_of_handles(site):
    queue = site.queue("handles", VisibilityTimeout=600)
    queue.send_message_batch(Entries=entries(*({"MessageBody": str(number)} for number in range(10))))
    handles = [{"ReceiptHandle": message["ReceiptHandle"]} for message in queue.take_many(10)]
    nonsense = {"ReceiptHandle": "nonsense"}
    changes = [(handles[0], 0), (nonsense, 0), (handles[1], 43_201), (handles[2], 900), (handles[3], 0)]
    batch = entries(*(handle | {"VisibilityTimeout": seconds} for handle, seconds in changes))
    expect(outcomes(queue.change_message_visibility_batch(Entries=batch)), [None, BAD_HANDLE, INVALID, None, None])
    expect(queue.counts(), (2, 8, 0))
    expect({message["Body"] for message in queue.take_many(2)}, {"0", "3"})
    expect(outcomes(queue.change_message_visibility_batch(Entries=batch[:1])), [None])
    expect(queue.counts(), (0, 10, 0))
    batch = entries(handles[1], nonsense, handles[2], handles[2])
    expect(outcomes(queue.delete_message_batch(Entries=batch)), [None, BAD_HANDLE, None, None])
    expect(queue.counts(), (0, 8, 0))
    expect(outcomes(queue.delete_message_batch(Entries=entries(*handles))), [None] * 10)
    expect(queue.counts(), (0, 0, 0))
