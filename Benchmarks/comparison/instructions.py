"""Count the instructions for each message, and fail if a count is more than a tenth above its baseline.

The nodes run in lock step under Callgrind, so the counts hardly depend on the machine's speed or load. They do depend
on the compiler, the build and the kind of processor. Set WIBER_BINARY to measure an existing binary.
"""

import argparse
import http.client
import itertools
import json
import re
import select
import socket
import sys
from collections import namedtuple
from pathlib import Path

from comparison import sqs
from comparison.lockstep import TIMEOUT, Lockstep
from comparison.report import table
from comparison.servers import Failure, Requester, run, run_main
from wibertests.rig.connection import Message
from wibertests.rig.paths import BINARY, ROOT

BASELINE = ROOT / "Benchmarks/instructions.json"
RISE_PERCENT_MAX = 10
STEPS_MAX = 100
STEP_MICROSECONDS = 500
# The byte of which payloads consist if they are counted, because nothing else in a node's output has it.
MARK = b"~"


class Clients:
    """The connections of one load. `run_round` handles `window` messages or jobs for each of `connections`."""

    app_settings = None
    has_mqtt = False

    def __init__(self, cluster, load):
        self.cluster, self.load, self.numbers = cluster, load, itertools.count()

    def step(self):
        self.cluster.clock.advance(STEP_MICROSECONDS)
        self.cluster.step()

    def await_replies(self, sockets):
        for _ in range(STEPS_MAX):
            self.step()
            if len(select.select(sockets, [], [], 0)[0]) == len(sockets):
                return
        raise Failure(f"a request had no reply after {STEPS_MAX} steps")

    def run(self, rounds):
        for _ in range(rounds):
            self.run_round()


class Publishers(Clients):
    """NATS clients that publish to topics."""

    def __init__(self, cluster, load):
        super().__init__(cluster, load)
        self.prefix = self.create()
        self.publishers = self.connect()

    def create(self):
        return self.cluster.testbed.add_streams(self.load.topics, has_keys=True)[0]

    def connect(self):
        port = self.cluster.testbed.port
        return [self.cluster.enter_context(Requester(port, TIMEOUT)) for _ in range(self.load.connections)]

    def await_all(self, connections):
        self.await_replies([connection.socket for connection in connections])

    def cork(self, is_corked):
        """Joins small writes, of which TCP would hold back a varying number until the node reads."""
        for publisher in self.publishers:
            publisher.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, is_corked)

    def publish(self):
        """Returns the IDs of the messages."""
        self.cork(True)
        senders = self.publishers * self.load.window
        numbers = list(itertools.islice(self.numbers, len(senders)))
        for publisher, number in zip(senders, numbers):
            subject = f"{self.prefix}.{number % self.load.topics:03}.{number % 100:02}"
            headers = {"Nats-Msg-Id": f"{number:036}", "traceparent": f"00-{number:032}-{number:016}-01"}
            publisher.publish(subject, "x" * self.load.size, publisher.inbox, headers)
        self.cork(False)
        self.await_all(self.publishers)
        for publisher in senders:
            publisher.reply()
        return [f"{number:036}" for number in numbers]

    def run_round(self):
        self.publish()


class Jobs(Publishers):
    """Publishers of jobs, and as many workers that pull stored jobs and wait for no confirmation."""

    def __init__(self, cluster, load):
        super().__init__(cluster, load)
        self.workers = self.connect()

    def create(self):
        run(BINARY, "queue", "add", "jobs", "--server", self.cluster.nodes[0].url, timeout=TIMEOUT)
        return "jobs"

    def pull(self):
        for worker in self.workers:
            worker.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.workers", {"batch": 1, "expires": 10**9}, worker.inbox)

    def take_jobs(self):
        """Yields each worker with the subject for its answer."""
        self.await_all(self.workers)
        for worker in self.workers:
            job = worker.next()
            if not isinstance(job, Message) or not job.reply:
                raise Failure(f"a pull got no job: {job}")
            yield worker, job.reply

    def run_round(self):
        self.publish()
        self.pull()
        for worker, subject in self.take_jobs():
            # The node reads this with the publishes of the next round.
            worker.publish(subject)


class JobLives(Jobs):
    """Each job goes to a waiting worker, whose result is confirmed, and which its publisher then reads."""

    def run_round(self):
        self.pull()
        self.step()
        ids = self.publish()
        for worker, subject in self.take_jobs():
            worker.publish(subject, '+ACK {"result":"sent"}', worker.inbox)
        self.expect_replies(self.workers, "outcome", "applied")
        for publisher, job in zip(self.publishers, ids):
            publisher.publish("$JS.API.JOB.INFO.jobs", {"id": job}, publisher.inbox)
        self.expect_replies(self.publishers, "result", "sent")

    def expect_replies(self, connections, field, value):
        self.await_all(connections)
        for connection in connections:
            if (reply := connection.reply()).get(field) != value:
                raise Failure(f"a reply should have the {field} '{value}', but is {reply}")


