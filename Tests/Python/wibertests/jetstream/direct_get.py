"""Checks direct gets on every node through the Python client.

    python -m wibertests.jetstream.direct_get URL URL ...

The exit status is 0 if all checks pass.
"""

import json
import sys

import nats
from nats.js.errors import NotFoundError

from wibertests.rig.tasks import run_async

TIMEOUT = 20


async def batch(connection, request):
    """Returns the values of a batch, which the client has no method for."""
    inbox = connection.new_inbox()
    replies = await connection.subscribe(inbox)
    await connection.publish("$JS.API.DIRECT.GET.KV_b", json.dumps(request).encode(), reply=inbox)
    values = []
    while "Status" not in (reply := await replies.next_msg(TIMEOUT)).headers:
        values.append(reply.data)
    assert reply.headers["Status"] == "204", reply.headers
    return values


async def main(urls):
    connections = [await nats.connect(url) for url in urls]
    streams = [connection.jetstream(timeout=TIMEOUT) for connection in connections]
    await streams[0].create_key_value(bucket="b", replicas=len(urls), direct=True)
    buckets = [await stream.key_value("b") for stream in streams]
    # Together, the values are more than one turn may send.
    values = [bytes([number]) * 200_000 for number in range(9)]
    for number, value in enumerate(values):
        revision = await buckets[number % len(urls)].put(f"k.{number}", value)
        for bucket in buckets:
            entry = await bucket.get(f"k.{number}")
            assert (entry.revision, entry.value) == (revision, value), number
    for connection, stream in zip(connections, streams):
        assert (await stream.get_msg("KV_b", seq=2, direct=True)).subject == "$KV.b.k.1"
        found = await stream.get_msg("KV_b", seq=3, subject="$KV.b.k.*", direct=True, next=True)
        assert found.seq == 3, found.seq
        try:
            await stream.get_msg("KV_b", subject="$KV.b.none", direct=True)
            raise AssertionError("a missing key was found")
        except NotFoundError:
            pass
        assert await batch(connection, {"seq": 1, "batch": 100}) == values
        assert await batch(connection, {"multi_last": ["$KV.b.k.*"]}) == values
    for connection in connections:
        await connection.close()


run_async(main(sys.argv[1:]))
