"""Moves streams from nats-server to Wiber and back, as `nats stream backup` and `restore` do.

Arguments: the URL of nats-server, and then those of Wiber's nodes.
"""

import asyncio
import json
import random
import sys
from datetime import datetime

import nats

from wibertests.rig.tasks import run_async

HOUR = 3600 * 10**9


async def call(client, subject, body=None):
    payload = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
    return json.loads((await client.request("$JS.API." + subject, payload, timeout=10)).data)


async def succeed(client, subject, body=None):
    response = await call(client, subject, body)
    assert "error" not in response, (subject, response)
    return response


async def back_up(client, stream, **options):
    """Returns the request for a restore, and the snapshot."""
    # The CLI also subscribes after the response, to a subject that its reply inbox matches.
    inbox = (client._resp_sub_prefix + b"snapshot").decode()
    response = await succeed(client, f"STREAM.SNAPSHOT.{stream}", {"deliver_subject": inbox, **options})
    subscription, data = await client.subscribe(inbox), bytearray()
    while (message := await subscription.next_msg(timeout=10)).data:
        data += message.data
        if message.reply:
            await client.publish(message.reply)
    await subscription.unsubscribe()
    assert (message.headers or {}).get("Status", "204") == "204", message.headers
    return {"config": response["config"], "state": response["state"]}, bytes(data)


async def restore(client, request, data, **settings):
    """Returns the first error, or the final response."""
    request = {**request, "config": {**request["config"], **settings}}
    response = await call(client, "STREAM.RESTORE." + request["config"]["name"], request)
    if "error" in response:
        return response
    for chunk in [data[start : start + 65536] for start in range(0, len(data), 65536)] + [b""]:
        reply = await client.request(response["deliver_subject"], chunk, timeout=5 if chunk else 60)
        if reply.data:
            return json.loads(reply.data)
    raise AssertionError("the last chunk got no response")


async def pull(client, stream, consumer, count):
    subscription = await client.subscribe(client.new_inbox())
    subject = f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}"
    await client.publish(subject, str(count).encode(), reply=subscription.subject)
    messages = [await subscription.next_msg(timeout=10) for _ in range(count)]
    await subscription.unsubscribe()
    return messages


