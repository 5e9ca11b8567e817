"""Checks job queues as an application uses them.

Usage: python -m wibertests.apps.jobs CHECK
"""

import json
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import nats

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT
from wibertests.rig.tasks import run_async
from wibertests.rig.web import HTTPClient

JOBS = "/v1/queues/mail/jobs"
WORKERS = "POST /v1/topics/mail/consumers/workers"
USERS = """
topics: [{ name: plain }]
authorization:
  users:
    - { user: ops, token: ops, role: admin }
    - { user: acme, token: acme, permissions: RULES }
    - { user: initech, token: initech, permissions: RULES }
""".replace(
    "RULES", '{ publish: ["mail.{{name()}}.>", "$JS.API.JOB.*.mail.{{name()}}"], subscribe: "_INBOX_{{name()}}.>" }'
)


def check_routes():
    cluster = start_cluster(USERS, admin="ops")
    cluster.api("POST", "/api/queues", {"name": "mail", "key": "subject:2", "retry": "1h", "ack_wait": "1h"})
    ops, acme, initech = (HTTPClient(cluster.first.app, user) for user in ("ops", "acme", "initech"))
    publish, job = "POST /v1/publish/mail.acme.send", f"{JOBS}/a%2F1"

    def status():
        return acme.ok(f"GET {job}?key=acme").json

    for is_duplicate in (False, True):
        stored = acme.ok(publish, "x", Idempotency_Key="a/1").json
        expect((stored["job_id"], stored["duplicate"]), ("a/1", is_duplicate))
    first = ops.ok(f"{WORKERS}/next?wait=40s").headers
    expect(first["Wiber-Job-Id"], "a/1")
    acme.refused(f"POST {job}/retry?key=acme", 409, "bad_state")
    ops.ok(f"POST /v1/receipts/{first['Wiber-Receipt']}/retry?reason=mailbox+full", status=204)
    expect([status()[name] for name in ("state", "attempts", "last_error")], ["retrying", 1, "mailbox full"])

    payload = acme.ok(f"GET {job}/payload?key=acme")
    expect((payload.body, payload.headers["Wiber-Subject"]), (b"x", "mail.acme.send"))
    initech.refused(f"GET {job}/payload?key=initech", 404, "no_job")
    initech.refused(f"GET {job}/payload?key=acme", 403, "forbidden")

    for line in (f"GET {job}", f"POST {job}/cancel", f"POST {job}/retry", f"POST {job}/erase"):
        expect(initech.ok(f"{line}?key=initech").json["state"], "unknown")
        initech.refused(f"{line}?key=acme", 403, "forbidden")
        initech.refused(line, 403, "forbidden")
        initech.refused(line.replace("mail", "none"), 403, "forbidden")
        for query in ("", "?key=", "?key=*", "?key=%3E", "?key=acme%0D%0A"):
            ops.refused(line + query, 400, "bad_request")
        for queue in ("mail.acme", "*", "plain"):
            ops.refused(line.replace("mail", queue), 400, "bad_request")
        ops.refused(line.replace("mail", "none"), 404, "no_topic")
    acme.refused(f"GET {JOBS}/%FF?key=acme", 400, "bad_request")

    acme.ok(f"POST {job}/retry?key=acme")
    until(lambda: cluster.api("GET", "/api/queues/mail").get("due_retries") == 1, "the route to count the retry")
    [second] = ops.ok(f"{WORKERS}/pull?wait=40s").json["messages"]
    expect((second["job_id"], second["deliveries"]), ("a/1", 2))
    expect(acme.ok(f"POST {job}/cancel?key=acme").json["state"], "canceling")
    ops.refused(f"POST /v1/receipts/{second['receipt']}/extend", 410, "job_canceled")
    ops.refused(f"POST /v1/receipts/{second['receipt']}/terminate", 410, "job_canceled")
    until(lambda: status()["state"] == "canceled", "the job's end")

    assert not initech.ok("POST /v1/publish/mail.initech.send", "x", Idempotency_Key="a/1").json["duplicate"]
    for fields in ({}, {"Wiber_Delay": "1h"}):
        generated = acme.ok(publish, "x", **fields).json["job_id"]
        expect(acme.ok(f"GET {JOBS}/{generated}?key=acme").json["subject"], "mail.acme.send")
    manage_the_queue(ops, acme, generated)
    cluster.api("POST", "/api/queues", {"name": "images", "attempts": "3", "retry": "1h", "ack_wait": "1h"})
    ops.ok("POST /v1/publish/images.resize", "x", Idempotency_Key="logo")
    run_async(work_with_nats_py(cluster.first.port, lambda: ops.ok("GET /v1/queues/images/jobs/logo").json))
    wait_for_a_result(cluster, ops)


