"""The account `reserve` is the standby of a job queue. The account `former` was a primary, and has saved topics."""

import base64

from wibertests.rig.checks import expect
from wibertests.rig.nodes import Cluster
from wibertests.upgrades.fixtures import CENTURY, Client
from wibertests.upgrades.jobs import LASTING, LONG, answer, take
from wibertests.upgrades.more.queues import schedules
from wibertests.upgrades.recording import stream

ACCOUNTS = ["reserve", "former"]
QUEUE = ["queue", "add", "mail", "--key", "subject:2", "--ack-wait", LONG, *LASTING]
# The ID of each job is its state.
ANSWERS = {"done": "+ACK", "dead": "+TERM", "retrying": f'-NAK {{"delay":{CENTURY}}}', "running": "+WPI"}
HEADERS = {"waiting": {}, "delayed": {"Wiber-Delay": LONG}}


def connect(cluster, account):
    return Client(cluster.first, **{"user": account, "pass": account})


def wiber_of_former(cluster, *words):
    return cluster.wiber(*words, "--user", "former", "--password", "former")


def add_standby(cluster):
    with Cluster("cluster: primary", name="primary", ports=range(7_113, 7_116)) as primary:
        client = Client(primary.first)
        primary.run(*QUEUE)
        for job, kind in ANSWERS.items():
            client.publish("mail.acme", job, {"Nats-Msg-Id": job})
            answer(client, "mail", kind)
        for job, headers in HEADERS.items():
            client.publish("mail.acme", job, {"Nats-Msg-Id": job} | headers)
        client.api("CONSUMER.KEY.LIMIT.mail.workers", {"key": "acme", "weight": "2"})
        client.api("SCHEDULE.CREATE.mail.yearly", {"cron": "@yearly", "subject": "mail.cron", "payload": "run"})
        cluster.wiber("standby", "start", "primary", "--account", "reserve")


def add_saved_topics(cluster):
    """Both clusters take writes after a forced promotion, and this one then follows the other."""
    client = connect(cluster, "former")
    stream(client, "notes", duplicate_window=CENTURY)
    wiber_of_former(cluster, *QUEUE)
    for subject in ["notes.a", "mail.acme"]:
        client.publish(subject, "shared", {"Nats-Msg-Id": "shared"})
    settings = f"cluster: successor\nremotes: [{{ name: old, urls: {cluster.urls}, user: copier, password: copier }}]"
    with Cluster(settings, name="successor", ports=range(7_116, 7_119)) as successor:
        successor.run("standby", "start", "old")
        successor.run("standby", "promote", "--force")
        Client(successor.first).publish("notes.a", "new")
        for subject in ["notes.a", "mail.acme"]:
            client.publish(subject, "saved", {"Nats-Msg-Id": "saved"})
        client.publish("mail.acme", "saved for later", {"Wiber-Delay": "1h"})
        cluster.wiber("standby", "start", "successor", "--account", "former")


def add(cluster):
    add_standby(cluster)
    add_saved_topics(cluster)


def describe(cluster):
    found = {}
    for account in ACCOUNTS:
        client = connect(cluster, account)
        found[account] = {name: client.describe(name) for name in client.api("STREAM.NAMES")["streams"]}
    return found


def describe_roles(cluster):
    return {account: cluster.first.get(f"/api/standby/role?account={account}") for account in ACCOUNTS}


def payloads(client, topic):
    return [base64.b64decode(message["data"]).decode() for message in client.messages(topic)]


def use_queue(client):
    for job in [*ANSWERS, *HEADERS]:
        expect(client.api("JOB.INFO.mail.acme", {"id": job})["state"], job)
        expect(client.publish("mail.acme", "", {"Nats-Msg-Id": job}).get("duplicate"), True)
    expect(client.api("CONSUMER.KEY.INFO.mail.workers", {"key": "acme"})["weight"], 2)
    expect(list(schedules(client, "mail")), ["yearly"])
    for job in ["dead", "retrying", "delayed"]:
        client.api("JOB.RETRY.mail.acme", {"id": job})
    expect({take(client, "mail")[3] for _ in range(5)}, {b"waiting", b"dead", b"retrying", b"delayed", b"run"})


def use_saved_topics(cluster, client):
    saved = {name.split("_")[1]: name for name in client.api("STREAM.NAMES")["streams"] if name.startswith("SAVED_")}
    expect(payloads(client, saved["mail"]), ["saved", "saved for later"])
    expect(payloads(client, "notes"), ["shared", "new"])
    expect(take(client, "mail")[3], b"shared")
    assert "saved" in wiber_of_former(cluster, "history", saved["notes"], "--all")
    cluster.wiber("topic", "activate", saved["notes"], "--yes", "--account", "former")
    cluster.wiber("topic", "edit", saved["notes"], "--subjects", "old.>", "--account", "former")
    client.publish("old.a", "active")
    expect(payloads(client, saved["notes"]), ["saved", "active"])
    cluster.wiber("topic", "rm", saved["mail"], "--yes", "--account", "former")


def promote(cluster):
    for account in ACCOUNTS:
        cluster.wiber("standby", "promote", "--force", "--account", account)


def use(cluster):
    use_queue(connect(cluster, "reserve"))
    use_saved_topics(cluster, connect(cluster, "former"))
