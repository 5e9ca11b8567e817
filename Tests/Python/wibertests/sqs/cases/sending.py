"""Bodies, attributes, checksums, groups and batches of sends."""

import hashlib
import time
import uuid

from wibertests.rig.checks import expect
from wibertests.sqs.support import MEBIBYTE, binary, entries, text
from wibertests.sqs.verdicts import INVALID, MISSING, UNSUPPORTED, outcomes, refused

BAD_CONTENTS = "InvalidMessageContents"
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1"


def md5(body):
    return hashlib.md5(body.encode()).hexdigest()


def md5_of_attributes(attributes):
    """Follows "Calculating the MD5 message digest for message attributes" in the developer guide of SQS."""

    def sized(data):
        return len(data).to_bytes(4, "big") + data

    digest = hashlib.md5()
    for name, value in sorted(attributes.items()):
        digest.update(sized(name.encode()) + sized(value["DataType"].encode()))
        is_binary = "BinaryValue" in value
        digest.update(
            b"\2" + sized(value["BinaryValue"]) if is_binary else b"\1" + sized(value["StringValue"].encode())
        )
    return digest.hexdigest() if attributes else None


def round_trip(queue, body, attributes=None, **options):
    """Sends, receives and deletes a message, and compares all its parts."""
    attributes = attributes or {}
    sent = queue.send(body, **options, **({"MessageAttributes": attributes} if attributes else {}))
    message = queue.take()
    assert message["Body"] == body, f"{body!a:.100} has become {message['Body']!a:.100}"
    expect(message.get("MessageAttributes", {}), attributes)
    expect((message["MessageId"], str(uuid.UUID(sent["MessageId"]))), (sent["MessageId"],) * 2)
    expect((sent["MD5OfMessageBody"], message["MD5OfBody"]), (md5(body),) * 2)
    for response in sent, message:
        expect(response.get("MD5OfMessageAttributes"), md5_of_attributes(attributes))
    queue.finish(message)
    return sent, message


def case_bodies(site):
    queue = site.queue("bodies")
    for body in [
        "x", " ", " padded\t", "\r", "a\r\nb\rc\n", "<a b=\"c\">&amp;'</a>]]>", '{"a":"\\u0000\\"}', "a+b=c&d%20e;%",
        "NATS/1.0\r\n\r\n", "é e\u0301 日本語 🎉", "\x7f\x85\u2028\ufeff", "\ud7ff\ue000\ufffd\U00010000\U0010ffff",
    ]:  # fmt: skip
        sent, _ = round_trip(queue, body)
        assert not {"SequenceNumber", "MD5OfMessageSystemAttributes"} & set(sent), sent
    for character in "\0\x01\x08\x0b\x0c\x0e\x1f\ufffe\uffff":
        refused(BAD_CONTENTS, queue.send, f"a{character}b")
    refused((MISSING, INVALID), queue.send, "")
    refused(MISSING, queue.send_message)
    expect(queue.counts(), (0, 0, 0))


def case_equal_bodies(site):
    queue = site.queue("equal")
    ids = [queue.send("same")["MessageId"] for _ in range(2)]
    batch = queue.send_message_batch(Entries=entries(*[{"MessageBody": "same"}] * 3))
    ids += [entry["MessageId"] for entry in batch["Successful"]]
    expect(len(set(ids)), 5)
    expect({message["MessageId"] for message in queue.take_many(5)}, set(ids))
    refused(INVALID, queue.send, MessageDeduplicationId="only-for-fifo")


