"""Measure jobs through the SQS API with signatures, beside the application port's own requests with a token.

Each run sends all its jobs, then receives them, and then deletes them. The requests of each step are prepared and
signed before it starts, so the load generator has the same work for both APIs. The table is printed in Markdown.
"""

import argparse
import itertools
import re
import statistics
import time
import uuid
from pathlib import Path

from comparison.report import number, table
from comparison.servers import Failure, Testbed, build, new_folder, run, run_main
from wibertests.rig.nodes import Cluster
from wibertests.rig.paths import ROOT
from wibertests.rig.web import HTTPClient
from wibertests.sqs.signing import AccessKey, json_request, post, sign, signed

# All jobs of a run are in flight at once, and a queue allows 120,000.
CONNECTIONS, JOBS, JOBS_MAX, BODY = 64, 30_000, 120_000, "x" * 256
TOKEN, KEY = "benchmark", AccessKey("AKIAOFTHEBENCHMARK00", "0123456789" * 4)
SETTINGS = f"""
authorization:
  no_auth_user: guest
  users:
    - {{ user: guest, password: guest }}
    - {{ user: http, token: {TOKEN}, role: admin }}
    - {{ user: sqs, access_key: {{ id: {KEY.id}, secret: {KEY.secret} }} }}
"""
HEADERS = {"host": "127.0.0.1", "authorization": f"Bearer {TOKEN}"}
STEPS = ("send", "receive", "delete", "all three")


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev bench sqs", description=__doc__)
    add = parser.add_argument
    add("--nodes", type=int, choices=(1, 3), help="run only a cluster of this size")
    add("--rounds", type=int, default=3, help="repeat each run this often, and report medians (default: 3)")
    add("--scale", type=float, default=1, help=f"multiply the {JOBS:,} jobs of each run by this factor")
    add("--directory", type=Path, default=ROOT / ".build/bench", help="keep data here")
    options = parser.parse_args()
    if options.rounds < 1 or not 0 < options.scale <= JOBS_MAX / JOBS:
        parser.error(f"--rounds and --scale must be positive, and --scale at most {JOBS_MAX // JOBS}")
    return options


def encoded(path, headers, body=b"", method="POST"):
    fields = "".join(f"{name}: {value}\r\n" for name, value in (headers | {"content-length": len(body)}).items())
    return f"{method} {path} HTTP/1.1\r\n{fields}\r\n".encode() + body


class OwnAPI:
    """The port's own requests, with IDs that make them as safe to repeat. Only a pull has batches."""

    receipt = rb'(?i)(?:wiber-receipt: |"receipt":")([^"\r]+)'

    def __init__(self, queue, batch):
        self.queue, self.batch = queue, batch

    def send(self):
        for _ in range(self.batch):
            yield encoded(f"/v1/publish/{self.queue}.~", HEADERS | {"idempotency-key": uuid.uuid4()}, BODY.encode())

    def receive(self):
        route = "next?" if self.batch == 1 else f"pull?max={self.batch}&"
        yield encoded(f"/v1/topics/{self.queue}/consumers/workers/{route}wait=0&id={uuid.uuid4()}", HEADERS)

    def delete(self, receipts):
        for receipt in receipts:
            yield encoded(f"/v1/receipts/{receipt}/ack", HEADERS)


class SQSAPI:
    """The JSON encoding, with an invocation ID as the SDKs send it."""

    receipt = rb'"ReceiptHandle": ?"([^"]+)'

    def __init__(self, queue, batch, now=time.time):
        self.url, self.batch, self.now = f"http://127.0.0.1/123456789012/{queue}", batch, now

    def request(self, operation, fields):
        headers, body = json_request(operation, {"QueueUrl": self.url} | fields)
        headers |= {"host": "127.0.0.1", "amz-sdk-invocation-id": uuid.uuid4()}
        return encoded("/", sign(KEY, headers, body, when=self.now()), body)

    def one_or_batch(self, operation, entries):
        if self.batch == 1:
            return self.request(operation, entries[0])
        numbered = [{"Id": str(position)} | entry for position, entry in enumerate(entries)]
        return self.request(f"{operation}Batch", {"Entries": numbered})

    def send(self):
        yield self.one_or_batch("SendMessage", [{"MessageBody": BODY}] * self.batch)

    def receive(self):
        yield self.request("ReceiveMessage", {"MaxNumberOfMessages": self.batch})

    def delete(self, receipts):
        yield self.one_or_batch("DeleteMessage", [{"ReceiptHandle": receipt} for receipt in receipts])


