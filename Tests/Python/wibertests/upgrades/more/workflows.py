"""Workflows, a job that waits to replace a running one, and records of finished jobs. Version 0.4 has none."""

from wibertests.rig.checks import eventually, expect
from wibertests.upgrades.fixtures import SECOND
from wibertests.upgrades.jobs import answer, take
from wibertests.upgrades.more.queues import add_queue, schedules

STATES = ["stuck", "done", "canceled"]


def add_job(client, workflow, step, job, **headers):
    headers |= {"Nats-Msg-Id": f"{workflow}-{job}", "Wiber-Workflow": workflow, "Wiber-Step": step}
    return client.publish(f"orders.acme.{job}", job, headers)


def ask(client, verb, workflow, **fields):
    return client.api(f"JOB.{verb}.orders.acme", {"workflow": workflow, **fields})


def replace(client, payload):
    return client.publish("syncs.a", payload, {"Wiber-Replace-Id": "user"})


def finished(client):
    return client.api("JOB.LIST.reports", {"state": "done"})["jobs"]


def last_runs(client):
    return schedules(client, "reports")["leap"].get("last_runs", [])


def add_records(cluster, client):
    add_queue(cluster, "reports", "--history", 10)
    client.api("SCHEDULE.CREATE.reports.leap", {"cron": "0 0 29 2 *", "subject": "reports.leap"})
    client.api("SCHEDULE.PAUSE.reports.leap")
    client.api("SCHEDULE.RUN.reports.leap")
    answer(client, "reports", "+ACK")
    client.publish("reports.a", "", {"Nats-Msg-Id": "single"})
    answer(client, "reports", "+ACK")
    eventually(lambda: "single" in [job["id"] for job in finished(client)])


def add(cluster, client):
    """Leaves workflows that are named after their states, and returns the receipt of the running job."""
    add_queue(cluster, "orders", "--key", "subject:2")
    for workflow in STATES:
        for step, job in enumerate(["charge", "mail", "close"], 1):
            add_job(client, workflow, step, job)
        answer(client, "orders", '+ACK {"result":{"paid":7}}')
        answer(client, "orders", "+TERM no address")
        eventually(lambda: ask(client, "INFO", workflow)["state"] == "stuck")
        if workflow == "done":
            ask(client, "CANCEL", workflow, skip=True)
            answer(client, "orders", "+ACK")
    ask(client, "CANCEL", "canceled")
    add_job(client, "stuck", 4, "notice", **{"Wiber-Always": "true"})
    answer(client, "orders", "+ACK")

    add_records(cluster, client)
    add_queue(cluster, "syncs")
    replace(client, "running")
    receipt = take(client, "syncs")[1]
    replace(client, "successor")
    return receipt


def describe(client):
    return {
        "statuses": {name: ask(client, "INFO", name) for name in STATES},
        "results": {name: ask(client, "INFO", name, results=True) for name in STATES},
        "successor": client.api("QUEUE.INFO.syncs")["jobs"],
        "finished": finished(client),
        "runs": last_runs(client),
    }


def use(client, receipt):
    for workflow in STATES:
        expect(ask(client, "INFO", workflow)["state"], workflow)
        expect(ask(client, "INFO", workflow, results=True, step=1)["jobs"][0]["result"], {"paid": 7})
    expect(add_job(client, "stuck", 1, "charge").get("duplicate"), True)
    ask(client, "RETRY", "stuck")
    for job in b"mail", b"close":
        delivery = take(client, "orders")
        expect(delivery[3], job)
        client.acknowledge(delivery[1])
    expect(ask(client, "INFO", "stuck", wait=10 * SECOND)["state"], "done")

    expect((finished(client)[0]["id"], [run["state"] for run in last_runs(client)]), ("single", ["done"]))
    expect(client.api("QUEUE.INFO.syncs")["jobs"]["blocked"], 1)
    client.acknowledge(receipt)
    expect(take(client, "syncs")[3], b"successor")
