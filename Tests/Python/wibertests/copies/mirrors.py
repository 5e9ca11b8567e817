"""Checks mirrors, sources, transforms and republishing through the Python client.

    python -m wibertests.copies.mirrors URL URL ...

The script prints "copying" and then publishes until the leader of the stream D has changed. The
exit status is 0 if all checks pass.
"""

import asyncio
import json
import sys

import nats
from nats.js.api import RePublish, StreamSource

from wibertests.rig.tasks import run_async

TIMEOUT = 30


async def eventually(action):
    """Repeats an action until it returns a true value, also while a leader is missing."""
    async with asyncio.timeout(TIMEOUT):
        while True:
            try:
                if result := await action():
                    return result
            except (nats.errors.Error, TimeoutError):
                pass
            await asyncio.sleep(0.05)


async def api(connection, subject, **fields):
    response = await connection.request(f"$JS.API.{subject}", json.dumps(fields).encode(), TIMEOUT)
    result = json.loads(response.data)
    assert "error" not in result, result
    return result


async def buckets(connection):
    """Creates a mirror and a sourcing bucket with the settings that nats.go sends."""
    stream = connection.jetstream(timeout=TIMEOUT)
    live = await connection.subscribe("live.>")
    origin = await stream.create_key_value(bucket="A", direct=True, republish=RePublish(src=">", dest="live.>"))
    await origin.put("k", b"old")
    await origin.put("k", b"new")
    await live.next_msg(TIMEOUT)
    update = await live.next_msg(TIMEOUT)
    assert (update.data, update.headers["Nats-Last-Sequence"]) == (b"new", "1"), update
    shared = {"max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": True, "allow_direct": True}
    await api(connection, "STREAM.CREATE.KV_M", name="KV_M", mirror={"name": "KV_A"}, mirror_direct=True, **shared)
    rules = [{"src": "$KV.A.>", "dest": "$KV.B.>"}]
    await api(
        connection,
        "STREAM.CREATE.KV_B",
        name="KV_B",
        subjects=["$KV.B.>"],
        sources=[{"name": "KV_A", "subject_transforms": rules}],
        **shared,
    )
    merged = await stream.key_value("B")
    assert (await eventually(lambda: merged.get("k"))).value == b"new"
    mirrored = await eventually(lambda: stream.get_last_msg("KV_M", "$KV.A.k", direct=True))
    assert (mirrored.seq, mirrored.data) == (2, b"new"), mirrored
    await origin.purge("k")

    async def is_purged():
        marker = await stream.get_last_msg("KV_B", "$KV.B.k")
        return (marker.headers or {}).get("KV-Operation") == "PURGE"

    await eventually(is_purged)


async def failover(connection):
    stream = connection.jetstream(timeout=1)
    await api(
        connection,
        "STREAM.CREATE.S",
        name="S",
        subjects=["s.*"],
        num_replicas=3,
        subject_transform={"src": "s.*", "dest": "t.{{wildcard(1)}}"},
    )
    patient = connection.jetstream(timeout=TIMEOUT)
    await patient.add_stream(name="M", mirror=StreamSource("S"), num_replicas=3)
    await patient.add_stream(name="D", sources=[StreamSource("S")], num_replicas=3)

    async def leader():
        return (await stream.stream_info("D")).cluster.leader

    first = await eventually(leader)
    count = remaining = 0
    while remaining < 20:
        count += 1
        identity = {"Nats-Msg-Id": str(count)}
        await eventually(lambda: stream.publish("s.a", b"%d" % count, headers=identity))
        remaining += await eventually(leader) != first
        if count == 20:
            print("copying", flush=True)
    for name in ["M", "D"]:

        async def is_complete():
            return (await stream.stream_info(name)).state.messages >= count

        await eventually(is_complete)
        info = await patient.stream_info(name)
        assert info.state.messages == count and (info.mirror or info.sources[0]).lag == 0, info
        for number in range(1, count + 1):
            message = await patient.get_msg(name, number)
            assert (message.subject, message.data) == ("t.a", b"%d" % number), message


async def main():
    connection = await nats.connect(sys.argv[1:], reconnect_time_wait=0.1)
    await buckets(connection)
    await failover(connection)


run_async(main())
