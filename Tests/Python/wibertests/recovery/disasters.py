"""Destroys a cluster that two accounts use, and continues on its standby or from its backup.

The argument is `standby` or `backup`. With `hazards`, it tries what must not fool a standby.
"""

import asyncio
import base64
import datetime
import json
import shutil
import signal
import sys
import time

import nats

from wibertests.mqtt.peers import V311, Device
from wibertests.recovery.sites import ACCOUNTS, HOUR, Site, add_consumer, api, ask, messages, publish, until
from wibertests.rig.checks import expect
from wibertests.rig.tasks import cancel_all, run_async

FAILURES = (nats.errors.Error, asyncio.TimeoutError, AssertionError)
JOBS = {"name": "jobs", "subjects": ["jobs.>"], "retention": "workqueue", "duplicate_window": HOUR, "num_replicas": 3}


class Shop:
    """Publishes, delays and works off jobs in one account, and remembers when each step was confirmed."""

    def __init__(self, account):
        self.account, self.count, self.tasks = account, 0, []
        self.confirmed, self.finished, self.runs = {}, {}, []
        self.values = {}

    async def begin(self, site):
        self.client = client = await site.connect(self.account)
        await api(client, "STREAM.CREATE.jobs", JOBS)
        await add_consumer(client, "jobs", "workers", ack_wait=2 * 10**9)
        self.bucket = await client.jetstream(timeout=20).create_key_value(bucket="state", replicas=3)
        await publish(client, "jobs.run", "tomorrow", Wiber_Delay="24h")
        device = Device(site, "lamp", V311, keeps=True, login=client.login)
        device.subscribe("lamp/set")
        device.disconnect()
        switch = Device(site, "switch", V311, login=client.login)
        assert switch.publish("lamp/set", self.account) is True
        assert switch.publish("room/1", self.account, retain=True) is True
        switch.disconnect()
        self.tasks = [asyncio.create_task(self.produce()), asyncio.create_task(self.work(client))]

    async def produce(self):
        while True:
            self.count += 1
            job, delay = f"{self.account}-{self.count}", {"Wiber_Delay": "2s"} if self.count % 3 == 0 else {}
            await until(job, lambda: publish(self.client, "jobs.run", job, Nats_Msg_Id=job, **delay))
            self.confirmed[job] = (time.time(), delay)
            await until(job, lambda: self.bucket.put("count", b"%d" % self.count))
            self.values[self.count] = time.time()
            await asyncio.sleep(0.02)

    async def work(self, client):
        pulls = await client.jetstream(timeout=20).pull_subscribe_bind("workers", "jobs")
        while True:
            try:
                [message] = await pulls.fetch(1, timeout=1)
                self.runs.append(message.data.decode())
                await message.ack_sync(timeout=2)
                self.finished.setdefault(message.data.decode(), time.time())
            except FAILURES:
                await asyncio.sleep(0.05)

    async def advance(self, count):
        goal = self.count + count
        await until("more load", lambda: asyncio.sleep(0, self.count >= goal))

    async def stop(self):
        await cancel_all(self.tasks)
        await asyncio.gather(*self.tasks, return_exceptions=True)

    async def resume(self, site, safe):
        """Checks that the site has everything that was confirmed before the time `safe`."""
        client, earlier = await site.connect(self.account), len(self.runs)
        owed = {job for job, (at, _) in self.confirmed.items() if at < safe}
        done = {job for job, at in self.finished.items() if at < safe}
        assert len(owed) > 20 and len(done) > 10, (len(owed), len(done))
        for job in owed:
            delay = self.confirmed[job][1]
            retry = await until(job, lambda: publish(client, "jobs.run", job, Nats_Msg_Id=job, **delay))
            assert retry.duplicate, f"The ID of {job} is lost."
        self.tasks = [asyncio.create_task(self.work(client))]
        await publish(client, "jobs.run", "after", Wiber_Delay="2s")
        # Each job that was open at `safe` runs here, unless the site knows that it was finished.
        await until("the open jobs", lambda: asyncio.sleep(0, owed | {"after"} <= set(self.runs)))
        await until("an empty queue", lambda: self.is_empty(client))
        await self.stop()
        expect(done & set(self.runs[earlier:]), set())
        assert all(job == "after" or job.startswith(self.account) for job in self.runs), self.runs
        assert base64.b64encode(b"tomorrow").decode() in [m.get("data") for m in await messages(client, "DELAYED_jobs")]

        bucket = await client.jetstream(timeout=20).key_value("state")
        entry = await bucket.get("count")
        assert int(entry.value) >= max(count for count, at in self.values.items() if at < safe)
        await bucket.update("count", b"0", last=entry.revision)
        device = Device(site, "lamp", V311, keeps=True, login=client.login)
        assert device.is_resumed
        device.expect("lamp/set", self.account)
        device.subscribe("room/+")
        device.expect("room/1", self.account, retain=True)
        device.disconnect()

    @staticmethod
    async def is_empty(client):
        return (await api(client, "STREAM.INFO.jobs"))["state"]["messages"] == 0


async def destroy(primary, shops):
    primary.cluster.kill()
    shutil.rmtree(primary.name)
    for shop in shops:
        await shop.stop()


def seconds(text):
    return datetime.datetime.fromisoformat(text).timestamp()