async def add_consumer(client, stream, name, **settings):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR, **settings}
    await succeed(client, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


async def fill(client):
    """Creates streams with gaps, an old subject, a bucket's history, copies and consumers."""
    await succeed(client, "STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>", "old"]})
    chance = random.Random(1)
    for number in range(1, 61):
        payload = {30: chance.randbytes(700_000), 31: b"ab" * 400_000, 32: b""}.get(number, b"order %d" % number)
        headers = {"Nats-Msg-Id": f"id-{number}", "Color": "grün"} if number % 2 else None
        await client.request("old" if number == 40 else f"orders.{number % 3}", payload, headers=headers, timeout=10)
    await succeed(client, "STREAM.UPDATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>"]})
    await succeed(client, "STREAM.PURGE.ORDERS", {"seq": 3})
    for sequence in [20, 21, 25, 60]:
        await succeed(client, "STREAM.MSG.DELETE.ORDERS", {"seq": sequence, "no_erase": sequence != 25})
    await add_consumer(client, "ORDERS", "work", max_deliver=5)
    messages = await pull(client, "ORDERS", "work", 6)
    for index in [0, 2]:
        await client.request(messages[index].reply, b"+ACK")
    await client.request(messages[3].reply, b"-NAK")
    await pull(client, "ORDERS", "work", 1)
    await add_consumer(
        client, "ORDERS", "x" * 120, deliver_policy="new", filter_subject="orders.1", deliver_subject="out"
    )

    bucket = {"name": "KV", "subjects": ["kv.>"], "max_msgs_per_subject": 2, "allow_rollup_hdrs": True}
    await succeed(client, "STREAM.CREATE.KV", bucket)
    for number in range(40):
        await client.request(f"kv.{number % 4 if number else 9}", b"%d" % number)
    await client.request("kv.2", b"", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})

    await succeed(client, "STREAM.CREATE.EMPTY", {"name": "EMPTY"})
    await client.request("EMPTY", b"gone")
    await succeed(client, "STREAM.PURGE.EMPTY")

    await succeed(client, "STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "KV"}]})
    await succeed(client, "STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "KV"}})
    for copy in ["ALL", "MIRROR"]:
        await until_count(client, copy, 8)


async def until_count(client, stream, count):
    async with asyncio.timeout(10):
        while (await succeed(client, f"STREAM.INFO.{stream}"))["state"]["messages"] < count:
            await asyncio.sleep(0.02)


async def describe(client, stream):
    """Returns everything that a restore must keep."""
    state = (await succeed(client, f"STREAM.INFO.{stream}"))["state"]
    found = {key: state[key] for key in ["messages", "first_seq", "last_seq", "consumer_count"]}
    for sequence in range(1, state["last_seq"] + 1):
        found[sequence] = (await call(client, f"STREAM.MSG.GET.{stream}", {"seq": sequence})).get("message")
    for info in (await succeed(client, f"CONSUMER.LIST.{stream}"))["consumers"]:
        found[info["name"]] = (
            [info[key] for key in ["num_ack_pending", "num_redelivered", "num_pending"]],
            [info["config"].get(key) for key in ["ack_wait", "max_deliver", "filter_subject", "deliver_subject"]],
            [info["delivered"][key] for key in ["consumer_seq", "stream_seq"]],
        )
    return found


async def move(stream, source, target, **settings):
    expected = await describe(source, stream)
    response = await restore(target, *await back_up(source, stream, window_size=200_000), **settings)
    assert response["type"].endswith(".stream_create_response") and "error" not in response, response
    assert response["state"]["messages"] == expected["messages"], response
    found = await describe(target, stream)
    assert found == expected, [
        (key, str(found.get(key))[:300], str(value)[:300]) for key, value in expected.items() if found.get(key) != value
    ]


async def expect_redelivery(client, sequence, deliveries):
    """Returns a pending message, which must come next, with this number of deliveries."""
    message = (await succeed(client, "STREAM.MSG.GET.ORDERS", {"seq": sequence}))["message"]
    seconds, _, fraction = message["time"].removesuffix("Z").partition(".")
    time = int(datetime.fromisoformat(seconds + "+00:00").timestamp()) * 10**9 + int(fraction.ljust(9, "0"))
    await client.request(f"$JS.ACK.ORDERS.work.{deliveries - 1}.{sequence}.{sequence - 2}.{time}.0", b"-NAK")
    (again,) = await pull(client, "ORDERS", "work", 1)
    assert (again.subject, again.metadata.sequence.stream) == (message["subject"], sequence), again
    assert again.metadata.num_delivered == deliveries, again.reply


async def error_codes(client):
    request, data = await back_up(client, "KV")
    other = {"name": "OTHER", "subjects": ["other"]}
    responses = [
        await call(client, "STREAM.SNAPSHOT.KV"),
        await call(client, "STREAM.SNAPSHOT.KV", b"{"),
        await call(client, "STREAM.SNAPSHOT.KV", {"deliver_subject": "a.*"}),
        await call(client, "STREAM.SNAPSHOT.NONE", {"deliver_subject": "a"}),
        await call(client, "STREAM.RESTORE.NONE"),
        await call(client, "STREAM.RESTORE.NONE", request),
        await restore(client, request, data),
        await restore(client, request, b"no snapshot at all", **other),
        await restore(client, request, b"", **other),
    ]
    return [(response["type"], response["error"]["code"], response["error"]["err_code"]) for response in responses]


async def main():
    reference = await nats.connect(sys.argv[1])
    nodes = [await nats.connect(url) for url in sys.argv[2:]]
    await fill(reference)
    streams = ["ORDERS", "KV", "EMPTY", "ALL", "MIRROR"]
    for index, stream in enumerate(streams):
        await move(stream, reference, nodes[index % len(nodes)], num_replicas=len(nodes) if index == 0 else 1)
    await expect_redelivery(nodes[-1], 6, 3)
    duplicate = await nodes[0].request("orders.1", b"again", headers={"Nats-Msg-Id": "id-59"})
    assert json.loads(duplicate.data).get("duplicate"), duplicate.data
    # A copy continues after the messages that it has.
    await nodes[0].request("kv.new", b"x")
    for copy, sequence in [("ALL", 9), ("MIRROR", 42)]:
        await until_count(nodes[0], copy, 9)
        assert (await describe(nodes[0], copy))[sequence]["subject"] == "kv.new"
    assert await error_codes(nodes[0]) == await error_codes(reference), await error_codes(nodes[0])

    for stream in streams:
        await succeed(reference, f"STREAM.DELETE.{stream}")
    for index, stream in enumerate(streams):
        await move(stream, nodes[(index + 1) % len(nodes)], reference, num_replicas=1)
    await expect_redelivery(reference, 6, 4)

    request, data = await back_up(nodes[0], "ORDERS")
    for broken in [data[:-1], data[:700_000] + b"?" + data[700_000:]]:
        response = await restore(nodes[0], request, broken, name="BROKEN", subjects=["broken"])
        assert response["error"]["err_code"] == 10062, response
        assert (await call(nodes[-1], "STREAM.INFO.BROKEN"))["error"]["err_code"] == 10059


if __name__ == "__main__":
    run_async(main())
