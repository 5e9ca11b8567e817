"""The large bucket and the waiting retries that roll.py takes through an upgrade."""

import base64
import json
import random
import time

from wibertests.rig.checks import eventually, expect
from wibertests.upgrades.fixtures import SECOND


class Bucket:
    """Many keys, of which a client keeps reading one and replacing it on condition."""

    def __init__(self, client, size):
        self.client, self.size = client, size
        config = {"name": "KV_large", "subjects": ["$KV.large.>"], "max_msgs_per_subject": 1, "num_replicas": 3}
        client.api("STREAM.CREATE.KV_large", config | {"allow_rollup_hdrs": True, "discard": "new"})
        keys = [f"$KV.large.customer.{number}" for number in range(size)]
        answers = client.ask_all([(key, "0") for key in keys])
        # The revision and the value of each key.
        self.entries = {key: (answer["seq"], 0) for key, answer in zip(keys, answers)}

    def compare(self, key, answer):
        assert "message" in answer, (key, answer)
        expect((answer["message"]["seq"], int(base64.b64decode(answer["message"]["data"]))), self.entries[key])

    def update(self, number):
        key = f"$KV.large.customer.{random.randrange(self.size)}"
        self.compare(key, self.client.api("STREAM.MSG.GET.KV_large", {"last_by_subj": key}))
        headers = {"Nats-Msg-Id": number, "Nats-Expected-Last-Subject-Sequence": self.entries[key][0]}
        self.entries[key] = self.client.publish(key, str(number), headers)["seq"], number
        return True

    def verify(self, client):
        eventually(lambda: client.api("STREAM.INFO.KV_large")["state"]["messages"] == self.size)
        requests = [("$JS.API.STREAM.MSG.GET.KV_large", {"last_by_subj": key}) for key in self.entries]
        for key, answer in zip(self.entries, client.ask_all(requests)):
            self.compare(key, answer)


class Retries:
    """A worker that fails each job once. Every fourth job then waits for a day, and the others for seconds."""

    ACK_WAIT, SHORT, LONG = 5, 8, 86_400

    def __init__(self, client):
        self.client, self.due, self.done = client, {}, set()
        config = {"durable_name": "worker", "ack_policy": "explicit", "ack_wait": self.ACK_WAIT * SECOND}
        config |= {"max_ack_pending": 100_000, "metadata": {"wiber.dlq": "failed"}}
        client.api("CONSUMER.CREATE.retries.worker", {"stream_name": "retries", "config": config})

    def work(self, _=None):
        start = time.time()
        if not (delivery := self.client.pull("retries", "worker")):
            return False
        number = int(delivery.payload)
        if number in self.due:
            assert time.time() >= self.due[number] - 0.05, f"the retry of job {number} was early"
            # Without a confirmed nak, a failover may forget the delivery (docs/concepts/guarantees.md).
            attempt = int(delivery.reply.split(".")[-5])
            assert attempt > 1 or not self.due[number], f"the first attempt of job {number} is forgotten"
            self.done.add(number)
            return self.client.request(delivery.reply, "+ACK")
        delay = self.SHORT if number % 4 else self.LONG
        reply = self.client.request(delivery.reply, "-NAK " + json.dumps({"delay": delay * SECOND}))
        is_certain = reply and not reply.headers and time.time() < start + self.ACK_WAIT
        self.due[number] = start + delay if is_certain else 0
        return True

    def has_finished_short_waits(self, count):
        return len(self.due) == count and all(number in self.done for number in self.due if number % 4)

    def verify(self, client):
        """Ends the long waits, and finishes those jobs."""
        self.client, waiting = client, set(self.due) - self.done
        eventually(lambda: not self.work())
        for number in waiting:
            self.due[number] = min(self.due[number], time.time())
        client.ask_all([(f"$JS.API.CONSUMER.MSG.RETRY.retries.worker.{number}", "") for number in waiting])
        while waiting - self.done:
            eventually(self.work)
        print(f"{len(waiting):,} retries have waited until the end.")
