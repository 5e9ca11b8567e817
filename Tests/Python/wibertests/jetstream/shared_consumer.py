"""Checks order by key and priority groups through the Python client.

    python -m wibertests.jetstream.shared_consumer URL URL ...

The stream S must exist, on the subjects s.>. The exit status is 0 if all checks pass.
"""

import asyncio
import collections
import json
import sys

import nats
from nats.js.api import ConsumerConfig

from wibertests.rig.tasks import cancel_all, run_async

KEYS = 8
ROUNDS = 10
TIMEOUT = 20


async def order_by_key(connections):
    stream = connections[0].jetstream(timeout=TIMEOUT)
    config = ConsumerConfig(durable_name="keyed", metadata={"wiber.key": "subject:2"})
    await stream.add_consumer("S", config)
    for key in range(KEYS):
        for number in range(ROUNDS):
            await stream.publish(f"s.{key}.{number}", b"")
    finished = collections.defaultdict(list)
    busy = set()
    all_busy = asyncio.Event()
    all_finished = asyncio.Event()

    async def work(connection):
        subscription = await connection.jetstream().pull_subscribe_bind("keyed", "S")
        while True:
            (message,) = await subscription.fetch(1, timeout=2 * TIMEOUT)
            _, key, number = message.subject.split(".")
            assert key not in busy, f"two messages of key {key} are in flight"
            busy.add(key)
            if len(busy) == KEYS:
                all_busy.set()
            await all_busy.wait()
            busy.remove(key)
            if number == "3" and message.metadata.num_delivered == 1:
                await message.nak()
                continue
            finished[key].append(int(number))
            await message.ack()
            if sum(map(len, finished.values())) == KEYS * ROUNDS:
                all_finished.set()

    # There are more workers than keys, so a second message of a key would find one.
    tasks = [asyncio.create_task(work(connection)) for connection in connections * 4]
    tasks.append(asyncio.create_task(all_finished.wait()))
    done, rest = await asyncio.wait(tasks, timeout=TIMEOUT, return_when="FIRST_COMPLETED")
    await cancel_all(rest)
    for task in done:
        task.result()
    assert list(finished.values()) == [list(range(ROUNDS))] * KEYS, finished


async def pinned_client(connections):
    async def api(verb, body):
        subject = f"$JS.API.CONSUMER.{verb}.S.pinned"
        reply = await connections[0].request(subject, json.dumps(body).encode(), TIMEOUT)
        assert b'"error"' not in reply.data, reply.data
        return json.loads(reply.data)

    async def pull(connection, **request):
        inbox = await connection.subscribe(connection.new_inbox())
        body = json.dumps({"group": "g", **request}).encode()
        await connection.publish("$JS.API.CONSUMER.MSG.NEXT.S.pinned", body, inbox.subject)
        return (await inbox.next_msg(TIMEOUT)).headers

    config = {"durable_name": "pinned", "ack_policy": "explicit"}
    config |= {"priority_policy": "pinned_client", "priority_groups": ["g"]}
    await api("CREATE", {"stream_name": "S", "config": config})
    first, second = connections[0], connections[-1]
    pin = (await pull(first))["Nats-Pin-Id"]
    assert (await api("INFO", {}))["priority_groups"][0]["pinned_client_id"] == pin
    assert (await pull(second, no_wait=True))["Status"] == "404"
    assert (await pull(first, id=pin))["Nats-Pin-Id"] == pin
    await api("UNPIN", {"group": "g"})
    assert (await pull(second))["Nats-Pin-Id"] != pin
    assert (await pull(first, id=pin))["Status"] == "423"


async def prioritized(connection):
    """Of two requests that arrive together, the later one goes first if its priority is lower."""
    config = {"durable_name": "ranked", "priority_policy": "prioritized", "priority_groups": ["g"]}
    body = json.dumps({"stream_name": "S", "config": config}).encode()
    await connection.request("$JS.API.CONSUMER.CREATE.S.ranked", body, TIMEOUT)
    inboxes = [await connection.subscribe(connection.new_inbox()) for _ in range(2)]
    # The client sends both in one write, because it does not flush in between.
    for inbox, priority in zip(inboxes, [5, 0]):
        body = json.dumps({"group": "g", "priority": priority}).encode()
        await connection.publish("$JS.API.CONSUMER.MSG.NEXT.S.ranked", body, inbox.subject)
    sequences = [(await inbox.next_msg(TIMEOUT)).metadata.sequence.stream for inbox in inboxes]
    assert sequences == [2, 1], sequences


async def main(urls):
    connections = [await nats.connect(url) for url in urls]
    await order_by_key(connections)
    await pinned_client(connections)
    await prioritized(connections[0])


run_async(main(sys.argv[1:]))
