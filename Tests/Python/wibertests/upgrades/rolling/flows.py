"""The clients of a rolling upgrade that use NATS, HTTP and SQS. Each flow has one topic, one sender and one worker."""

import base64
import collections
import contextlib
import http.client
import json
import random
import uuid

from wibertests.rig.connection import Connection, Message
from wibertests.rig.web import HTTPClient
from wibertests.sqs.signing import AccessKey, json_request, post, signed
from wibertests.upgrades.rolling.ledger import Deliveries, compare

LOGIN = USER, PASSWORD = "app", "password-of-app"
ACCESS_KEY = AccessKey("AKIAOFTHEAPPLICATION", "0123456789abcdefghijABCDEFGHIJ0123456789")
# The deduplication window outlasts the run, and a delivery that a stopped node has lost comes again soon.
WINDOW = ["--dedup-window", "2h"]
LEASE = ["--ack-wait", "2s"]
QUEUE = [*WINDOW, *LEASE, "--attempts", "none", "--retry", "0s"]
REPLY_SECONDS = 10


class Unavailable(Exception):
    """A node has refused a request, or has not answered it. The client repeats it on any node."""


FAILURES = (Unavailable, OSError, http.client.HTTPException)


class Flow:
    """`produce` and `consume` make one attempt each, on a random one of `nodes`, and may run in two threads.

    A subclass has `setup`, which lists the commands that create its topic, and the methods `send`, `take` and `finish`.
    """

    is_ordered = True
    # Whether a finished message leaves the topic.
    is_queue = False
    repeats_old_messages = True

    def __init__(self, name, nodes):
        self.name = self.topic = name
        self.nodes = nodes
        self.sent = 0
        self.is_sending = False
        self.deliveries = Deliveries(self.is_ordered)
        # The number and the receipt of the delivery whose acknowledgement has no answer yet.
        self.current = None
        self.failures = collections.Counter()

    def produce(self):
        self.is_sending = True
        self.send(self.sent, f"id-{self.sent}")
        self.sent += 1
        self.is_sending = False
        if self.repeats_old_messages and self.sent % 4 == 0:
            # This ID is from before the last restarts, and the worker has finished its message.
            self.send(self.sent // 3, f"id-{self.sent // 3}")

    def consume(self, is_draining=False):
        """Returns whether it got a message. It stays at half of them, so it takes what other binaries have stored."""
        if not self.current:
            is_due = is_draining or self.deliveries.unconfirmed or 2 * len(self.deliveries.numbers) < self.sent
            self.current = is_due and self.take()
            if not self.current:
                return False
            self.deliveries.note(self.current[0])
        number, receipt = self.current
        if self.finish(receipt):
            self.deliveries.confirm(number)
        self.current = None
        return True

    def receivers(self):
        return {"worker": self.deliveries}

    def storage_problems(self, client):
        """Compares the topic with the acknowledged messages. No request may be in flight."""
        found = [int(base64.b64decode(message["data"])) for message in client.messages(self.topic)]
        taken = set(self.deliveries.numbers) if self.is_queue else set()
        # The server may or may not have applied an acknowledgement that it has not confirmed.
        finished = taken - self.deliveries.unconfirmed.intersection(found)
        return compare(found, [number for number in range(self.sent) if number not in finished], is_ordered=True)


def topic_commands(name):
    consumer = ["consumer", "add", name, "workers", *LEASE, "--max-ack-pending", 1]
    return [["topic", "add", name, "--subjects", f"{name}.>", "--replicas", 3, *WINDOW], consumer]


class Link:
    """A NATS connection, which moves to a random node after each failure."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.connection = None

    def request(self, subject, payload, headers=None):
        try:
            if not self.connection:
                login = {"user": USER, "pass": PASSWORD}
                self.connection = Connection(random.choice(self.nodes).port, patience=3, **login)
                if (verdict := self.connection.next()) != "PONG":
                    raise Unavailable(verdict)
            self.connection.send_request(subject, payload, headers)
            reply = self.connection.next()
            if not isinstance(reply, Message):
                raise Unavailable(reply)
            if reply.headers.startswith("NATS/1.0 ") and not reply.headers.startswith("NATS/1.0 408"):
                raise Unavailable(reply.headers.splitlines()[0])
            if reply.payload.startswith(b"{") and (error := json.loads(reply.payload).get("error")):
                raise Unavailable(error["description"])
            return reply
        except FAILURES:
            if self.connection:
                self.connection.close()
            self.connection = None
            raise


class NATSTopic(Flow):
    def __init__(self, name, nodes):
        super().__init__(name, nodes)
        self.sender, self.worker = Link(nodes), Link(nodes)

    def setup(self):
        return topic_commands(self.name)

    def send(self, number, identifier):
        reply = self.sender.request(f"{self.name}.acme", str(number), {"Nats-Msg-Id": identifier})
        if not reply.payload:
            raise Unavailable(reply.headers)

    def take(self):
        reply = self.worker.request(f"$JS.API.CONSUMER.MSG.NEXT.{self.name}.workers", {"expires": 300_000_000})
        return reply.reply and (int(reply.payload), reply.reply)

    def finish(self, receipt):
        reply = self.worker.request(receipt, "+ACK")
        if reply.headers:
            raise Unavailable(reply.headers)
        return not reply.payload or json.loads(reply.payload)["outcome"] == "applied"


class NATSQueue(NATSTopic):
    is_queue = True

    def setup(self):
        return [["queue", "add", self.name, "--key", "subject:2", "--ordered", *QUEUE]]


@contextlib.contextmanager
def app_port(nodes, login=None):
    client = HTTPClient(random.choice(nodes).app, login)
    client.connection.timeout = REPLY_SECONDS
    with contextlib.closing(client.connection):
        yield client


class HTTPTopic(Flow):
    def setup(self):
        return topic_commands(self.name)

    def post(self, path, statuses, body=None, **fields):
        with app_port(self.nodes, LOGIN) as client:
            reply = client.send(f"POST /v1/{path}", body, **fields)
        if reply.status not in statuses:
            raise Unavailable(f"{reply.status} {reply.json.get('code')}")
        return reply

    def send(self, number, identifier):
        self.post(f"publish/{self.name}.acme", [200], str(number), Idempotency_Key=identifier)

    def take(self):
        reply = self.post(f"topics/{self.name}/consumers/workers/next?wait=300ms", [200, 204])
        return reply.status == 200 and (int(reply.body), reply.headers["Wiber-Receipt"])

    def finish(self, receipt):
        return self.post(f"receipts/{receipt}/ack", [204, 410]).status == 204


class SQSQueue(Flow):
    is_queue = True
    is_ordered = False

    def setup(self):
        return [["queue", "add", self.name, "--sqs", *QUEUE]]

    def call(self, operation, fields, identifier=None, accepted=None):
        headers, body = json_request(operation, {"QueueUrl": f"http://localhost/000000000000/{self.name}"} | fields)
        if identifier:  # An SDK sends the same value with each retry of a call.
            headers["amz-sdk-invocation-id"] = str(uuid.uuid5(uuid.NAMESPACE_OID, identifier))
        with app_port(self.nodes) as client:
            reply = post(client, signed(client, ACCESS_KEY, (headers, body)))
        if reply.status != 200 and not (accepted and reply.code == accepted):
            raise Unavailable(f"{reply.status} {reply.code}")
        return reply

    def send(self, number, identifier):
        self.call("SendMessage", {"MessageBody": str(number)}, identifier)

    def take(self):
        for message in self.call("ReceiveMessage", {"WaitTimeSeconds": 1}).json.get("Messages", []):
            return int(message["Body"]), message["ReceiptHandle"]

    def finish(self, receipt):
        return self.call("DeleteMessage", {"ReceiptHandle": receipt}).status == 200


class FIFOQueue(SQSQueue):
    is_ordered = True

    def __init__(self, name, nodes):
        super().__init__(name, nodes)
        self.topic = name.replace(".", "~")

    def send(self, number, identifier):
        fields = {"MessageBody": str(number), "MessageGroupId": "acme", "MessageDeduplicationId": identifier}
        self.call("SendMessage", fields)

    def finish(self, receipt):
        # A handle expires with its visibility timeout.
        return self.call("DeleteMessage", {"ReceiptHandle": receipt}, accepted="InvalidParameterValue").status == 200
