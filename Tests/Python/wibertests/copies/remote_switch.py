"""Follows the guide "Switch from nats-server", with load and with a failure on each side."""

import asyncio
import os
import pathlib
import re
import signal
import time

import nats

from wibertests.copies.remote_setup import (
    BINARY,
    NODES,
    PORTS,
    WIBER,
    add_to_configuration,
    api,
    connect,
    create,
    messages,
    until,
)
from wibertests.rig.nodes import NATSServer
from wibertests.rig.paths import ROOT
from wibertests.rig.tasks import run_async

GUIDE = (ROOT / "docs/how-to/switch-from-nats-server.md").read_text().split("\n## Migrate the streams\n")[1]
OLD = [f"nats://127.0.0.1:{port}" for port in PORTS[:3]]
WINDOW = {"duplicate_window": 600 * 10**9, "num_replicas": 3}
STREAMS = {
    "ORDERS": {"subjects": ["orders.>"], "deny_purge": True, **WINDOW},
    "JOBS": {"subjects": ["jobs.*"], "retention": "workqueue", **WINDOW},
    "EVENTS": {"subjects": ["events.a", "events.b"], "retention": "interest", **WINDOW},
}
CONSUMERS = {
    ("ORDERS", "billing"): {"deliver_policy": "new"},
    ("JOBS", "workers"): {},
    ("EVENTS", "audit"): {},
    ("EVENTS", "mail"): {},
}
SUBJECTS = {"ORDERS": "orders.new", "JOBS": "jobs.run", "EVENTS": "events.a"}
FILE = os.urandom(300_000)
FAILURES = (nats.errors.Error, asyncio.TimeoutError)


def blocks(language):
    return re.findall(f"```{language}\n(.*?)```", GUIDE, re.DOTALL)


async def begin(command):
    path = f"{pathlib.Path(BINARY).parent}:{os.environ['PATH']}"
    return await asyncio.create_subprocess_shell(
        f"exec {command}",
        env=os.environ | {"PATH": path, "WIBER_SERVER": ",".join(WIBER)},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )


async def run(command, status=0):
    process = await begin(command)
    output = (await process.communicate())[0].decode()
    print(output)
    assert process.returncode == status, f"{command}{output}"
    return output


def start_old_cluster():
    routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in PORTS[3:])
    return {
        f"s{index}": NATSServer(
            f"s{index}",
            f"""server_name: s{index}
            listen: 127.0.0.1:{PORTS[index]}
            jetstream {{ store_dir: s{index} }}
            cluster {{ name: old, listen: 127.0.0.1:{PORTS[3 + index]}, routes: [{routes}] }}
            authorization {{ users: [{{ user: app, password: pw }}, {blocks("conf")[0]}] }}
            """,
            is_complete=True,
        ).start()
        for index in range(3)
    }


async def first(write):
    """Repeats the first write to a new stream while nobody listens on its subject.

    nats-server can confirm a stream before the subscription of its leader has reached every server.
    """
    deadline = time.monotonic() + 90
    while True:
        try:
            return await write()
        except nats.js.errors.NoStreamResponseError:
            assert time.monotonic() < deadline, "the new stream does not listen"
            await asyncio.sleep(0.1)


async def declare(client):
    """Creates the streams and consumers, as an application does at each start."""
    for name, settings in STREAMS.items():
        await until(name, lambda: create(client, name, **settings))
        if name == "ORDERS":
            await first(lambda: client.jetstream().publish("orders.old", b"old", headers={"Nats-Msg-Id": "old"}))
    for (stream, name), settings in CONSUMERS.items():
        config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 600 * 10**9}
        query = {"stream_name": stream, "config": config | settings, "action": "create"}
        await api(client, f"CONSUMER.CREATE.{stream}.{name}", query)


async def fill(old):
    await declare(old)
    js = old.jetstream(timeout=20)
    bucket = await js.create_key_value(bucket="settings", replicas=3)
    await first(lambda: bucket.put("fixed", b"1"))
    await (await js.create_object_store("files", replicas=3)).put("file", FILE)
    await create(old, "COPY", mirror={"name": "ORDERS"}, num_replicas=3)
    await create(old, "ALL", sources=[{"name": "ORDERS"}], num_replicas=3)
    settings = {"max_bytes": 1000, "first_seq": 5, "allow_atomic": True, "num_replicas": 3}
    await create(old, "FULL", subjects=["full"], **settings)
    await create(old, "SUMS", subjects=["sum"], allow_msg_counter=True, num_replicas=3)
    await first(lambda: js.publish("sum", headers={"Nats-Incr": "+41"}))
    await create(old, "CLOCK", subjects=["clock.*"], allow_msg_schedules=True, num_replicas=3)
    schedule = {"Nats-Schedule": "@at 2200-01-01T00:00:00Z", "Nats-Schedule-Target": "clock.ring"}
    await first(lambda: js.publish("clock.alarm", headers=schedule))
    for number in range(30):
        await js.publish("full", b"x", headers={"Nats-Msg-Id": f"{number:030}"})