class RawClients(Clients):
    """Clients that check only the amount of their input."""

    def connect(self, port, greeting, reply):
        connection = self.cluster.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(greeting)
        text = b""
        while not text.endswith(reply):
            text += self.read(connection)
        return connection

    @staticmethod
    def read(connection):
        if not (piece := connection.recv(1 << 20)):
            raise Failure("the node has closed a connection")
        return piece

    def await_payloads(self, sockets):
        """Waits until each socket has received `window` payloads."""
        missing = dict.fromkeys(sockets, self.load.window * self.load.size)
        for _ in range(STEPS_MAX):
            self.step()
            while ready := select.select(sockets, [], [], 0)[0]:
                for connection in ready:
                    missing[connection] -= self.read(connection).count(MARK)
            if not any(missing.values()):
                return
        raise Failure(f"after {STEPS_MAX} steps, a client lacks {max(missing.values())} bytes of payload")


class FanOut(RawClients):
    """One publisher sends `window` messages that no topic stores to each of `connections` subscribers."""

    def __init__(self, cluster, load):
        super().__init__(cluster, load)
        self.subscribers = [self.join(index, subscribes=True) for index in range(load.connections)]
        self.publisher = self.join(load.connections, subscribes=False)

    def join(self, index, subscribes):
        greeting = b'CONNECT {"verbose":false}\r\n' + b"SUB prices.* 1\r\n" * subscribes + b"PING\r\n"
        return self.connect(self.cluster.testbed.port, greeting, b"PONG\r\n")

    def encode(self, payload):
        return b"PUB prices.eu %d\r\n%b\r\n" % (len(payload), payload)

    def run_round(self):
        self.publisher.sendall(self.encode(MARK * self.load.size) * self.load.window)
        self.await_payloads(self.subscribers)


class MQTTFanOut(FanOut):
    """The same with MQTT 3.1.1, clean sessions and QoS 0."""

    has_mqtt = True

    @staticmethod
    def packet(kind, body):
        """Encodes a packet with a body of less than 16 KiB."""
        high, low = divmod(len(body), 128)
        return bytes([kind, low | 128, high] if high else [kind, low]) + body

    def join(self, index, subscribes):
        greeting = self.packet(0x10, b"\0\4MQTT\4\2\0\0\0\5c%04d" % index)
        if not subscribes:
            return self.connect(self.cluster.nodes[0].mqtt, greeting, self.packet(0x20, b"\0\0"))
        greeting += self.packet(0x82, b"\0\1\0\10prices/+\0")
        return self.connect(self.cluster.nodes[0].mqtt, greeting, self.packet(0x90, b"\0\1\0"))

    def encode(self, payload):
        return self.packet(0x30, b"\0\11prices/eu" + payload)


class History(RawClients):
    """Each client of the text protocol reads the newest `window` messages of a topic."""

    def __init__(self, cluster, load):
        super().__init__(cluster, load)
        prefix, (self.topic,) = cluster.testbed.add_streams(1)
        cluster.testbed.insist([(f"{prefix}.000", MARK.decode() * load.size)] * load.window)
        self.readers = [self.connect(cluster.testbed.port, b"TOPICS\r\n", b"]\r\n") for _ in range(load.connections)]

    def run_round(self):
        for reader in self.readers:
            reader.sendall(f"HISTORY {self.topic} - {self.load.window}\r\n".encode())
        self.await_payloads(self.readers)


class HTTPClients(Clients):
    """Clients of the application port, which log in with each request."""

    app_settings = sqs.SETTINGS

    def __init__(self, cluster, load):
        super().__init__(cluster, load)
        address = ("127.0.0.1", cluster.nodes[0].app)
        self.sockets = [
            cluster.enter_context(socket.create_connection(address, TIMEOUT)) for _ in range(load.connections)
        ]
        self.create()

    @staticmethod
    def receive(connection):
        """Returns the headers and the body of a response, which must be a success."""
        response = http.client.HTTPResponse(connection)
        response.begin()
        text = "".join(f"{name}: {value}\r\n" for name, value in response.getheaders()).encode() + response.read()
        if response.status >= 300 or b'"SenderFault"' in text:
            raise Failure(f"a request has failed with {response.status}: {text.decode()}")
        return text

    def exchange(self, requests):
        """Sends one request on each connection, and returns the responses."""
        for connection, request in zip(self.sockets, requests, strict=True):
            connection.sendall(request)
        self.await_replies(self.sockets)
        return list(map(self.receive, self.sockets))


class HTTPPublishers(HTTPClients):
    def create(self):
        self.prefix, _ = self.cluster.testbed.add_streams(1)

    def run_round(self):
        path, body = f"/v1/publish/{self.prefix}.000", b"x" * self.load.size
        ids = itertools.islice(self.numbers, len(self.sockets))
        self.exchange(sqs.encoded(path, sqs.HEADERS | {"idempotency-key": f"{n:036}"}, body) for n in ids)


