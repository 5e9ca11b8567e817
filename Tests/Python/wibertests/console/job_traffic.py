"""A mail queue with tenants and workers, for the pictures of the console."""

import json
import math
import random
import threading
import time

from wibertests.console.support import wiber
from wibertests.rig.connection import Connection

TENANTS = ["acme", "globex", "initech", "hooli"]
ERRORS = [
    "smtplib.SMTPServerDisconnected: Connection unexpectedly closed",
    "smtplib.SMTPDataError: (451, b'4.7.1 Greylisted, try again later')",
]
REFUSAL = "smtplib.SMTPRecipientsRefused: {'%s': (550, b'5.1.1 No such user')}"
TRACE = """Traceback (most recent call last):
  File "/app/mailer.py", line 41, in handle
    send(render(job["template"], job["order"]), to=job["to"])
  File "/app/smtp.py", line 18, in send
    server.send_message(message)
"""


class JobTraffic:
    """Adds jobs at a varying rate, and lets three workers finish most of them, until the block ends."""

    def __init__(self, cluster):
        wiber(cluster, "queue", "add", "mail", "--key", "subject:2", "--attempts", "3", "--retry", "2s..8s")
        self._port, self._stopped = cluster.first.port, threading.Event()
        workers = [threading.Thread(target=self._work, args=[f"mailer-{number}"]) for number in (1, 2, 3)]
        self._threads = [threading.Thread(target=self._add), *workers]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def _add(self):
        order = 48210
        with Connection(self._port, name="shop").ready() as client:
            while not self._stopped.wait(1 / (16 + 9 * math.sin(time.monotonic() / 7))):
                order += 1
                tenant, kind = random.choice(TENANTS), random.choice(["receipt", "invoice", "shipped"])
                name = "nobody" if order % 90 == 0 else random.choice(["ada", "grace", "linus"])
                mail = {"to": f"{name}@{tenant}.example", "template": kind, "order": {"id": order, "total": "59.90"}}
                headers = {"Nats-Msg-Id": f"{kind}-{order}", "Content-Type": "application/json"}
                if order % 50 == 1:
                    headers["Wiber-Delay"] = "24h"
                client.publish(f"mail.{tenant}.{kind}", mail, headers=headers)

    def _work(self, name):
        with Connection(self._port, name=name).ready() as client:
            while not self._stopped.is_set():
                client.send_request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", {"batch": 1, "expires": 10**9})
                job = client.next()
                if not job.reply:
                    continue
                self._stopped.wait(random.uniform(0.05, 0.22))
                address = json.loads(job.payload)["to"]
                if address.startswith("nobody") or random.random() < 0.04:
                    error = REFUSAL % address if address.startswith("nobody") else random.choice(ERRORS)
                    client.publish(job.reply, "-NAK " + json.dumps({"reason": TRACE + error}))
                else:
                    client.publish(job.reply, "+ACK " + json.dumps({"result": {"status": 250, "to": address}}))