def call(node, operation, **fields):
    client = HTTPClient(node.app)
    reply = post(client, signed(client, KEY, json_request(operation, fields)))
    if reply.status != 200:
        raise Failure(f"{operation} has failed: {reply.body.decode()}")
    return reply.json


def replay(cluster, node, directory, groups):
    """Sends groups of requests to a node, and returns the seconds that they took, and all responses."""
    requests, responses = cluster.folder / "requests", cluster.folder / "responses"
    requests.write_bytes(b"".join(request + b"\0" for request in itertools.chain.from_iterable(groups)))
    seconds = run(build("http_replay", directory), node.app, CONNECTIONS, requests, responses, timeout=600)
    return float(seconds), responses.read_bytes()


def run_jobs(cluster, directory, kind, batch, jobs):
    """Returns the jobs per second of each step, on the leader of a new queue."""
    queue, rounds = uuid.uuid4().hex, max(1, round(jobs / batch))
    call(cluster.first, "CreateQueue", QueueName=queue, Attributes={"VisibilityTimeout": "3600"})
    api, leader, jobs = kind(queue, batch), cluster.leader(queue), rounds * batch

    def expect_jobs(**wanted):
        counts = cluster.api("GET", f"/api/queues/{queue}")["jobs"]
        if {state: count for state, count in counts.items() if count} != wanted:
            raise Failure(f"the queue should have the jobs {wanted}, but has {counts}")

    sending, _ = replay(cluster, leader, directory, (api.send() for _ in range(rounds)))
    expect_jobs(waiting=jobs)
    receiving, receipts = 0, []
    # A response may have fewer jobs than the request allows.
    while missing := jobs - len(receipts):
        seconds, responses = replay(cluster, leader, directory, (api.receive() for _ in range(0, missing, batch)))
        if not (found := re.findall(api.receipt, responses)):
            raise Failure(f"{missing} jobs have not arrived")
        receiving += seconds
        receipts += [receipt.decode() for receipt in found]
    deletes = (api.delete(receipts[start : start + batch]) for start in range(0, jobs, batch))
    deleting, _ = replay(cluster, leader, directory, deletes)
    expect_jobs()
    call(leader, "DeleteQueue", QueueUrl=queue)
    return [jobs / seconds for seconds in (sending, receiving, deleting, sending + receiving + deleting)]


def measure(options, nodes):
    cluster = Cluster(SETTINGS, nodes, keys=["app_port"], admin=TOKEN, **new_folder("wiber", options.directory))
    jobs = JOBS * options.scale
    with Testbed(cluster.nodes):
        # Warm up, so that no row pays for the first log files or for growing the heap.
        for kind in SQSAPI, OwnAPI:
            run_jobs(cluster, options.directory, kind, 1, jobs / 10)
        for title, batch in ("Single jobs", 1), ("Batches of 10", 10):
            samples = {SQSAPI: [], OwnAPI: []}
            for index in range(options.rounds):
                for kind in reversed(samples) if index % 2 else samples:
                    samples[kind].append(run_jobs(cluster, options.directory, kind, batch, jobs))
            medians = (map(statistics.median, zip(*runs)) for runs in samples.values())
            for step, sqs, own in zip(STEPS, *medians):
                yield [f"{title}: {step}", str(nodes), number(sqs, "/s"), number(own, "/s"), f"{sqs / own:.2f}"]


def main():
    options = parse_options()
    options.directory.mkdir(parents=True, exist_ok=True)
    rows = [row for nodes in ([options.nodes] if options.nodes else (1, 3)) for row in measure(options, nodes)]
    print(table(["Jobs", "Nodes", "SQS", "Own requests", "SQS / own"], rows))


if __name__ == "__main__":
    run_main(main)
