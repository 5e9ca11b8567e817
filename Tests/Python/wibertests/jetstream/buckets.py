"""Checks key expiry and objects through the Python client.

    python -m wibertests.jetstream.buckets URL URL ...

The exit status is 0 if all checks pass.
"""

import os
import sys

import nats
from nats.js.api import KeyValueConfig, ObjectStoreConfig

from wibertests.rig.tasks import run_async

TIMEOUT = 20


async def expiry(writer, reader):
    config = KeyValueConfig(bucket="locks", replicas=3, direct=True, limit_marker_ttl=60)
    bucket = await writer.create_key_value(config)
    watcher = await (await reader.key_value("locks")).watch("owner")
    assert await watcher.updates(TIMEOUT) is None
    await bucket.create("owner", b"first", msg_ttl=1)
    seen = [await watcher.updates(TIMEOUT) for _ in range(2)]
    assert [(entry.revision, entry.operation) for entry in seen] == [(1, None), (2, "PURGE")], seen
    assert await bucket.update("owner", b"second", last=2) == 3


async def objects(writer, reader):
    store = await writer.create_object_store("files", ObjectStoreConfig(replicas=3))
    for _ in range(2):
        data = os.urandom(1 << 20)
        await store.put("image", data)
    store = await reader.object_store("files")
    assert (await store.get("image")).data == data
    await store.delete("image")
    assert (await writer.stream_info("OBJ_files")).state.messages == 1


async def main():
    connections = [await nats.connect(url) for url in sys.argv[1:3]]
    writer, reader = (connection.jetstream(timeout=TIMEOUT) for connection in connections)
    await expiry(writer, reader)
    await objects(writer, reader)
    for connection in connections:
        await connection.close()


run_async(main())
