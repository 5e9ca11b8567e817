"""FIFO queues: their attributes, deduplication and groups."""

import hashlib
from pathlib import Path

from wibertests.rig.checks import expect, until
from wibertests.sqs.cases.queues import BAD_NAME, BAD_VALUE
from wibertests.sqs.support import TOKEN, Queue, entries
from wibertests.sqs.verdicts import INVALID, MISSING, outcomes, refused

DEFAULTS = {
    "FifoQueue": "true",
    "ContentBasedDeduplication": "false",
    "DeduplicationScope": "queue",
    "FifoThroughputLimit": "perQueue",
}
HIGH_THROUGHPUT = {"DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"}


def fifo(site, name, **attributes):
    return site.queue(f"{name}.fifo", FifoQueue="true", **attributes)


def message(body, **fields):
    """The first letter of the body is the group."""
    return {"MessageBody": body, "MessageGroupId": body[0], "MessageDeduplicationId": body} | fields


def bodies(messages):
    return [each["Body"] for each in messages]


def case_fifo_late_delete(site):
    queue = fifo(site, "late")
    queue.send_message(**message("a1"))
    first = queue.take(VisibilityTimeout=1)
    until(lambda: queue.counts() == (1, 0, 0), "the end of the visibility timeout")
    assert "The receipt handle has expired" in refused(INVALID, queue.finish, first)
    assert "The receipt handle has expired" in refused(INVALID, queue.hide, first, 30)
    second = queue.take()
    refused(INVALID, queue.finish, first)
    queue.finish(second)
    queue.finish(second)
    expect(queue.counts(), (0, 0, 0))


def case_fifo_attributes(site):
    queue = fifo(site, "kinds")
    expect(queue.name, "kinds.fifo")
    expect(queue.attributes(*DEFAULTS), DEFAULTS)
    assert queue.attributes()["QueueArn"].endswith(":kinds.fifo")
    refused(BAD_VALUE, queue.set, FifoThroughputLimit="perMessageGroupId")
    for changes in (HIGH_THROUGHPUT | {"ContentBasedDeduplication": "true"}, DEFAULTS):
        queue.set(**changes)
        expect(queue.attributes(*DEFAULTS), DEFAULTS | changes)
    for name in DEFAULTS:
        refused(BAD_VALUE, queue.set, **{name: "other"})
    refused("QueueAlreadyExists", fifo, site, "kinds", **HIGH_THROUGHPUT)
    expect(fifo(site, "kinds-fast", **HIGH_THROUGHPUT).attributes(*HIGH_THROUGHPUT), HIGH_THROUGHPUT)
    refused(BAD_VALUE, fifo, site, "kinds-never", FifoThroughputLimit="perMessageGroupId")
    refused(INVALID, site.queue, "kinds-never.fifo")
    refused(INVALID, site.queue, "kinds-never", FifoQueue="true")

    standard = site.queue("kinds")
    assert not set(DEFAULTS) & set(standard.attributes())
    refused(BAD_NAME, standard.set, FifoQueue="true")
    refused(BAD_NAME, site.queue, "kinds-never", FifoQueue="false")
    for name in list(DEFAULTS)[1:]:
        refused(BAD_NAME, standard.set, **{name: DEFAULTS[name]})
        refused(BAD_NAME, site.queue, "kinds-never", **{name: DEFAULTS[name]})


def case_fifo_commands(site):
    site.wiber("queue", "add", "typed.fifo", "--sqs", "--dedup-content")
    queue = Queue(site.sqs, site.sqs.get_queue_url(QueueName="typed.fifo")["QueueUrl"])
    expect(queue.attributes(*DEFAULTS), DEFAULTS | {"ContentBasedDeduplication": "true"})
    site.wiber("queue", "edit", "typed~fifo", "--no-dedup-content", "--dedup-scope", "key", "--throughput-limit", "key")
    expect(queue.attributes(*DEFAULTS), DEFAULTS | HIGH_THROUGHPUT)
    site.wiber("queue", "add", "tilde~fifo", "--sqs")
    expect(Queue(site.sqs, "tilde.fifo").attributes(*DEFAULTS), DEFAULTS)