class HTTPKeys(HTTPClients):
    """Each client overwrites a key, and reads it."""

    def create(self):
        run(BINARY, "kv", "add", "keys", "--server", self.cluster.nodes[0].url, timeout=TIMEOUT)

    def run_round(self):
        paths = [f"/v1/buckets/keys/keys/k{index:03}" for index in range(len(self.sockets))]
        self.exchange(sqs.encoded(path, sqs.HEADERS, b"x" * self.load.size, "PUT") for path in paths)
        self.exchange(sqs.encoded(path, sqs.HEADERS, method="GET") for path in paths)


class SQSJobs(HTTPClients):
    """Each client sends, receives and deletes `window` jobs at a time, with the requests of `./dev bench sqs`."""

    def create(self):
        self.api = sqs.SQSAPI("jobs", self.load.window, self.cluster.clock.now)
        self.sockets[0].sendall(self.api.request("CreateQueue", {"QueueName": "jobs"}))
        self.receive(self.sockets[0])

    def run_round(self):
        self.exchange(request for _ in self.sockets for request in self.api.send())
        responses = self.exchange(request for _ in self.sockets for request in self.api.receive())
        receipts = [[receipt.decode() for receipt in re.findall(self.api.receipt, text)] for text in responses]
        if any(len(own) != self.load.window for own in receipts):
            raise Failure(f"each request should get {self.load.window} jobs: {list(map(len, receipts))}")
        self.exchange(request for own in receipts for request in self.api.delete(own))


class HTTPJobs(SQSJobs):
    """The same queue and steps, with the application port's own requests."""

    def create(self):
        super().create()
        self.api = sqs.OwnAPI("jobs", 1)


Load = namedtuple("Load", "clients rounds nodes connections window topics size", defaults=[1, 1, 1, 1, 256])
LOADS = {
    "lone": Load(Publishers, 200),
    "many": Load(Publishers, 10, connections=200, size=1_024),
    "topics": Load(Publishers, 10, connections=200, topics=100),
    "topics-replicated": Load(Publishers, 6, nodes=3, connections=200, topics=100),
    # A round has to fit into the socket buffer of a suspended node.
    "pipeline": Load(Publishers, 40, window=100),
    "jobs": Load(Jobs, 16, connections=50),
    "job-life": Load(JobLives, 16, connections=32),
    "http": Load(HTTPPublishers, 16, connections=64),
    "http-keys": Load(HTTPKeys, 12, connections=64),
    "http-jobs": Load(HTTPJobs, 16, connections=32),
    "sqs": Load(SQSJobs, 16, connections=32),
    "sqs-batch": Load(SQSJobs, 8, connections=8, window=10),
    "fan-out": Load(FanOut, 10, connections=100, window=100, size=128),
    "fan-out-large": Load(FanOut, 10, connections=20, window=2, size=16_384),
    "mqtt": Load(MQTTFanOut, 40, window=200, size=128),
    "mqtt-fan-out": Load(MQTTFanOut, 10, connections=50, window=100, size=128),
    "history": Load(History, 20, connections=4, window=100),
}


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev soak costs", description=__doc__)
    add = parser.add_argument
    add("--record", action="store_true", help="save the counts as the baseline, in Benchmarks/instructions.json")
    add("--loads", nargs="+", choices=LOADS, default=LOADS, metavar="NAME", help="run only some of: %(choices)s")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data and Callgrind's profiles here")
    return parser.parse_args()


def measure(name, directory):
    """Returns the instructions of all nodes for each message or job."""
    load = LOADS[name]
    with Lockstep() as cluster:
        cluster.start(load.nodes, directory, load.clients.app_settings, load.clients.has_mqtt)
        with cluster.running():
            clients = load.clients(cluster, load)
        clients.run(3)
        total = cluster.count(lambda: clients.run(load.rounds), directory / f"callgrind.{name}")
    count = round(total / (load.rounds * load.connections * load.window))
    print(f"{name}: {count:,}", file=sys.stderr)
    return count


def problems(counts, baseline):
    """Yields a sentence for each count that fails the check."""
    for name, count in counts.items():
        if count <= 0:
            yield f"Callgrind counted nothing for '{name}'."
        elif name not in baseline:
            yield f"The load '{name}' has no baseline."
        elif count * 100 > baseline[name] * (100 + RISE_PERCENT_MAX):
            yield f"The load '{name}' needs {count / baseline[name] - 1:.1%} more instructions than its baseline."


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    baseline = json.loads(BASELINE.read_text())
    counts = {name: measure(name, options.directory.resolve()) for name in options.loads}
    rows = []
    for name, count in counts.items():
        old = baseline.get(name)
        rows.append([name, f"{count:,}", *([f"{old:,}", f"{count / old - 1:+.1%}"] if old else ["", ""])])
    print(table(["Load", "Instructions for each message", "Baseline", "Change"], rows))
    if options.record:
        BASELINE.write_text(json.dumps(baseline | counts, indent=1) + "\n")
    elif found := list(problems(counts, baseline)):
        advice = f"The profiles are in {options.directory}. To accept the counts, run ./dev soak costs --record."
        sys.exit("\n".join([*found, advice]))


if __name__ == "__main__":
    run_main(main)