async def fail_over(east, shops):
    west = Site("west", nodes=3, follows=(east, "standby-"))
    await west.run("standby", "start", "east-shop", "east-audit")
    await api(shops[0].client, "STREAM.CREATE.late", {"name": "late", "num_replicas": 3})
    await publish(shops[0].client, "late", "created after the start")
    created = time.time()
    assert "is running" in await west.run("standby", "promote", status=1)
    assert "still in use" in await west.run("standby", "promote", "--planned", "--clients-stopped", status=1)
    west.cluster.kill()
    west.cluster.start()
    await shops[0].advance(40)

    async def lags():
        asked = time.time()
        accounts = json.loads(await west.run("standby", "status", "--json"))["accounts"]
        safe = {entry["account"]: asked - entry["lag_seconds"] for entry in accounts}
        return safe if min(safe.values()) > created + 3 else None

    safe = await until("a standby that is current", lags)
    await destroy(east, shops)
    lines = (await west.run("standby", "promote", "--json")).splitlines()
    results = [json.loads(line) for line in lines if not line.startswith("Waiting")]
    expect(len(results), 2)
    for result in results:
        assert seconds(result["complete_until"]) >= safe[result["account"]] - 0.5, result
        safe[result["account"]] = max(safe[result["account"]], seconds(result["complete_until"]))
    for shop in shops:
        await shop.resume(west, safe[shop.account])
    expect(len(await messages(await west.connect("shop"), "late")), 1)
    await fail_back(west)


async def fail_back(west):
    """Goes back to a new cluster, which has a topic of its own and may not close its primary."""
    rebuilt = Site("rebuilt", follows=(west, "standby-"))
    client = await rebuilt.connect("shop")
    await api(client, "STREAM.CREATE.late", {"name": "late"})
    await publish(client, "late", "a write that the failover has lost")
    assert "shop/late: This cluster has another topic" in await rebuilt.run("standby", "start", "west-shop", status=1)
    assert "shop/late: 1 message existed" in await rebuilt.run(
        "standby", "start", "west-shop", "west-audit", "--replace"
    )
    assert (await rebuilt.run("standby", "promote", "--planned", "--clients-stopped")).count("Nothing was lost.") == 2
    for stream in "late", "KV_state", "DELAYED_jobs":
        expect(await messages(client, stream), await messages(await west.connect("shop"), stream))


async def restore(east, shops):
    safe = time.time()
    await east.run("backup", "--all", "--to", "backup")
    await destroy(east, shops)
    west = Site("west", nodes=3)
    assert "intact" in await west.run("backup", "--verify", "backup")
    await west.run("restore", "backup", "--all-accounts")
    for shop in shops:
        await shop.resume(west, safe)


async def await_state(site, text):
    async def shows():
        return text in await site.run("standby", "status", status=None)

    await until(text, shows)


async def hazards():
    east = Site("east", nodes=3, settings="max_payload: 12MiB\n")
    west = Site("west", follows=(east, "standby-"), settings=east.settings)
    primary, standby = await east.connect("shop"), await west.connect("shop")
    for name in "large", "orders":
        await api(primary, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "num_replicas": 3})
    await publish(primary, "large.a", "x" * 10_000_000)
    await west.run("standby", "start", "east-shop")
    expect((await api(standby, "STREAM.INFO.large"))["state"]["messages"], 1)
    assert Device(west, "lamp", login=standby.login).code >= 0x80
    expect((await api(standby, "STREAM.NAMES"))["streams"], ["large", "orders"])
    for verb in "DELETE", "PROMOTE":
        expect((await ask(await west.connect("limited"), f"STREAM.{verb}.$STANDBY"))["error"]["code"], 403)

    # The standby's connection ends on one of these servers, while the other two can take writes.
    east.cluster.first.freeze()
    assert "Nothing was promoted" in await west.run("standby", "promote", status=1)
    east.cluster.first.process.send_signal(signal.SIGCONT)
    await await_state(west, "following")

    await api(standby, "STREAM.CREATE.own", {"name": "own", "subjects": ["orders.eu"]})
    await await_state(west, "overlap those of topic own")
    assert "topic own" in await west.run("standby", "promote", "--force", status=1)
    await api(standby, "STREAM.DELETE.own")
    await await_state(west, "following")

    east.cluster.kill()
    await api(standby, "STREAM.DELETE.orders")
    await await_state(west, "deleted on this cluster")
    assert "incomplete" in await west.run("standby", "promote", status=1)
    west.cluster.kill()
    west.cluster.start()
    assert "incomplete" in await west.run("standby", "promote", status=1)
    await west.run("standby", "stop")
    await west.run("standby", "start", "east-shop", status=1)
    assert "with 1 topic. It was incomplete" in await west.run("standby", "promote", "--force")
    expect((await publish(await west.connect("shop"), "large.b")).seq, 2)

    rebuilt = Site("rebuilt", nodes=3, follows=(west, "standby-"), settings=east.settings)
    await rebuilt.run("standby", "start", "west-shop")
    expect((await api(await rebuilt.connect("shop"), "STREAM.INFO.large"))["config"]["num_replicas"], 3)


async def main():
    if sys.argv[1] == "hazards":
        return await hazards()
    east, shops = Site("east", nodes=3), [Shop(account) for account in ACCOUNTS]
    for shop in shops:
        await shop.begin(east)
    await asyncio.gather(*(shop.advance(60) for shop in shops))
    await {"standby": fail_over, "backup": restore}[sys.argv[1]](east, shops)


run_async(main())
