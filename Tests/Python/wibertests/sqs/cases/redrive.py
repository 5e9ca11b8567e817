"""Redrive policies, dead-letter queues and move tasks."""

import json
import time

from wibertests.rig.checks import expect, until
from wibertests.sqs.support import Queue, name_in, text
from wibertests.sqs.verdicts import DENIED, INVALID, refused

NOT_FOUND = "ResourceNotFoundException"
BAD_POLICY = (INVALID, "InvalidAttributeValue")


def arn(queue):
    return queue.attributes("QueueArn")["QueueArn"]


def policy(target, count=1):
    return json.dumps({"deadLetterTargetArn": arn(target), "maxReceiveCount": count})


def pair(site, name, count=1):
    """Creates a queue and its dead-letter queue."""
    dead = site.queue(f"{name}-dead", VisibilityTimeout=600)
    return site.queue(name, VisibilityTimeout=600, RedrivePolicy=policy(dead, count)), dead


def kill(queue, dead, *bodies):
    """Sends messages, lets their only receives end, and returns their IDs once they have moved."""
    before = dead.counts()[0]
    ids = [queue.send(body)["MessageId"] for body in bodies]
    for message in queue.take_many(len(bodies)):
        queue.hide(message, 0)
    expect(queue.receive(), [])
    until(lambda: dead.counts()[0] == before + len(bodies), f"the messages in {dead.name}")
    return ids


def tasks(site, dead, **options):
    return site.sqs.list_message_move_tasks(SourceArn=arn(dead), **options).get("Results", [])


def await_status(site, dead, status):
    return until(lambda: next((task for task in tasks(site, dead) if task["Status"] == status), None), status)


def case_dead_letter(site):
    queue, dead = pair(site, "dying", count=2)
    attributes = {"color": text("red")}
    sent = queue.send("é", MessageGroupId="a.b", MessageAttributes=attributes)
    first = queue.take()
    queue.hide(first, 0)
    assert "DeadLetterQueueSourceArn" not in queue.take(VisibilityTimeout=1)["Attributes"]
    until(lambda: queue.counts() == (1, 0, 0), "the end of the last visibility timeout")
    expect((dead.counts(), queue.receive()), ((0, 0, 0), []))
    moved = dead.take()
    expect((moved["MessageId"], moved["Body"], moved["MessageAttributes"]), (sent["MessageId"], "é", attributes))
    wanted = {
        "DeadLetterQueueSourceArn": arn(queue),
        "ApproximateReceiveCount": "3",
        "MessageGroupId": "a.b",
        "SentTimestamp": first["Attributes"]["SentTimestamp"],
    }
    expect({name: moved["Attributes"].get(name) for name in wanted}, wanted)
    until(lambda: queue.counts() == (0, 0, 0), "the deletion of the moved message")
    dead.finish(moved)
    expect(dead.counts(), (0, 0, 0))


def case_redrive_policy(site):
    queue, dead = pair(site, "policy", count=5)
    expect(queue.attributes()["RedrivePolicy"], policy(dead, 5))
    expect(site.queue("policy", RedrivePolicy=policy(dead, "5")).name, "policy")
    refused("QueueAlreadyExists", site.queue, "policy", RedrivePolicy=policy(dead, 6))
    queue.set(RedrivePolicy=policy(dead, "1000"))
    expect(queue.attributes("RedrivePolicy"), {"RedrivePolicy": policy(dead, "1000")})
    missing = json.dumps({"deadLetterTargetArn": arn(dead) + "-never"})
    for value in "{", "[]", '{"maxReceiveCount":3}', policy(dead, 0), policy(dead, 1_001), policy(queue), missing:
        refused(BAD_POLICY, queue.set, RedrivePolicy=value)
    refused(BAD_POLICY, site.queue, "policy-never", RedrivePolicy=missing)
    refused(BAD_POLICY, dead.set, RedrivePolicy=policy(queue))
    site.wiber("queue", "edit", queue.name, "--attempts", "7")
    expect(json.loads(queue.attributes()["RedrivePolicy"]), json.loads(policy(dead, 7)))
    queue.set(RedrivePolicy="")
    expect(queue.attributes("RedrivePolicy"), {})


