"""Publishes numbered messages to the stream `events`, and reads them back.

python -m wibertests.archive.tiering PORT publish FIRST LAST   publishes with IDs, and a subject for each remainder of 7
python -m wibertests.archive.tiering PORT replay LAST          reads all messages with a consumer, and some with gets
python -m wibertests.archive.tiering PORT work FIRST LAST      expects and acknowledges these in the consumer `billing`
"""

import asyncio
import hashlib
import sys

import nats
from nats.js.api import ConsumerConfig, DeliverPolicy

from wibertests.rig.tasks import run_async

SIZE = 32 << 10
WINDOW = 64


def payload(number):
    return hashlib.sha256(str(number).encode()).digest() * (SIZE // 32)


def check(number, sequence, subject, data):
    assert (sequence, subject) == (number, f"events.{number % 7}"), (number, sequence, subject)
    assert data == payload(number), f"message {number} has another payload"


async def publish(stream, first, last):
    async def send(number):
        headers = {"Nats-Msg-Id": str(number)}
        return await stream.publish(f"events.{number % 7}", payload(number), headers=headers)

    for start in range(first, last + 1, WINDOW):
        numbers = range(start, min(start + WINDOW, last + 1))
        acks = await asyncio.gather(*map(send, numbers))
        assert [ack.seq for ack in acks] == list(numbers), (start, acks)


async def expect(subscription, numbers, acknowledges=False):
    for start in range(0, len(numbers), WINDOW):
        wanted = list(numbers[start : start + WINDOW])
        while wanted:
            for message in await subscription.fetch(len(wanted), timeout=60):
                check(wanted.pop(0), message.metadata.sequence.stream, message.subject, message.data)
                if acknowledges:
                    await message.ack_sync(timeout=30)


async def reader(stream, subject, **settings):
    config = ConsumerConfig(ack_policy="none", inactive_threshold=120, **settings)
    return await stream.pull_subscribe(subject, stream="events", config=config)


async def replay(stream, last):
    await expect(await reader(stream, "events.>"), range(1, last + 1))
    old = await stream.get_msg("events", 500)
    check(500, old.seq, old.subject, old.data)
    assert old.headers["Nats-Msg-Id"] == "500"
    start = {"deliver_policy": DeliverPolicy.BY_START_SEQUENCE, "opt_start_seq": last - 700}
    numbers = [number for number in range(last - 700, last + 1) if number % 7 == 3]
    await expect(await reader(stream, "events.3", **start), numbers)


async def work(stream, first, last):
    subscription = await stream.pull_subscribe("events.>", durable="billing", stream="events")
    await expect(subscription, range(first, last + 1), acknowledges=True)


async def main(port, action, *numbers):
    client = await nats.connect(f"nats://127.0.0.1:{port}", pending_size=8 << 20)
    actions = {"publish": publish, "replay": replay, "work": work}
    await actions[action](client.jetstream(timeout=60), *map(int, numbers))
    await client.close()


run_async(main(*sys.argv[1:]))
