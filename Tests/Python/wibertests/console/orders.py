"""The workflows of a shop's orders, for the tests and the pictures of the console."""

import json

from wibertests.rig.connection import Connection

SETTINGS = ["--key", "subject:2", "--attempts", "1", "--ack-wait", "1h"]
# The step, the last token of the subject and the end of the ID of each job.
JOBS = [
    (1, "charge", "charge"),
    (2, "reserve", "reserve"),
    *((3, "mail", f"mail-{number}") for number in range(1, 6)),
    (4, "close", "close"),
    (5, "notify", "notify"),
]


def add_order(client: Connection, name: str) -> None:
    """Adds a workflow to the queue `shop`, under the key `acme`. Its last step runs always."""
    for step, kind, suffix in JOBS:
        headers = {"Nats-Msg-Id": f"{name}-{suffix}", "Wiber-Workflow": name, "Wiber-Step": str(step)}
        if kind == "notify":
            headers["Wiber-Always"] = "true"
        client.send_request(f"shop.acme.{kind}", suffix, headers)
        reply = json.loads(client.next().payload)
        assert "error" not in reply, reply


def work(client: Connection, count: int, results: dict[str, object], errors: dict[str, str]) -> None:
    """Runs `count` jobs. The keys of `results` and `errors` are the ends of the jobs' IDs."""
    for _ in range(count):
        client.send_request("$JS.API.CONSUMER.MSG.NEXT.shop.workers", "1")
        job = client.next()
        suffix = job.payload.decode()
        if suffix in errors:
            client.request(job.reply, "-NAK " + json.dumps({"reason": errors[suffix]}))
        elif suffix in results:
            client.request(job.reply, "+ACK " + json.dumps({"result": results[suffix]}))
        else:
            client.request(job.reply, "+ACK")