def case_sources(site):
    dead = site.queue("shared-dead", RedriveAllowPolicy='{"redrivePermission":"denyAll"}')
    queues = [site.queue(f"shared-{number}") for number in range(3)]
    refused(BAD_POLICY, queues[0].set, RedrivePolicy=policy(dead))
    allowed = json.dumps({"redrivePermission": "byQueue", "sourceQueueArns": [arn(queue) for queue in queues[:2]]})
    dead.set(RedriveAllowPolicy=allowed)
    expect(dead.attributes()["RedriveAllowPolicy"], allowed)
    for queue in queues[:2]:
        queue.set(RedrivePolicy=policy(dead))
    refused(BAD_POLICY, queues[2].set, RedrivePolicy=policy(dead))
    for permission, count in ("byQueue", 0), ("byQueue", 11), ("allowAll", 1), ("some", 0):
        value = json.dumps({"redrivePermission": permission, "sourceQueueArns": [arn(queues[0])] * count})
        refused(BAD_POLICY, dead.set, RedriveAllowPolicy=value)

    first = dead.list_dead_letter_source_queues(MaxResults=1)
    second = dead.list_dead_letter_source_queues(MaxResults=1, NextToken=first["NextToken"])
    expect([name_in(url) for url in first["queueUrls"] + second["queueUrls"]], ["shared-0", "shared-1"])
    assert "NextToken" not in second, second


def case_move_to_sources(site):
    queue, dead = pair(site, "back")
    other = site.queue("back-other", VisibilityTimeout=600, RedrivePolicy=policy(dead))
    ids = kill(queue, dead, "a", "b") + kill(other, dead, "c")
    handle = site.sqs.start_message_move_task(SourceArn=arn(dead))["TaskHandle"]
    task = await_status(site, dead, "COMPLETED")
    assert abs(task.pop("StartedTimestamp") / 1_000 - time.time()) < 300
    counts = dict.fromkeys(["ApproximateNumberOfMessagesMoved", "ApproximateNumberOfMessagesToMove"], 3)
    expect(task, {"Status": "COMPLETED", "SourceArn": arn(dead)} | counts)
    back = [queue.take(), queue.take(), other.take()]
    expect(([message["MessageId"] for message in back], dead.counts()), (ids, (0, 0, 0)))
    expect(back[0]["Attributes"]["ApproximateReceiveCount"], "1")
    assert "DeadLetterQueueSourceArn" not in back[0]["Attributes"]
    refused(INVALID, site.sqs.cancel_message_move_task, TaskHandle=handle)

    dead.send("direct")
    site.sqs.start_message_move_task(SourceArn=arn(dead))
    assert "no source" in await_status(site, dead, "FAILED")["FailureReason"]
    expect([task["Status"] for task in tasks(site, dead, MaxResults=10)], ["FAILED", "COMPLETED"])
    expect(dead.take()["Body"], "direct")


def case_move_canceled(site):
    queue, dead = pair(site, "stopped")
    target, start = site.queue("stopped-target"), site.sqs.start_message_move_task
    kill(queue, dead, "held", "free")
    for rate in 0, 501:
        refused(INVALID, start, SourceArn=arn(dead), MaxNumberOfMessagesPerSecond=rate)
    refused(INVALID, start, SourceArn=arn(dead), DestinationArn=arn(dead))
    refused(NOT_FOUND, start, SourceArn=arn(dead), DestinationArn=arn(dead) + "-never")
    refused(NOT_FOUND, start, SourceArn=arn(dead) + "-never")

    # The task cannot end while a worker has one of its messages.
    expect(dead.take()["Body"], "held")
    options = {"SourceArn": arn(dead), "DestinationArn": arn(target), "MaxNumberOfMessagesPerSecond": 5}
    handle = start(**options)["TaskHandle"]
    refused(INVALID, start, SourceArn=arn(dead))
    expect(target.take()["Body"], "free")
    until(lambda: tasks(site, dead)[0]["ApproximateNumberOfMessagesMoved"], "the task to count its message")
    [task] = tasks(site, dead)
    wanted = options | {"Status": "RUNNING", "TaskHandle": handle, "ApproximateNumberOfMessagesToMove": 2}
    expect({name: task.get(name) for name in wanted}, wanted)
    refused(NOT_FOUND, site.sqs.cancel_message_move_task, TaskHandle=handle + "0")
    expect(site.sqs.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"], 1)
    assert "TaskHandle" not in await_status(site, dead, "CANCELLED")
    expect(dead.counts(), (0, 1, 0))


def case_redrive_access(site):
    queue, dead = pair(site, "guarded")
    client = site.client(site.add_user("redriver", "--preset", "worker:guarded", "--preset", "worker:guarded-dead"))
    refused(DENIED, client.start_message_move_task, SourceArn=arn(dead))
    refused(DENIED, Queue(client, queue.url).set, RedrivePolicy="")
