"""Uses JetStream through the Python client, and reports what it sees.

    python -m wibertests.jetstream.jetstream_py ROLE ARGUMENT URL,URL,...

    create REPLICAS   creates the stream S on the subjects s.>
    publish COUNT     publishes the numbers 1 to COUNT, and retries each until it is acknowledged
    pull NAME         consumes through a durable pull consumer until the process is killed
    push NAME         does the same through a durable push consumer
    ordered NAME      does the same through an ordered consumer, which ignores the name

Each line of the output is one of these:

    stored SEQUENCE NUMBER
    delivered SEQUENCE NUMBER
    confirmed SEQUENCE BACKLOG

BACKLOG counts the messages that had arrived before the confirmation but were not yet reported.
"""

import asyncio
import sys

import nats
from nats.js.api import ConsumerConfig

from wibertests.rig.tasks import run_async

# Seconds after which a request counts as lost.
TIMEOUT = 1.0
ACK_WAIT = 3.0
# Seconds between two publishes.
PACE = 0.01


def report(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


async def complain(error):
    print(repr(error), file=sys.stderr)


async def attempt(operation):
    """Returns the result, or None after an error that a failover can cause."""
    try:
        return await operation
    except (TimeoutError, nats.errors.Error) as error:
        await complain(error)
        await asyncio.sleep(PACE)
        return None


async def publish(stream, count):
    number = 1
    while number <= count:
        headers = {"Nats-Msg-Id": str(number)}
        sent = stream.publish("s.a", b"%d" % number, timeout=TIMEOUT, headers=headers)
        if ack := await attempt(sent):
            report("stored", ack.seq, number)
            number += 1
            await asyncio.sleep(PACE)


def delivered(message):
    assert message.subject == "s.a", message.subject
    assert message.headers["Nats-Msg-Id"] == message.data.decode(), message.headers
    report("delivered", message.metadata.sequence.stream, int(message.data))


async def acknowledge(message, subscription, rest_of_batch=0):
    delivered(message)
    if await attempt(message.ack_sync(timeout=TIMEOUT)):
        backlog = rest_of_batch + subscription.pending_msgs
        report("confirmed", message.metadata.sequence.stream, backlog)


async def main(role, argument, urls):
    connection = await nats.connect(urls.split(","), dont_randomize=True, reconnect_time_wait=0.1, error_cb=complain)
    stream = connection.jetstream()
    config = ConsumerConfig(ack_wait=ACK_WAIT)
    if role == "create":
        await stream.add_stream(name="S", subjects=["s.>"], num_replicas=int(argument))
    elif role == "publish":
        await publish(stream, int(argument))
    elif role == "pull":
        subscription = await stream.pull_subscribe("s.>", argument, config=config)
        while True:
            batch = await attempt(subscription.fetch(10, timeout=TIMEOUT)) or []
            while batch:
                await acknowledge(batch.pop(0), subscription, len(batch))
    elif role == "push":
        subscription = await stream.subscribe("s.>", durable=argument, config=config)
        while True:
            await acknowledge(await subscription.next_msg(timeout=None), subscription)
    elif role == "ordered":
        subscription = await stream.subscribe("s.>", ordered_consumer=True)
        while True:
            delivered(await subscription.next_msg(timeout=None))
    else:
        raise AssertionError(f"no role {role}")
    await connection.close()


run_async(main(*sys.argv[1:]))
