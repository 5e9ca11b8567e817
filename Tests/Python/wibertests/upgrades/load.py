"""Publishes with IDs and consumes until SIGTERM. Each message must be stored once, and be consumed.

Usage: python -m wibertests.upgrades.load PORT...

The topic `orders` must exist, with a deduplication window that outlasts the run.
"""

import asyncio
import contextlib
import signal
import sys

import nats
from nats.js.api import ConsumerConfig

from wibertests.rig.tasks import run_async

TRANSIENT = (nats.errors.Error, asyncio.TimeoutError)


async def insist(request):
    for _ in range(1_000):
        with contextlib.suppress(*TRANSIENT):
            return await request()
        await asyncio.sleep(0.05)
    return await request()


async def send(stream, number):
    ack = await insist(lambda: stream.publish("orders.new", b"%d" % number, headers={"Nats-Msg-Id": str(number)}))
    assert ack.seq == number, f"message {number} has the sequence {ack.seq}"
    return ack


async def work(subscription, seen, finished):
    while not finished.is_set():
        try:
            for message in await subscription.fetch(10, timeout=1):
                assert int(message.data) == message.metadata.sequence.stream, message
                seen.add(int(message.data))
                await message.ack()
        except TRANSIENT:
            await asyncio.sleep(0.05)


async def ignore(_error):
    pass


async def main(*ports):
    stopping, finished, seen, count = asyncio.Event(), asyncio.Event(), set(), 0
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])  # The test's thread has blocked it.
    servers = [f"nats://127.0.0.1:{port}" for port in ports]
    client = await nats.connect(servers, max_reconnect_attempts=-1, reconnect_time_wait=0.05, error_cb=ignore)
    stream = client.jetstream(timeout=2)
    await insist(lambda: stream.add_consumer("orders", ConsumerConfig(durable_name="billing", ack_wait=2)))
    worker = asyncio.create_task(work(await stream.pull_subscribe_bind("billing", "orders"), seen, finished))
    while not stopping.is_set():
        count += 1
        await send(stream, count)
        # An ID from before the last restarts, and at the end one from before the upgrade.
        assert (await send(stream, count // 2 + 1)).duplicate
        await asyncio.sleep(0.005)
    assert (await send(stream, 1)).duplicate
    while (await insist(lambda: stream.consumer_info("orders", "billing"))).ack_floor.stream_seq < count:
        assert not worker.done(), worker.exception()
        await asyncio.sleep(0.05)
    finished.set()
    await worker
    assert seen == set(range(1, count + 1)), f"never delivered: {set(range(1, count + 1)) - seen}"
    assert (await insist(lambda: stream.stream_info("orders"))).state.messages == count


run_async(main(*sys.argv[1:]))
