"""An SQS queue is a job queue, which the commands, NATS clients and the application port share."""

import base64
import json
import uuid

from wibertests.rig.checks import expect, until
from wibertests.rig.connection import Connection
from wibertests.rig.web import HTTPClient
from wibertests.sqs.cases.sending import md5, md5_of_attributes
from wibertests.sqs.support import TOKEN, Queue, binary, text
from wibertests.sqs.verdicts import INVALID, UNSUPPORTED, refused


def nats(site):
    return Connection(site.cluster.first.port, auth_token=TOKEN).ready()


def publish(site, subject, payload, headers=None):
    with nats(site) as client:
        client.send_request(subject, payload, headers)
        reply = json.loads(client.next().payload)
        assert "error" not in reply, reply


def state(site, queue, job, key="~"):
    return HTTPClient(site.cluster.first.app, TOKEN).ok(f"GET /v1/queues/{queue.name}/jobs/{job}?key={key}").json


def existing(site, name, *options):
    site.wiber("queue", "add", name, *options)
    return Queue(site.sqs, site.sqs.get_queue_url(QueueName=name)["QueueUrl"])


def case_retention(site):
    """An expired message is a dead job. The command can set a shorter period than the 60 seconds of SQS."""
    queue = site.queue("retention", MessageRetentionPeriod=60)
    job = queue.send("expires")["MessageId"]
    site.wiber("queue", "edit", queue.name, "--expire-after", "2m", "--yes")
    expect(queue.attributes("MessageRetentionPeriod"), {"MessageRetentionPeriod": "120"})
    site.wiber("queue", "edit", queue.name, "--expire-after", "1s", "--yes")
    until(lambda: state(site, queue, job)["state"] == "dead", "the message to expire")
    expect((state(site, queue, job)["last_error"], queue.counts(), queue.receive()), ("expired", (0, 0, 0), []))
    queue.set(MessageRetentionPeriod=60)
    site.wiber("job", "retry", queue.name, job, "--key", "~")
    message = queue.take()
    expect((message["MessageId"], message["Body"]), (job, "expires"))


def case_settings(site):
    queue = site.queue("settings")
    site.wiber("queue", "edit", queue.name, "--ack-wait", "2m", "--delay", "7s", "--poll-wait", "3s")
    wanted = {"VisibilityTimeout": "120", "DelaySeconds": "7", "ReceiveMessageWaitTimeSeconds": "3"}
    expect(queue.attributes(*wanted), wanted)
    site.wiber("queue", "rm", queue.name, "--yes")
    assert "QueueUrls" not in site.sqs.list_queues(QueueNamePrefix=queue.name)


def case_job_commands(site):
    queue = site.queue("commands", VisibilityTimeout=600)
    job = queue.send("first", MessageGroupId="acme")["MessageId"]
    expect(uuid.UUID(job).version, 7)

    def status():
        return site.json("job", "info", queue.name, job, "--key", "acme")["state"]

    expect(status(), "waiting")
    message = queue.take()
    expect(status(), "running")
    queue.finish(message)
    expect(status(), "done")
    site.wiber("job", "cancel", queue.name, queue.send("canceled")["MessageId"], "--key", "~", "--yes")
    site.wiber("job", "retry", queue.name, queue.send("early", DelaySeconds=900)["MessageId"], "--key", "~")
    expect((queue.take()["Body"], queue.counts()), ("early", (0, 1, 0)))


def case_nats_worker(site):
    queue = site.queue("to-nats", VisibilityTimeout=600)
    attributes = {"color": text("red"), "Nats-Rollup": text("all"), "raw": binary(b"\0\r\n")}
    job = queue.send("é", MessageGroupId="acme", MessageAttributes=attributes)["MessageId"]
    with nats(site) as worker:
        worker.send_request("$JS.API.CONSUMER.MSG.NEXT.to-nats.workers", {"batch": 1})
        delivery = worker.next()
        headers = dict(line.split(": ", 1) for line in delivery.headers.split("\r\n")[1:] if line)
        expect((delivery.subject, delivery.payload.decode(), headers["Wiber-Job-Id"]), ("to-nats.acme", "é", job))
        assert "Nats-Rollup" not in headers, headers
        expect(queue.counts(), (0, 1, 0))
        worker.request(delivery.reply, '-NAK {"delay":0}')
        message = queue.take()
        expect((message["Attributes"]["ApproximateReceiveCount"], message["MessageAttributes"]), ("2", attributes))
        queue.finish(message)

    # A NATS publisher can write the same headers. A value that it has damaged does not block the queue.
    own = {name: value for name, value in headers.items() if name.endswith(tuple(attributes))}
    publish(site, "to-nats.acme", "copied", own)
    expect(queue.take()["MessageAttributes"], attributes)
    for damaged in "?", "Binary", "String \x01", "Binary !":
        publish(site, "to-nats.acme", "forged", dict.fromkeys(own, damaged))
        message = queue.take()
        expect(message.get("MD5OfMessageAttributes"), md5_of_attributes(message.get("MessageAttributes", {})))


def case_nats_publisher(site):
    queue = site.queue("from-nats", VisibilityTimeout=600)
    publish(site, "from-nats.acme.welcome", "hello")
    message = queue.take()
    expect((message["Body"], message["MD5OfBody"]), ("hello", md5("hello")))
    expect(message["Attributes"]["MessageGroupId"], "acme")
    queue.finish(message)
    expect(state(site, queue, message["MessageId"], "acme")["state"], "done")
    for payload in b"\xff\xfe", b"a\0b":
        publish(site, "from-nats.acme", payload)
        message = queue.take()
        expect((base64.b64decode(message["Body"]), message["MD5OfBody"]), (payload, md5(message["Body"])))
        expect(message["MessageAttributes"], {"Wiber-Encoding": text("base64")})
        expect(message["MD5OfMessageAttributes"], md5_of_attributes(message["MessageAttributes"]))


def case_other_queues(site):
    """A queue that the command has created keeps its IDs and its retry policy."""
    queue = existing(site, "native", "--attempts", "2", "--retry", "1s", "--ack-wait", "10m")
    publish(site, "native.resize", "logo.png", {"Nats-Msg-Id": "logo"})
    first = queue.take()
    uuid.UUID(first["MessageId"])
    expect(first["MessageAttributes"], {"Wiber-Job-Id": text("logo")})
    queue.hide(first, 0)
    second = queue.take()
    expect(second["MessageId"], first["MessageId"])
    queue.hide(second, 0)
    sent = queue.send("from SQS")
    message = queue.take()
    expect((message["MessageId"], message["Body"]), (sent["MessageId"], "from SQS"))
    until(lambda: site.json("queue", "info", queue.name)["jobs"]["dead"] == 1, "the death at that receive")

    custom = existing(site, "custom", "--subjects", "elsewhere.>")
    refused((INVALID, UNSUPPORTED), custom.send)
    publish(site, "elsewhere.a", "readable")
    expect(custom.take()["Body"], "readable")
