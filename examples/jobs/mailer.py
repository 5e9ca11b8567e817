"""A mail service whose three tenants share one job queue. It needs Python 3.11 and `pip install nats-py`.

Start a cluster with `wiber cluster up`, and then run:

    wiber queue add mail --key subject:2 --retry 200ms..10s --ack-wait 5s
    python examples/jobs/mailer.py work &
    python examples/jobs/mailer.py submit
    python examples/jobs/mailer.py manage

You can kill any one node at any time. WIBER_SERVER lists other servers than those of the quick start.
"""

import argparse
import asyncio
import json
import os
import time

import nats

SERVERS = os.environ.get("WIBER_SERVER", "nats://127.0.0.1:9101,nats://127.0.0.1:9102,nats://127.0.0.1:9103")
# The tenant, the job's ID, the recipient and the delay. Each tenant has its own IDs.
JOBS = [
    ("acme", "welcome", "ada@example.com", None),
    ("acme", "invoice", "busy@example.com", None),
    ("acme", "typo", "example.com", None),
    ("acme", "reminder", "ada@example.com", "24h"),
    ("initech", "welcome", "peter@example.com", None),
    ("initech", "reminder", "peter@example.com", "24h"),
    ("hooli", "spam", "all@example.com", None),
]


class Refused(Exception):
    """The server has refused a request."""

    def __init__(self, error):
        super().__init__(error["description"])
        self.code = error["code"]


async def request(client, subject, body, headers=None):
    """Sends a request, and repeats it for up to a minute while the cluster elects a leader."""
    deadline = time.monotonic() + 60
    while True:
        try:
            message = await client.request(subject, json.dumps(body).encode(), timeout=5, headers=headers)
            reply = json.loads(message.data)
            if "error" in reply:
                raise Refused(reply["error"])
            return reply
        except (Refused, nats.errors.Error) as error:
            is_final = isinstance(error, Refused) and error.code not in (429, 503)
            if is_final or time.monotonic() > deadline:
                raise
            await asyncio.sleep(0.1)


async def job_request(client, verb, tenant, job_id):
    return await request(client, f"$JS.API.JOB.{verb}.mail.{tenant}", {"id": job_id})


async def key_request(client, verb, tenant, **limits):
    return await request(client, f"$JS.API.CONSUMER.KEY.{verb}.mail.workers", {"key": tenant, **limits})


def send_mail(job):
    """Stands for the real work, which must be safe to repeat."""
    recipient = json.loads(job.data)["to"]
    if "@" not in recipient:
        raise ValueError("invalid address")
    if recipient.startswith("busy@") and job.metadata.num_delivered < 3:
        raise ConnectionError("mailbox busy")
    print("sent", job.subject.split(".")[1], job.headers["Wiber-Job-Id"], flush=True)


async def work(client):
    """Runs jobs until Ctrl-C. The queue chooses the time of each retry."""
    queue = await client.jetstream().pull_subscribe_bind("workers", stream="mail")
    while not client.is_closed:
        try:
            [job] = await queue.fetch(1, timeout=2)
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.1)  # No job is waiting, or the cluster is electing a leader.
            continue
        try:
            send_mail(job)
            answer = "+ACK"
        except ValueError as error:
            answer = f"+TERM {error}"  # A retry cannot help, so the job is dead at once.
        except ConnectionError as error:
            answer = "-NAK " + json.dumps({"reason": str(error)})
        await client.publish(job.reply, answer.encode())


async def submit(client):
    """Limits one tenant, pauses the two others, and adds a schedule and the jobs."""
    await key_request(client, "LIMIT", "acme", rate="10/s", in_flight="2")
    await key_request(client, "PAUSE", "initech")
    await key_request(client, "PAUSE", "hooli")
    report = {"subject": "mail.acme.report", "payload": json.dumps({"to": "ada@example.com"})}
    times = {"cron": "0 3 * * *", "zone": "Europe/Berlin"}
    await request(client, "$JS.API.SCHEDULE.CREATE.mail.nightly", report | times)
    for tenant, job_id, recipient, delay in JOBS:
        # The ID makes it safe to repeat the publish.
        headers = {"Nats-Msg-Id": job_id} | ({"Wiber-Delay": delay} if delay else {})
        await request(client, f"mail.{tenant}.send", {"to": recipient}, headers)
    print(f"Added {len(JOBS)} jobs.")


async def manage(client):
    """Cancels one reminder, sends the other one early, purges one tenant, resumes another, and prints the outcomes."""
    await job_request(client, "CANCEL", "acme", "reminder")
    # The tenant is still paused, so a repeat of this request cannot find the job running.
    await job_request(client, "RETRY", "initech", "reminder")
    await request(client, "$JS.API.QUEUE.PURGE.mail.hooli", {})
    await key_request(client, "RESUME", "initech")
    for tenant, job_id, _, _ in JOBS:
        while True:
            status = await job_request(client, "INFO", tenant, job_id)
            if status["state"] in ("done", "canceled", "dead", "unknown"):
                break
            await asyncio.sleep(0.1)
        error = f" ({status['last_error']})" if "last_error" in status else ""
        print(f"{tenant} {job_id}: {status['state']}{error}")
    for schedule in (await request(client, "$JS.API.SCHEDULE.LIST.mail", {}))["schedules"]:
        print(f"{schedule['name']} runs next at {schedule['next_run']}")


async def main():
    commands = {"work": work, "submit": submit, "manage": manage}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=commands)
    command = commands[parser.parse_args().command]
    async with await nats.connect(SERVERS.split(","), reconnect_time_wait=0.2) as client:
        await command(client)


if __name__ == "__main__":
    asyncio.run(main())
