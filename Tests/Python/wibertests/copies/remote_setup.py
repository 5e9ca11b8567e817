"""The parts that the tests of remotes share.

A script runs in the folder of a Wiber cluster. Its arguments are the binary, the nodes as
ID:PORT:HTTP_PORT:PID, and free ports.
"""

import asyncio
import json
import os
import signal
import sys
import time

import nats

BINARY = sys.argv[1]
NODES = {
    name: {"url": f"nats://127.0.0.1:{port}", "http": int(http), "pid": int(pid)}
    for name, port, http, pid in (node.split(":") for node in sys.argv[2].split(","))
}
PORTS = [int(port) for port in sys.argv[3].split(",")]
WIBER = [node["url"] for node in NODES.values()]


def add_to_configuration(yaml):
    with open("cluster.yaml", "a") as file:
        file.write(yaml)
    for node in NODES.values():
        os.kill(node["pid"], signal.SIGHUP)


async def until(what, probe, seconds=90):
    """Polls until `probe` returns a true value, and returns that."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if last := await probe():
                return last
        except (TimeoutError, nats.errors.Error, OSError, AssertionError) as error:
            last = error
        await asyncio.sleep(0.1)
    raise AssertionError(f"{what} did not happen: {last!r}")


async def connect(urls, **options):
    async def ignore(_):
        pass

    return await nats.connect(urls, error_cb=ignore, max_reconnect_attempts=-1, reconnect_time_wait=0.1, **options)


async def api(client, endpoint, query=None, allowed=()):
    body = b"" if query is None else json.dumps(query).encode()
    response = json.loads((await client.request(f"$JS.API.{endpoint}", body, timeout=10)).data)
    assert response.get("error", {}).get("err_code") in (None, *allowed), (endpoint, response)
    return response


async def create(client, name, **settings):
    return await api(client, f"STREAM.CREATE.{name}", {"name": name, **settings})


async def messages(client, stream):
    """Returns all stored fields of a stream's messages."""
    found = []
    while True:
        query = {"seq": found[-1]["seq"] + 1 if found else 1, "next_by_subj": ">"}
        response = await api(client, f"STREAM.MSG.GET.{stream}", query, allowed=[10037])
        if "message" not in response:
            return found
        found.append(response["message"])
