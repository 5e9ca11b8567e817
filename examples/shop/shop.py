"""A shop that runs each order as a workflow. It needs only Python 3.11. See docs/how-to/build-a-workflow.md.

Start a cluster with `wiber cluster up`, and then run:

    wiber queue add shop --key subject:2 --dedup-window 168h --retry 200ms..10s --ack-wait 5s
    python3 examples/shop/shop.py relay &
    python3 examples/shop/shop.py work &
    python3 examples/shop/shop.py order 17 ada@example.com

You can kill the relay, a worker or any one node at any time. SHOP_NODES lists other application ports than those of
the quick start.
"""

import argparse
import http.client
import json
import os
import sqlite3
import sys
import time
import uuid
from email.message import Message
from typing import Any

NODES = os.environ.get("SHOP_NODES", "127.0.0.1:8101,127.0.0.1:8102,127.0.0.1:8103").split(",")
TENANT = "acme"
RECIPIENTS = ["customer", "warehouse", "carrier", "accounting", "sales"]
# The last three tables stand for a payment provider, a warehouse and a mail service, which ignore a repeated request.
SCHEMA = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, address TEXT NOT NULL, state TEXT NOT NULL, mails TEXT);
CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, request TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS payments (order_id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS reservations (order_id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS mails (id TEXT PRIMARY KEY, address TEXT NOT NULL);
"""


class Refused(Exception):
    """Wiber has refused a request, and repeating it would not help."""


class InvalidAddress(Exception):
    """An e-mail cannot be sent until a person corrects its address."""


def call(method: str, path: str, body: str | None = None) -> tuple[Message, bytes]:
    """Sends a request that is safe to repeat. It tries the nodes in turn until one succeeds or refuses."""
    while True:
        connection = http.client.HTTPConnection(NODES[0], timeout=30)
        try:
            connection.request(method, path, body and body.encode(), {"Content-Type": "application/json"})
            response = connection.getresponse()
            content = response.read()
            if response.status < 300:
                return response.headers, content
            problem = f"{response.status} {content.decode()}"
            if response.status < 500 and response.status != 429:
                raise Refused(problem)
        except (OSError, http.client.HTTPException) as error:
            problem = str(error)
        finally:
            connection.close()
        print(f"{NODES[0]}: {problem}. Trying the next node.", file=sys.stderr)
        NODES.append(NODES.pop(0))
        time.sleep(0.2)


def workflow(order: int) -> dict[str, Any]:
    """Returns the request that adds all jobs of an order. Their IDs make it safe to repeat."""

    def job(step: int, kind: str, name: str, **payload: str) -> dict[str, Any]:
        return {"step": step, "kind": kind, "id": f"order-{order}-{name}", "payload": {"order": order, **payload}}

    jobs = [
        job(1, "charge", "charge"),
        job(2, "reserve", "reserve"),
        *(job(3, "mail", f"mail-{to}", to=to) | {"max_attempts": 5} for to in RECIPIENTS),
        job(4, "close", "close"),
        job(5, "notice", "notice") | {"always": True},
    ]
    return {"key": TENANT, "workflow": f"order-{order}", "jobs": jobs}


def place_order(db: sqlite3.Connection, order: int, address: str) -> None:
    """Stores the order and its request in one transaction, so that a crash leaves both or neither."""
    with db:
        db.execute("INSERT INTO orders VALUES (?, ?, 'open', NULL)", [order, address])
        db.execute("INSERT INTO outbox (request) VALUES (?)", [json.dumps(workflow(order))])


def relay(db: sqlite3.Connection) -> None:
    """Sends each row of the outbox. After a crash before the deletion, Wiber finds that the jobs are duplicates."""
    while True:
        for row, request in db.execute("SELECT id, request FROM outbox ORDER BY id LIMIT 100").fetchall():
            reply = json.loads(call("POST", "/v1/queues/shop/jobs", request)[1])
            with db:
                db.execute("DELETE FROM outbox WHERE id = ?", [row])
            print(f"{json.loads(request)['workflow']}: {reply['added']} jobs added", flush=True)
        time.sleep(0.1)


def results(name: str, step: int) -> list[Any]:
    """Returns the results of a step's jobs. A job that an operator has skipped has none."""
    path = f"/v1/queues/shop/workflows/{name}/results?key={TENANT}&step={step}"
    pages = [json.loads(call("GET", path)[1])]
    while pages[-1].get("next"):
        pages.append(json.loads(call("GET", f"{path}&from={pages[-1]['next']}")[1]))
    return [job["result"] for page in pages for job in page["jobs"] if "result" in job]


def run(db: sqlite3.Connection, job: Message, payload: dict[str, Any]) -> dict[str, str]:
    """Does the work of one job, and returns its result. A job can run twice, so each branch is safe to repeat."""
    order = payload["order"]
    match job["Wiber-Subject"].split(".")[-1]:
        case "charge":
            db.execute("INSERT OR IGNORE INTO payments VALUES (?)", [order])
        case "reserve":
            db.execute("INSERT OR IGNORE INTO reservations VALUES (?)", [order])
        case "mail":
            [customer] = db.execute("SELECT address FROM orders WHERE id = ?", [order]).fetchone()
            address = customer if payload["to"] == "customer" else f"{payload['to']}@example.com"
            if "@" not in address:
                raise InvalidAddress(f"invalid address: {address}")
            db.execute("INSERT OR IGNORE INTO mails VALUES (?, ?)", [job["Wiber-Job-Id"], address])
            return {"sent_to": address}
        case "close":
            sent = sorted(result["sent_to"] for result in results(job["Wiber-Workflow"], step=3))
            db.execute("UPDATE orders SET state = 'closed', mails = ? WHERE id = ?", [json.dumps(sent), order])
        case "notice":
            if job["Wiber-Lower-Steps"] != "done":
                db.execute("INSERT OR IGNORE INTO mails VALUES (?, 'support@example.com')", [job["Wiber-Job-Id"]])
                print(f"Told support that order {order} is {job['Wiber-Lower-Steps']}.", flush=True)
        case kind:
            raise NotImplementedError(f"unknown kind of job: {kind}")
    return {}


def work(db: sqlite3.Connection) -> None:
    """Runs one job at a time. The ID of a pull lets another node repeat it without losing the job."""
    while True:
        job, payload = call("POST", f"/v1/topics/shop/consumers/workers/next?wait=20s&id={uuid.uuid4()}")
        if "Wiber-Receipt" not in job:
            continue
        print(f"Running {job['Wiber-Job-Id']}", flush=True)
        try:
            with db:
                action, body = "ack", json.dumps(run(db, job, json.loads(payload)))
        except InvalidAddress as error:
            action, body = "terminate", str(error)  # Another attempt cannot help, so the job is dead at once.
        except Exception as error:
            action, body = "retry", repr(error)
        try:
            call("POST", f"/v1/receipts/{job['Wiber-Receipt']}/{action}", body)
        except Refused as error:
            # The job was canceled, or its lease has ended and another worker has it.
            print(f"{job['Wiber-Job-Id']}: {error}", file=sys.stderr)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("relay", help="send the outbox to Wiber")
    commands.add_parser("work", help="run jobs")
    for name, purpose in ("order", "place an order"), ("correct", "change the address of an order"):
        command = commands.add_parser(name, help=purpose)
        command.add_argument("order", type=int)
        command.add_argument("address")
    options = parser.parse_args()
    db = sqlite3.connect("shop.db", timeout=60)
    db.executescript(SCHEMA)
    match options.command:
        case "relay":
            relay(db)
        case "work":
            work(db)
        case "order":
            try:
                place_order(db, options.order, options.address)
            except sqlite3.IntegrityError:
                sys.exit(f"Order {options.order} exists already. Choose another number.")
        case "correct":
            with db:
                change = db.execute("UPDATE orders SET address = ? WHERE id = ?", [options.address, options.order])
            if not change.rowcount:
                sys.exit(f"There is no order {options.order}.")


if __name__ == "__main__":
    main()