def case_fifo_declaration(site):
    common = 'name: "declared~fifo", key: "subject:2", ids: uuid, fifo: true'
    for settings, attributes in {
        "dedup_scope: queue, dedup_content: true": {"ContentBasedDeduplication": "true"},
        "dedup_scope: key, throughput_limit: key": HIGH_THROUGHPUT,
    }.items():
        Path("fifo.yaml").write_text(f"queues: [{{ {common}, {settings} }}]")
        site.wiber("apply", "--file", "fifo.yaml")
        expect(Queue(site.sqs, "declared.fifo").attributes(*DEFAULTS), DEFAULTS | attributes)


def case_fifo_deduplication(site):
    queue = fifo(site, "once")
    refused(MISSING, queue.send, MessageDeduplicationId="1")
    refused(INVALID, queue.send, MessageGroupId="a")
    refused(INVALID, queue.send_message, **message("a1", DelaySeconds=1))
    refused(INVALID, queue.send_message, **message("a1", MessageDeduplicationId="x" * 129))
    first = queue.send_message(**message("a1", DelaySeconds=0))
    again = queue.send_message(**message("b1", MessageDeduplicationId="a1"))
    expect((again["MessageId"], again["SequenceNumber"]), (first["MessageId"], first["SequenceNumber"]))
    queue.set(ContentBasedDeduplication="true")
    by_content = [queue.send("a2", MessageGroupId="a") for _ in range(2)]
    expect(by_content[0]["MessageId"], by_content[1]["MessageId"])
    assert int(first["SequenceNumber"]) < int(by_content[0]["SequenceNumber"])
    facts = [each["Attributes"] for each in queue.take_many(2, AttributeNames=["All"])]
    expect([each["MessageDeduplicationId"] for each in facts], ["a1", hashlib.sha256(b"a2").hexdigest()])
    expect([each["SequenceNumber"] for each in facts], [first["SequenceNumber"], by_content[0]["SequenceNumber"]])
    expect(queue.counts(), (0, 2, 0))


def case_fifo_groups(site):
    queue = fifo(site, "groups")
    sent = [message(body) for body in ("a1", "b1", "a2", "a9", "a3", "b2")]
    groupless = {"MessageBody": "a9", "MessageDeduplicationId": "a9"}
    refused(INVALID, queue.send_message_batch, Entries=entries(*sent[:3], groupless, *sent[4:]))
    expect(queue.counts(), (0, 0, 0))
    sent[3]["MessageBody"] = ""
    expect(outcomes(queue.send_message_batch(Entries=entries(*sent))), [None, None, None, MISSING, None, None])
    first = queue.receive(MaxNumberOfMessages=2, ReceiveRequestAttemptId="1")
    expect(bodies(first), ["a1", "a2"])
    expect(bodies(queue.receive(MaxNumberOfMessages=2, ReceiveRequestAttemptId="1")), ["a1", "a2"])
    expect(bodies(queue.receive(MaxNumberOfMessages=10)), ["b1", "b2"])
    queue.hide(first[1], 0)
    expect(queue.receive(), [])
    queue.finish(first[0])
    expect(bodies(queue.receive(MaxNumberOfMessages=10)), ["a2", "a3"])


def case_fifo_large_messages(site):
    """Large messages travel between the nodes in frames of their own."""
    queue = fifo(site, "sizes")
    sent = [f"a{number}" + "x" * (900_000 if number % 2 == 0 else 0) for number in range(6)]
    for body in sent:
        queue.send_message(**message(body, MessageDeduplicationId=body[:2]))
    for _ in site.cluster.nodes:
        received = queue.receive(MaxNumberOfMessages=10, ReceiveRequestAttemptId="1")
        assert bodies(received) == sent, [body[:2] for body in bodies(received)]


def case_fifo_delay(site):
    """New messages would overtake the delayed ones."""
    common = 'name: "delayed~fifo", key: "subject:2", ids: uuid, fifo: true'
    file = Path("fifo-delay.yaml")
    file.write_text(f"queues: [{{ {common}, delay: 10m }}]")
    site.wiber("apply", "--file", file)
    queue = Queue(site.sqs, "delayed.fifo")
    queue.send_message(**message("a1"))
    refused(BAD_VALUE, queue.set, DelaySeconds=1)
    file.write_text(f"queues: [{{ {common}, delay: 1s }}]")
    output = site.cluster.run("apply", "--file", file, "--token", TOKEN, status=1)
    assert "would overtake" in output, output
    expect(queue.attributes("DelaySeconds"), {"DelaySeconds": "600"})
