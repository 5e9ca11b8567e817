"""Reads and writes a key-value bucket concurrently, and reports each operation until it is killed.

    python -m wibertests.jetstream.key_value_history URL URL ...

It creates the bucket B, with a replica for each URL. Two clients use each URL, and never move to
another node. Times are monotonic nanoseconds. Each line of the output is one of these:

    begin   KEY VALUE 0        START 0   0          before a write is sent
    write   KEY VALUE EXPECTED START END REVISION   EXPECTED is 0 for a plain put
    refused KEY VALUE EXPECTED START END REVISION   with the revision that the error names
    read    KEY VALUE 0        START END REVISION

Values are unique numbers. A write without a second line may or may not have taken effect.
"""

import asyncio
import itertools
import random
import sys
import time

import nats
from nats.js.errors import KeyNotFoundError, KeyWrongLastSequenceError

from wibertests.rig.tasks import run_async

KEYS = 3
# Seconds after which a request counts as lost, and between two operations.
TIMEOUT = 0.5
PACE = 0.005
values = itertools.count(1)


def report(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


async def read(bucket, key):
    start = time.monotonic_ns()
    try:
        entry = await bucket.get(str(key))
        value, revision = int(entry.value), entry.revision
    except KeyNotFoundError:
        value, revision = 0, 0
    report("read", key, value, 0, start, time.monotonic_ns(), revision)
    return revision


async def write(bucket, key, expected):
    value, start, kind = next(values), time.monotonic_ns(), "write"
    report("begin", key, value, 0, start, 0, 0)
    try:
        if expected:
            revision = await bucket.update(str(key), b"%d" % value, last=expected)
        else:
            revision = await bucket.put(str(key), b"%d" % value)
    except KeyWrongLastSequenceError as error:
        kind, revision = "refused", int(error.description.split()[-1])
    report(kind, key, value, expected, start, time.monotonic_ns(), revision)


async def operate(bucket, writes):
    key = random.randrange(KEYS)
    revision = await read(bucket, key)
    if writes:
        await write(bucket, key, random.choice([0, revision]))


async def complain(error):
    print(repr(error), file=sys.stderr)


async def client(url, writes):
    """A client that only reads is never held up by a write, so it would see a stale replica."""
    connection = bucket = None
    while True:
        try:
            if connection is None or not connection.is_connected:
                bucket = None
                connection = await nats.connect(url, allow_reconnect=False, reconnect_time_wait=0.1, error_cb=complain)
            bucket = bucket or await connection.jetstream(timeout=TIMEOUT).key_value("B")
            await operate(bucket, writes)
        except (TimeoutError, nats.errors.Error, OSError) as error:
            await complain(error)
        await asyncio.sleep(PACE)


async def main(urls):
    stream = (await nats.connect(urls[0], allow_reconnect=False)).jetstream(timeout=20)
    await stream.create_key_value(bucket="B", replicas=len(urls), direct=True)
    await asyncio.gather(*(client(url, writes) for url in urls for writes in (False, True)))


run_async(main(sys.argv[1:]))
