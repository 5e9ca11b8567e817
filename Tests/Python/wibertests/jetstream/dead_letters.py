"""Lets messages die, reads their dead letters, and processes them after a redrive.

    python -m wibertests.jetstream.dead_letters URL URL URL

The stream S and its consumer C must exist. The script prints "blocked" once it needs the stream D,
and "copied" once it waits for the redrive.
"""

import asyncio
import sys

import nats
from nats.js.api import ConsumerConfig

from wibertests.rig.tasks import run_async


async def take(subscription, count):
    messages = []
    while len(messages) < count:
        try:
            messages += await subscription.fetch(count - len(messages), timeout=1)
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.05)
    return messages


async def main(urls):
    connection = await nats.connect(urls, reconnect_time_wait=0.1)
    stream = connection.jetstream(timeout=20)
    await stream.publish("s.a", b"first", headers={"Nats-Msg-Id": "1", "Region": "eu"})
    await stream.publish("s.b", b"second", stream="S")
    worker = await stream.pull_subscribe_bind("C", "S")
    first, second = await take(worker, 2)
    await connection.request(first.reply, b"+TERM cannot parse", timeout=20)
    await second.nak()
    (second,) = await take(worker, 1)
    await connection.request(second.reply, b"-NAK", timeout=20)
    print("blocked", flush=True)

    while True:
        try:
            await stream.add_consumer("D", ConsumerConfig(durable_name="R", ack_wait=2))
            break
        except (TimeoutError, nats.errors.Error, nats.js.errors.Error):
            await asyncio.sleep(0.05)
    reader = await stream.pull_subscribe_bind("R", "D")
    letters = {}
    while len(letters) < 2:
        letters.update({message.data: message for message in await take(reader, 1)})
    headers = letters[b"first"].headers
    assert letters[b"first"].subject == headers["Wiber-Dead-Subject"] == "s.a", headers
    assert headers["Wiber-Dead-Reason"] == "terminated", headers
    assert headers["Wiber-Dead-Detail"] == "cannot parse" and headers["Region"] == "eu", headers
    headers = letters[b"second"].headers
    assert headers["Wiber-Dead-Reason"] == "max_deliver", headers
    assert headers["Wiber-Dead-Deliveries"] == headers["Wiber-Dead-Sequence"] == "2", headers
    print("copied", flush=True)

    again = await take(worker, 2)
    assert [message.data for message in again] == [b"second", b"first"], again
    assert again[1].headers == {"Nats-Msg-Id": "1", "Region": "eu", "Wiber-Redrive-Count": "1"}
    for message in again:
        await message.ack_sync(timeout=20)
    await connection.close()


run_async(main(sys.argv[1:]))