class Load:
    """Publishes and consumes, and remembers what the servers have confirmed."""

    def __init__(self, client):
        self.js, self.is_running, self.count = client.jetstream(timeout=2), True, 0
        self.published = {stream: set() for stream in STREAMS}
        # The messages whose acknowledgement was sent, and those for which it was confirmed.
        self.handled = {consumer: set() for consumer in CONSUMERS}
        self.confirmed = {consumer: set() for consumer in CONSUMERS}
        self.tasks = asyncio.gather(self.publish(), *map(self.consume, CONSUMERS))

    async def publish(self):
        bucket = await self.js.key_value("settings")
        while self.is_running:
            self.count += 1
            text = str(self.count)
            for stream, subject in SUBJECTS.items():
                headers = {"Nats-Msg-Id": text}
                await until(text, lambda: self.js.publish(subject, text.encode(), headers=headers))
                self.published[stream].add(text)
            await until(text, lambda: bucket.put(f"key{self.count % 5}", text.encode()))
            await asyncio.sleep(0.05)

    async def consume(self, consumer):
        pulls = await self.js.pull_subscribe_bind(consumer[1], consumer[0])
        while self.is_running:
            try:
                for message in await pulls.fetch(5, timeout=1):
                    text = message.data.decode()
                    if consumer[1] != "audit" and int(text) % 10 == 7:
                        continue
                    self.handled[consumer].add(text)
                    await message.ack_sync(timeout=2)
                    self.confirmed[consumer].add(text)
            except FAILURES:
                await asyncio.sleep(0.1)

    async def advance(self, count):
        goal = self.count + count
        await until("more load", lambda: asyncio.sleep(0, self.count >= goal))


async def check_consumers(wiber, load):
    for (stream, name), handled in load.handled.items():
        # The messages that were open at the cut-over return after the ack wait.
        config = (await api(wiber, f"CONSUMER.INFO.{stream}.{name}"))["config"] | {"ack_wait": 10**9}
        info = await api(wiber, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
        pending = info["num_pending"] + info["num_ack_pending"]
        pulls = await wiber.jetstream().pull_subscribe_bind(name, stream)
        delivered = []
        while len(delivered) < pending:
            for message in await pulls.fetch(1, timeout=30):
                await message.ack_sync(timeout=10)
                delivered = sorted({*delivered, message.data.decode()})
        assert load.published[stream] <= handled | set(delivered), f"{name} has lost messages"
        assert not {"old", "1"} & set(delivered), name
        if stream == "JOBS" or f"Consumer {name} had" not in load.report:
            assert not load.confirmed[stream, name] & set(delivered), f"{name} has forgotten acknowledgements"


async def check(old, wiber, load):
    for stream in [*STREAMS, "KV_settings", "OBJ_files", "COPY", "ALL", "FULL"]:
        assert await messages(wiber, stream) == await messages(old, stream), stream
    await declare(wiber)
    await check_consumers(wiber, load)
    js = wiber.jetstream(timeout=10)
    assert (await (await js.object_store("files")).get("file")).data == FILE
    assert b'"val":"42"' in (await wiber.request("sum", timeout=10, headers={"Nats-Incr": "1"})).data
    cancel = {"Nats-Schedule-Next": "purge", "Nats-Scheduler": "clock.alarm"}
    await js.publish("clock.ring", headers=cancel)
    assert [m["subject"] for m in await messages(wiber, "CLOCK")] == ["clock.ring"]
    bucket = await js.key_value("settings")
    await bucket.update("fixed", b"2", last=(await bucket.get("fixed")).revision)
    assert (await js.publish("orders.new", b"", headers={"Nats-Msg-Id": "1"})).duplicate
    last = (await api(old, "STREAM.INFO.ORDERS"))["state"]["last_seq"]
    assert (await js.publish("orders.new", b"next")).seq == last + 1
    for stream in "COPY", "ALL":
        expected = [m["data"] for m in await messages(old, stream)] + ["bmV4dA=="]

        async def continues():
            return [m["data"] for m in await messages(wiber, stream)] == expected

        await until(f"the next message in {stream}", continues)


async def main():
    plan, copy, finish, inspect = blocks("sh")[:4]
    servers = start_old_cluster()
    old = await connect(OLD, user="app", password="pw")
    await fill(old)
    load = Load(old)
    urls = iter(OLD)
    add_to_configuration(re.sub(r"nats://[\d.:]+", lambda _: next(urls), blocks("yaml")[0]))
    await load.advance(30)
    wiber = await connect(WIBER)
    assert "dropped" not in await run(plan)
    assert "has no stream JOB." in await run(plan.strip() + " --exclude JOB", status=1)
    assert not (await api(wiber, "STREAM.NAMES"))["streams"]

    interrupted = await begin(copy)
    await until("the first mirror", lambda: api(wiber, "STREAM.INFO.ALL"))
    interrupted.kill()
    await run(copy)
    assert "still in use" in await run(finish, status=1)

    await api(old, "STREAM.MSG.DELETE.ORDERS", {"seq": 5})
    load.published["ORDERS"].remove("4")
    servers[(await api(old, "STREAM.INFO.JOBS"))["cluster"]["leader"]].kill()
    leader = (await api(wiber, "STREAM.INFO.ORDERS"))["cluster"]["leader"]
    os.kill(NODES[leader]["pid"], signal.SIGKILL)
    await load.advance(20)
    load.is_running = False
    await load.tasks

    async def is_idle():
        infos = [await api(old, f"STREAM.INFO.{name}") for name in ("ORDERS", "COPY", "ALL")]
        return len({info["state"]["last_seq"] for info in infos}) == 1

    await until("the copies of the old cluster", is_idle)
    load.report = await run(finish)
    assert "JOBS: Moved with 1 consumer." in load.report
    assert "Moved" not in await run(finish)
    assert "billing" in await run(inspect)
    await check(old, wiber, load)
    await old.jetstream(timeout=20).publish("jobs.late", b"0")
    assert "is an earlier copy" in await run(f"{plan.strip()} --stream JOBS", status=1)


run_async(main())
