"""Requests that boto3 would not send, in both encodings."""

import re
import uuid
from urllib.parse import quote

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import expect
from wibertests.rig.web import HTTPClient
from wibertests.sqs.signing import FORM_TYPE, JSON_TYPE, json_request, post, query_request, signed
from wibertests.sqs.support import KEY, entries
from wibertests.sqs.verdicts import DENIED, INVALID, MISSING, UNSUPPORTED, fault, rejected

NO_ACTION = ("InvalidAction", "MissingAction", "UnknownOperationException", UNSUPPORTED)
MALFORMED = (INVALID, MISSING, "SerializationException", "MalformedQueryString", "InvalidQueryParameter")
NOT_TEXT = (*MALFORMED, "InvalidMessageContents")


def ok(reply):
    assert reply.status == 200, (reply.status, reply.body)
    return reply


def case_unknown_operations(site):
    for name in "Unknown", "listqueues", "Publish", "AssumeRole":
        rejected(NO_ACTION, site.raw(query_request(name, {})), name)
        rejected(NO_ACTION, site.raw(json_request(name, {})), name)
    rejected("MissingAction", site.raw(({"content-type": FORM_TYPE}, b"Version=2012-11-05")))
    rejected(NO_ACTION, site.raw(({"content-type": JSON_TYPE}, b"{}")))
    rejected(NO_ACTION, site.raw(({"content-type": JSON_TYPE, "x-amz-target": "DynamoDB_20120810.ListQueues"}, b"{}")))
    reply = HTTPClient(site.cluster.first.app).send("GET /?Action=ListQueues&Version=2012-11-05")
    assert 400 <= reply.status < 500, reply


def case_json_input(site):
    queue = site.queue("json-input", VisibilityTimeout=600)
    start = b'{"QueueUrl":"json-input",'
    for body in b"{", b"[]", b"null", b'"x"', start + b'"MessageBody":"x"} x', b'{"a":' + b"[" * 100_000:
        rejected(MALFORMED, site.raw(json_request("SendMessage", body)), body)
    for value in rb'"\ud800"', rb'"\udc00\ud800"', b'"\xff"', b'"\xed\xa0\x80"', b'"\xc0\xaf"':
        rejected(NOT_TEXT, site.raw(json_request("SendMessage", start + b'"MessageBody":' + value + b"}")), value)
    for fields in [
        {"MessageBody": 1}, {"MessageBody": ["x"]}, {"MessageBody": None}, {"QueueUrl": {}}, {"DelaySeconds": "soon"},
        {"DelaySeconds": True}, {"DelaySeconds": 1e300}, {"MessageAttributes": []}, {"MessageAttributes": {"a": "b"}},
        {"MessageAttributes": {"a": {"DataType": "Binary", "BinaryValue": "not base64!"}}},
    ]:  # fmt: skip
        request = json_request("SendMessage", {"QueueUrl": queue.url, "MessageBody": "x"} | fields)
        rejected(MALFORMED, site.raw(request), fields)
    for value in "x", {"Id": "a"}, [1]:
        rejected(
            MALFORMED, site.raw(json_request("SendMessageBatch", {"QueueUrl": queue.url, "Entries": value})), value
        )
    expect(queue.counts(), (0, 0, 0))
    # In AWS's JSON protocol, a null is an absent field, and a server ignores unknown fields.
    fields = rb'"MessageBody" : "\ud83c\udf89\/\u00E9", "DelaySeconds": null, "Unknown": {"a": [1]}}'
    ok(site.raw(json_request("SendMessage", start + fields)))
    expect(queue.take()["Body"], "🎉/é")