def case_largest_bodies(site):
    queue = site.queue("largest")
    # In a request, each character of the second body takes three bytes, and each of the third takes six.
    for body in "x" * MEBIBYTE, "<" * MEBIBYTE, "\x7f" * MEBIBYTE, "🎉" * (MEBIBYTE // 4):
        round_trip(queue, body, MessageGroupId="g" * 128, MessageSystemAttributes={"AWSTraceHeader": text(TRACE)})
    refused(INVALID, queue.send, "x" * (MEBIBYTE + 1))
    refused(INVALID, queue.send, "é" * (MEBIBYTE // 2) + "x")
    # The name, the type and the value of an attribute count.
    attributes, size = {"name": binary(b"\0" * 100)}, len("name") + len("Binary") + 100
    round_trip(queue, "x" * (MEBIBYTE - size), attributes)
    refused(INVALID, queue.send, "x" * (MEBIBYTE - size + 1), MessageAttributes=attributes)
    queue.send("x" * MEBIBYTE, DelaySeconds=1)
    expect(len(queue.take()["Body"]), MEBIBYTE)


def case_largest_receive(site):
    queue = site.queue("largest-receive", VisibilityTimeout=600)
    for digit in "0123456789":
        queue.send(digit * MEBIBYTE)
    messages = queue.take_many(10)
    expect({message["MD5OfBody"] for message in messages}, {md5(digit * MEBIBYTE) for digit in "0123456789"})
    assert all(message["MD5OfBody"] == md5(message["Body"]) for message in messages)


def case_maximum_size(site):
    queue = site.queue("maximum", MaximumMessageSize=1_024)
    round_trip(queue, "x" * 1_024)
    round_trip(queue, "x" * 1_016, {"a": text("b")})
    refused(INVALID, queue.send, "x" * 1_025)
    refused(INVALID, queue.send, "x" * 1_017, MessageAttributes={"a": text("b")})
    batch = entries({"MessageBody": "x" * 1_025}, {"MessageBody": "x" * 1_024})
    expect(outcomes(queue.send_message_batch(Entries=batch)), [INVALID, None])
    queue.set(MaximumMessageSize=1_025)
    queue.send("x" * 1_025)


def case_attributes(site):
    queue = site.queue("attributes")
    for attributes in [
        {"b": text("text"), "a": text("-12.5", "Number"), "B": binary(bytes(range(256)))},
        {"a": text("{}", "String.json"), "b": text("1", "Number.java.Long"), "c": binary(b"x", "Binary.image/png")},
        {"spaces": text("  a \t"), "lines": text("a\r\nNats-Rollup: all\r\n\r\n"), "signs": text("é🎉<&>%41~7e\\n:;")},
        {"n" * 256: text("v", "String." + "t" * 249), "a.b-c_D9": text("v"), "AWS": text("v"), "AWSx.y": text("v")},
        {f"name{number}": text(str(number)) for number in range(10)},
        {"case": text("lower"), "CASE": text("upper"), "All": text("v"), "large": text("v" * 30_000)},
        {f"n{position}": text(number, "Number") for position, number in enumerate(["0", "1e10", "9" * 38, "1E-128"])},
        {"Nats-Rollup": text("all"), "Nats-Msg-Id": text("1"), "Wiber-Delay": text("1h"), "Nats-TTL": text("1s")},
        {"a": text("v" * (MEBIBYTE - len("xaString")))},
        {f"name{number}": binary(bytes(range(256)) * 40 * (number + 1)) for number in range(10)},
    ]:  # fmt: skip
        round_trip(queue, "x", attributes)


def case_bad_attributes(site):
    queue = site.queue("bad-attributes")
    for name in (
        "n" * 257,
        "AWS.a",
        "aws.a",
        "Amazon.a",
        "aMAZON.a",
        ".a",
        "a.",
        "a..b",
        "a b",
        "a:b",
        "a*",
        "ä",
        "a\r\n",
    ):
        refused(INVALID, queue.send, MessageAttributes={name: text("v")})
    for value in [
        text("v", "Text"), text("v", "string"), text("v", "Stringy"), text("v", "String." + "t" * 250),
        text("v", "Binary"), binary(b"v", "String"), binary(b"1", "Number"), text("v") | {"BinaryValue": b"v"},
        text("ten", "Number"), text("1.2.3", "Number"), text("NaN", "Number"), text("1" * 39, "Number"),
        text("1e127", "Number"), text("1e-129", "Number"),
    ]:  # fmt: skip
        refused(INVALID, queue.send, MessageAttributes={"a": value})
    for value in text(""), binary(b""), text("v", ""), {"DataType": "String"}, {"StringValue": "v"}:
        refused((INVALID, MISSING), queue.send, MessageAttributes={"a": value})
    refused((INVALID, MISSING), queue.send, MessageAttributes={"": text("v")})
    refused((INVALID, BAD_CONTENTS), queue.send, MessageAttributes={"a": text("\0")})
    refused((INVALID, UNSUPPORTED), queue.send, MessageAttributes={"a": text("v") | {"StringListValues": ["v"]}})
    refused(INVALID, queue.send, MessageAttributes={f"name{number}": text("v") for number in range(11)})
    refused(INVALID, queue.send, MessageAttributes={"a": text("v" * MEBIBYTE)})
    expect(queue.counts(), (0, 0, 0))


def case_system_attributes(site):
    queue, start = site.queue("system"), time.time()
    trace = {"AWSTraceHeader": text(TRACE)}
    sent, message = round_trip(queue, "x", MessageSystemAttributes=trace)
    expect(sent["MD5OfMessageSystemAttributes"], md5_of_attributes(trace))
    attributes = message["Attributes"]
    times = [int(attributes.pop(name)) / 1_000 for name in ("SentTimestamp", "ApproximateFirstReceiveTimestamp")]
    assert start - 5 <= times[0] <= times[1] <= time.time() + 5, times
    expect(attributes, {"ApproximateReceiveCount": "1", "SenderId": "app", "AWSTraceHeader": TRACE})
    for bad in {"SenderId": text("ops")}, {"AWSTraceHeader": binary(b"x")}, {"AWSTraceHeader": text("1", "Number")}:
        refused(INVALID, queue.send, MessageSystemAttributes=bad)


def case_groups(site):
    queue = site.queue("groups")
    for group in "acme", "a.b", "*", ">", "~", "~7e", "%2F", "." * 128, "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~":
        _, message = round_trip(queue, "x", MessageGroupId=group)
        expect(message["Attributes"]["MessageGroupId"], group)
    for group in "g" * 129, "a b", "a\r\nb", "ä", "\x7f", "":
        refused(INVALID, queue.send, MessageGroupId=group)


def case_fair_turns(site):
    """A quiet group does not wait behind a busy one, and the messages of one group run side by side."""
    queue = site.queue("fair", VisibilityTimeout=600)
    for _ in range(12):
        queue.send_message_batch(Entries=entries(*[{"MessageBody": "busy", "MessageGroupId": "busy"}] * 10))
    queue.send("quiet", MessageGroupId="quiet")
    assert "quiet" in [message["Body"] for message in queue.take_many(10)]
    queue.take_many(111)


def case_send_batches(site):
    queue = site.queue("batches", VisibilityTimeout=600)
    trace = {"AWSTraceHeader": text(TRACE)}
    batch = entries(
        *(
            {"MessageBody": f"é{n}", "MessageAttributes": {"n": binary(bytes([n]))}, "MessageSystemAttributes": trace}
            for n in range(10)
        )
    )
    results = {entry["Id"]: entry for entry in queue.send_message_batch(Entries=batch)["Successful"]}
    for entry, message in zip(batch, queue.take_many(10, MessageAttributeNames=["All"])):
        expect((message["Body"], message["MessageAttributes"]), (entry["MessageBody"], entry["MessageAttributes"]))
        wanted = {
            "Id": entry["Id"],
            "MessageId": message["MessageId"],
            "MD5OfMessageBody": md5(entry["MessageBody"]),
            "MD5OfMessageAttributes": md5_of_attributes(entry["MessageAttributes"]),
            "MD5OfMessageSystemAttributes": md5_of_attributes(trace),
        }
        expect(results[entry["Id"]], wanted)

    mixed = entries(
        {"MessageBody": "first"},
        {"MessageBody": "\0"},
        {"MessageBody": "x", "DelaySeconds": -1},
        {"MessageBody": "x", "MessageAttributes": {"AWS.a": text("v")}},
        {"MessageBody": "x", "MessageGroupId": "a b"},
        {"MessageBody": "delayed", "DelaySeconds": 600},
        {"MessageBody": "last"},
    )
    expect(outcomes(queue.send_message_batch(Entries=mixed)), [None, BAD_CONTENTS, *[INVALID] * 3, None, None])
    expect(queue.counts(), (2, 10, 1))
    expect([message["Body"] for message in queue.take_many(2)], ["first", "last"])
    expect(outcomes(queue.send_message_batch(Entries=entries({"MessageBody": "\0"}))), [BAD_CONTENTS])


def case_batch_limits(site):
    queue = site.queue("batch-limits", VisibilityTimeout=600)
    half = {"MessageBody": "x" * (MEBIBYTE // 2)}
    too_long = entries(half, half, {"MessageBody": "x"})
    refused("AWS.SimpleQueueService.BatchRequestTooLong", queue.send_message_batch, Entries=too_long)
    expect(outcomes(queue.send_message_batch(Entries=entries(half, half))), [None, None])
    handle = {"ReceiptHandle": queue.take()["ReceiptHandle"]}
    for call, entry, counts in [
        (queue.send_message_batch, {"MessageBody": "x"}, (1, 1, 0)),
        (queue.change_message_visibility_batch, handle | {"VisibilityTimeout": 600}, (4, 1, 0)),
        (queue.delete_message_batch, handle, (4, 1, 0)),
    ]:
        refused("AWS.SimpleQueueService.EmptyBatchRequest", call, Entries=[])
        refused("AWS.SimpleQueueService.TooManyEntriesInBatchRequest", call, Entries=entries(*[entry] * 11))
        refused("AWS.SimpleQueueService.BatchEntryIdsNotDistinct", call, Entries=[entry | {"Id": "a"}] * 2)
        for name in "i" * 81, "a.b", "a b", "ä":
            refused("AWS.SimpleQueueService.InvalidBatchEntryId", call, Entries=entries(entry, entry | {"Id": name}))
        for nameless in entry, entry | {"Id": ""}:
            refused(("AWS.SimpleQueueService.InvalidBatchEntryId", MISSING), call, Entries=[nameless])
        expect(queue.counts(), counts)
        expect(outcomes(call(Entries=[entry | {"Id": name} for name in ("i" * 80, "Az09-_", "az09-_")])), [None] * 3)
