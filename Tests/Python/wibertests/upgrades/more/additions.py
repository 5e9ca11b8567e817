"""The smaller kinds of state that feature level 2 has added. Version 0.4 has none of them."""

import base64

from wibertests.rig.checks import eventually, expect
from wibertests.rig.web import HTTPClient
from wibertests.upgrades.fixtures import CENTURY
from wibertests.upgrades.jobs import LASTING, answer, sqs, take
from wibertests.upgrades.more.queues import RECEIVE, add_queue, past
from wibertests.upgrades.recording import consumer, stream

RESULT = b"\x00\xffbinary"
# Attributes of this size follow the body in the job's payload.
ATTRIBUTES = {"long": {"DataType": "String", "StringValue": "x" * 60_000}}


def post(cluster, body):
    return HTTPClient(cluster.first.app).send("POST /v1/publish/payments.a", body, Idempotency_Key="once")


def pull(client, name):
    return eventually(lambda: client.pull("payments", name))


def status(client, job):
    return client.api("JOB.INFO.images", {"id": job})


def add_jobs(cluster, client, key):
    add_queue(cluster, "images", "--attempts", 10)
    client.publish("images.a", "", {"Nats-Msg-Id": "binary"})
    answer(client, "images", b"+ACK bytes " + RESULT)
    client.publish("images.a", "", {"Nats-Msg-Id": "limited", "Wiber-Max-Attempts": 2})
    answer(client, "images", f'-NAK {{"delay":{CENTURY}}}')
    sqs(cluster, key, "CreateQueue", "", past(), QueueName="labels")
    cluster.wiber("queue", "edit", "labels", *LASTING)
    sqs(cluster, key, "SendMessage", "labels", past(), MessageBody="body", MessageAttributes=ATTRIBUTES)


def add_payment(cluster, client):
    """Leaves a message with the hash of its request, and its redriven copy, which only one consumer gets."""
    stream(client, "payments", duplicate_window=CENTURY)
    stream(client, "refused")
    eventually(lambda: post(cluster, "first").status == 200)
    consumer(client, "payments", "bank", metadata={"wiber.dlq": "refused"})
    consumer(client, "payments", "audit")
    client.acknowledge(pull(client, "bank")[1], "+TERM")
    eventually(lambda: client.messages("refused"))
    cluster.wiber("consumer", "redrive", "payments", "bank")
    cluster.wiber("cluster", "transfer", "payments", "n2")


def add(cluster, client, key):
    add_jobs(cluster, client, key)
    add_payment(cluster, client)


def use(cluster, client, key, is_restored):
    expect(base64.b64decode(status(client, "binary")["result_base64"]), RESULT)
    client.api("JOB.RETRY.images", {"id": "limited"})
    client.acknowledge(take(client, "images")[1], "-NAK")
    eventually(lambda: status(client, "limited")["state"] == "dead")
    [message] = sqs(cluster, key, "ReceiveMessage", "labels", **RECEIVE)["Messages"]
    expect((message["Body"], message["MessageAttributes"]), ("body", ATTRIBUTES))

    expect((post(cluster, "first").json["duplicate"], post(cluster, "other").status), (True, 422))
    expect([pull(client, name)[3] for name in ["bank", "audit"]], [b"first", b"first"])
    expect(client.pull("payments", "audit"), None)
    if not is_restored:
        expect(cluster.api("GET", "/api/topics/payments")["preferred_leader"], "n2")