def case_query_input(site):
    queue = site.queue("query-input", VisibilityTimeout=600)
    url, path = f"QueueUrl={quote(queue.url, safe='')}&".encode(), "/123456789012/query-input"
    for value in b"%ff", b"%ed%a0%80", b"%c0%af", b"%", b"%zz":
        rejected(NOT_TEXT, site.raw(query_request("SendMessage", url + b"MessageBody=" + value)), value)
    binary = (
        b"MessageAttribute.1.Name=a&MessageAttribute.1.Value.DataType=Binary&MessageAttribute.1.Value.BinaryValue=!"
    )
    twice = "&".join(
        f"MessageAttribute.{index}.{field}"
        for index in (1, 2)
        for field in ("Name=a", "Value.DataType=String", "Value.StringValue=v")
    )
    for fields in b"DelaySeconds=soon", b"DelaySeconds=1.5", b"MessageAttribute.1.Name=a", binary, twice.encode():
        rejected(MALFORMED, site.raw(query_request("SendMessage", url + b"MessageBody=x&" + fields)), fields)
    for index in 0, -1, 2**32, 2**64, "x":
        entry = {f"SendMessageBatchRequestEntry.{index}.{name}": "x" for name in ("Id", "MessageBody")}
        reply = site.raw(query_request("SendMessageBatch", {"QueueUrl": queue.url} | entry))
        if reply.status != 400:
            fault(f"the list index {index} has got {reply.status} {reply.body!a:.300}")
    expect(queue.counts(), (0, 0, 0))

    # Older SDKs name the queue in the path, add a timestamp, and sort the parameters as text.
    ok(site.raw(query_request("SendMessage", b"MessageBody=a+b%2bc%C3%A9&Timestamp=2027-01-04T09%3A00%3A00Z"), path))
    expect(queue.take()["Body"], "a b+cé")
    fields = {f"SendMessageBatchRequestEntry.{n}.{name}": n for n in range(1, 11) for name in ("Id", "MessageBody")}
    ok(site.raw(query_request("SendMessageBatch", sorted(fields.items())), path))
    expect([int(message["Body"]) for message in queue.take_many(10)], list(range(1, 11)))


def case_repeated_requests(site):
    """An SDK repeats a request with the same invocation ID, perhaps on another node."""
    queue = site.queue("repeats", VisibilityTimeout=600)

    def on_each_node(operation, invocation, **fields):
        headers, body = json_request(operation, {"QueueUrl": queue.url} | fields)
        request = headers | {"amz-sdk-invocation-id": invocation}, body
        clients = [HTTPClient(node.app) for node in site.cluster.nodes]
        replies = [ok(post(client, signed(client, KEY, request))).body for client in clients]
        first, *others = [re.sub(rb'"ReceiptHandle":"[^"]*"', b"", reply) for reply in replies]
        expect(others, [first] * 2)

    invocation = str(uuid.uuid4())
    on_each_node("SendMessage", invocation, MessageBody="a")
    on_each_node("SendMessage", invocation, MessageBody="b")
    on_each_node("SendMessage", str(uuid.uuid4()), MessageBody="a", DelaySeconds=600)
    on_each_node("SendMessageBatch", str(uuid.uuid4()), Entries=entries(*[{"MessageBody": "a"}] * 3))
    expect(queue.counts(), (5, 0, 1))
    on_each_node("ReceiveMessage", str(uuid.uuid4()), MaxNumberOfMessages=2)
    expect(queue.counts(), (3, 2, 1))
    # Without the header, nothing shows that a request is a repetition.
    for _ in range(2):
        ok(site.raw(json_request("SendMessage", {"QueueUrl": queue.url, "MessageBody": "a"})))
    expect(queue.counts(), (5, 2, 1))


def case_without_users(_):
    """A cluster without users needs no signature, but a form on another website changes nothing."""
    cluster = start_cluster('app: { public_url: "https://sqs.example.com:8443" }', name="open")
    headers, body = query_request("CreateQueue", {"QueueName": "open"})
    for foreign in {"origin": "https://evil.example.com"}, {"host": "evil.example.com"}:
        rejected(DENIED, post(HTTPClient(cluster.first.app), (headers | foreign, body)), foreign)
    client = HTTPClient(cluster.first.app)
    expect(ok(post(client, json_request("ListQueues", {}))).json, {})
    url = ok(post(client, (headers, body))).xml.findtext(".//{*}QueueUrl")
    expect(url, "https://sqs.example.com:8443/123456789012/open")
    cluster.kill()


def case_encrypted_volume(_):
    """An operator's declaration permits `SqsManagedSseEnabled`, and still no key of KMS."""
    cluster = start_cluster("app: { encrypted_volume: true }", name="encrypted")

    def call(operation, **fields):
        request = json_request(operation, {"QueueName": "safe", "QueueUrl": "safe"} | fields)
        return post(HTTPClient(cluster.first.app), request)

    def reported():
        return ok(call("GetQueueAttributes", AttributeNames=["All"])).json["Attributes"]["SqsManagedSseEnabled"]

    for operation, value in ("CreateQueue", "true"), ("SetQueueAttributes", "false"), ("SetQueueAttributes", "true"):
        ok(call(operation, Attributes={"SqsManagedSseEnabled": value}))
        expect(reported(), value)
    rejected("InvalidAttributeValue", call("SetQueueAttributes", Attributes={"KmsMasterKeyId": "alias/aws/sqs"}))
    cluster.kill()