def wait_for_a_result(cluster, ops):
    """A wait outlasts the deadlines of ordinary requests on both HTTP ports."""
    ops.ok("POST /v1/publish/images.resize", "x", Idempotency_Key="icon")
    path = "/queues/images/jobs/icon?wait=40s"
    with ThreadPoolExecutor() as pool:
        waits = [
            pool.submit(cluster.api, "GET", f"/api{path}"),
            pool.submit(lambda: HTTPClient(cluster.first.app, "ops").ok(f"GET /v1{path}").json),
        ]
        expect(ops.ok("GET /v1/queues/images/jobs/icon?wait=9s").json["state"], "waiting")
        run_async(return_a_result(cluster.first.port))
        expect([wait.result()["result"] for wait in waits], [{"width": 64}] * 2)
    ops.refused("GET /v1/queues/images/jobs/icon?wait=3m", 400, "bad_request")


async def return_a_result(port):
    client = await nats.connect(f"nats://127.0.0.1:{port}", token="ops")
    queue = await client.jetstream().pull_subscribe_bind("workers", stream="images")
    [job] = await queue.fetch(1, timeout=40)
    await client.request(job.reply, b'+ACK {"result":{"width":64}}', timeout=40)
    await client.close()


async def work_with_nats_py(port, status):
    """An unchanged client can give every answer, and its own methods work as before."""
    client = await nats.connect(f"nats://127.0.0.1:{port}", token="ops")
    queue = await client.jetstream().pull_subscribe_bind("workers", stream="images")

    async def answer(job, text):
        return json.loads((await client.request(job.reply, text.encode(), timeout=40)).data)

    [first] = await queue.fetch(1, timeout=40)
    expect(await answer(first, '-NAK {"release":true}'), {"outcome": "applied"})
    [second] = await queue.fetch(1, timeout=40)
    expect((second.metadata.num_delivered, second.headers["Wiber-Attempt"]), (2, "1"))
    expect(await answer(first, "+TERM"), {"outcome": "stale"})
    expect((await answer(second, "+ACK done"))["error"]["code"], 400)
    await second.in_progress()
    await second.nak(delay=0.01)
    [third] = await queue.fetch(1, timeout=40)
    await third.ack_sync(timeout=40)
    expect((status()["state"], status()["attempts"]), ("done", 2))
    await client.close()


def manage_the_queue(ops, acme, delayed):
    """The tenant acme has one waiting and one delayed job, and initech has one waiting job."""
    queue, job = "POST /v1/queues/mail", f"POST {JOBS}/{delayed}"
    moved = acme.ok(f"{job}/reschedule?key=acme&delay=2090-01-01T00:00:00Z").json
    expect((moved["state"], moved["next"][:19]), ("delayed", "2090-01-01T00:00:00"))
    for query in ("", "&delay=soon"):
        acme.refused(f"{job}/reschedule?key=acme{query}", 400, "bad_request")
    later = f"{job}/reschedule?key=acme&delay=2090-01-01T01:00:00"
    assert b"%2B" in acme.ok(f"{later}+01:00", status=400).body
    expect(acme.ok(f"{later}%2B01:00").json["next"], moved["next"])

    for line in (f"{queue}/pause", f"{queue}/resume", "GET /v1/queues/mail/keys", f"{queue}/cancel?state=waiting"):
        acme.refused(line, 403, "forbidden")
    ops.ok(f"{queue}/pause?duration=1h", status=204)
    ops.ok(f"{WORKERS}/next?wait=0", status=204)
    until(lambda: ops.ok("GET /v1/queues/mail/keys").json["keys"] == 2, "the backlogs of both keys")
    ops.ok(f"{queue}/resume", status=204)

    for query in ("", "?state=lost", "?state=waiting"):
        ops.refused(f"{queue}/retry{query}", 400, "bad_request")
    expect(acme.ok(f"{queue}/retry?key=acme&state=delayed").json, {"changed": 1, "canceling": 0})
    expect(acme.ok(f"{job}/erase?key=acme").json["state"], "canceled")
    expect(acme.ok(f"{queue}/cancel?key=acme").json["changed"], 1)
    expect(ops.ok(f"{WORKERS}/next?wait=40s").headers["Wiber-Subject"], "mail.initech.send")


def check_example():
    cluster, program = start_cluster(nodes=3), ROOT / "examples/jobs/mailer.py"
    os.environ["WIBER_SERVER"] = ",".join(cluster.urls)
    cluster.run(*re.search(r"wiber (queue add .*)", program.read_text())[1].split())
    worker = spawn(sys.executable, program, "work", stdout=subprocess.PIPE, text=True)
    subprocess.run([sys.executable, program, "submit"], check=True, timeout=90)
    # The paused and the delayed jobs are certain to be in the queue at this point.
    cluster.leader("mail").kill()
    report = subprocess.check_output([sys.executable, program, "manage"], text=True, timeout=90)
    *outcomes, schedule = report.splitlines()
    done = ["acme welcome", "acme invoice", "initech welcome", "initech reminder"]
    others = {"acme typo: dead", "acme reminder: canceled", "hooli spam: canceled"}
    expect({line.split(" (")[0] for line in outcomes}, {f"{job}: done" for job in done} | others)
    assert re.match(r"nightly runs next at .*T0[12]:00:00", schedule), schedule
    worker.kill()
    # A job may run twice, and the test may run at the schedule's time.
    sent = {line for line in worker.communicate()[0].splitlines() if "@nightly" not in line}
    expect(sent, {f"sent {job}" for job in done})


if __name__ == "__main__":
    run_check(globals())
