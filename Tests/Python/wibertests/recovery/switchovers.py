"""Moves the role of the primary between two clusters, as docs/how-to/recover-in-another-cluster.md does.

`load` switches over and back while clients work. `mistakes` runs the commands out of order. `diverged` brings an old
primary back that has messages of its own.
"""

import asyncio
import base64
import contextlib
import json
import os
import sys

import nats

from wibertests.apps.support import Events
from wibertests.recovery.sites import ACCOUNTS, HOUR, Site, add_consumer, api, ask, messages, publish, until
from wibertests.rig.checks import expect
from wibertests.rig.tasks import run_async


async def add_stream(client, name, **settings):
    config = {"name": name, "subjects": [f"{name}.>"], "duplicate_window": HOUR}
    await api(client, f"STREAM.CREATE.{name}", config | {"num_replicas": len(client.site.urls)} | settings)


async def connect(site, account="shop"):
    """Returns a client that ends with its node. Any other one would keep the script from exiting."""
    return await site.connect(account, allow_reconnect=False)


async def offer(client, subject, text, **headers):
    """Returns whether a message is acknowledged. Its ID makes it safe to offer it again."""
    with contextlib.suppress(nats.errors.Error):
        reply = await client.request(subject, text.encode(), timeout=2, headers={"Nats-Msg-Id": text[:32]} | headers)
        return "error" not in json.loads(reply.data)


async def store(client, subject, *texts):
    for text in texts:
        await until(f"a publish to {subject}", lambda: offer(client, subject, text))


async def texts(client, stream):
    return [base64.b64decode(message["data"]).decode() for message in await messages(client, stream)]


async def await_texts(client, stream, wanted, order=list):
    async def has_all():
        expect(order(await texts(client, stream)), order(wanted))
        return True

    await until(f"the messages of {stream} in {client.site.name}", has_all)


async def await_state(site, state, account="shop"):
    """Returns the status of an account, once it has this state."""

    async def probe():
        output = await site.run("standby", "status", "--account", account, "--json", status=None)
        return next((entry for entry in json.loads(output).get("accounts", []) if entry["state"] == state), None)

    return await until(f"the state {state} of {site.name}", probe)


async def await_disk(site, text, is_there):
    async def probe():
        grep = await asyncio.create_subprocess_exec("grep", "-rqsF", text, site.name)
        return await grep.wait() == (0 if is_there else 1) or await asyncio.sleep(0.3)

    await until(f"{'a copy' if is_there else 'an erasure'} on the disk of {site.name}", probe)


class Load:
    """Publishers and a worker that are never stopped, and use whichever cluster serves them."""

    def __init__(self, clients):
        self.clients = clients
        self.sent = {"orders": [], "later": [], "jobs": []}
        self.started = set()
        self.finished = set()
        self.is_publishing = self.is_working = True
        self.publishers = [asyncio.create_task(self.produce(name)) for name in self.sent]
        self.worker = asyncio.create_task(self.work())

    async def produce(self, name):
        clients = list(self.clients)
        headers = {"Wiber-Delay": "1s"} if name == "later" else {}
        while self.is_publishing:
            text = f"{name}-{len(self.sent[name])}"
            if await offer(clients[0], f"{name}.new", text, **headers):
                self.sent[name].append(text)
            else:
                clients.reverse()
            await asyncio.sleep(0.03)

    async def work(self):
        clients = list(self.clients)
        while self.is_working:
            with contextlib.suppress(nats.errors.Error):
                if await self.run_job(clients[0]):
                    continue
            clients.reverse()
            await asyncio.sleep(0.03)

    async def run_job(self, client):
        inbox = await client.subscribe(client.new_inbox())
        try:
            request = b'{"batch":1,"expires":300000000}'
            await client.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.workers", request, reply=inbox.subject)
            message = await inbox.next_msg(timeout=1)
        finally:
            await inbox.unsubscribe()
        if message.subject != "jobs.new":
            return False
        job = message.data.decode()
        assert job not in self.finished, f"{client.site.name} has delivered {job} after its acknowledgement."
        self.started.add(job)
        if job.endswith("0"):
            await message.term()
        elif not (await message.ack_sync(timeout=2)).headers:
            self.finished.add(job)
        return True

    async def wait(self, what, condition):
        await until(what, lambda: asyncio.sleep(0, self.worker.done() or condition()))
        if self.worker.done():
            self.worker.result()

    async def advance(self):
        goals = [(done, len(done) + 35) for done in (*self.sent.values(), self.finished)]
        await self.wait("more load", lambda: all(len(done) >= goal for done, goal in goals))

    async def finish(self, client):
        self.is_publishing = False
        await asyncio.gather(*self.publishers)
        # The last attempt of a publisher may have been stored without an answer.
        for name, sent in self.sent.items():
            sent.append(f"{name}-{len(sent)}")
            headers = {"Wiber-Delay": "1s"} if name == "later" else {}
            await until(sent[-1], lambda: offer(client, f"{name}.new", sent[-1], **headers))
        await self.wait("all jobs", lambda: self.started == set(self.sent["jobs"]))
        await await_texts(client, "jobs", [])
        self.is_working = False
        await self.worker


def read_events(site, last_id, wanted):
    """Expects the next orders without a reset or a gap, and returns the last ID."""
    resume = {"Last_Event_ID": last_id} if last_id else {}
    events = Events(site.cluster.first.app, "/v1/topics/orders/events?from=first", ("shop", "pw"), **resume)
    expect([events.take()["data"] for _ in wanted], wanted)
    events.close()
    return events.last_id


async def load():
    east = Site("east", nodes=3, keys=["app_port"])
    west = Site("west", follows=(east, "switch-"), keys=["app_port"])
    east.follow(west, "switch-")
    clients = {site: await connect(site) for site in (east, west)}
    first = clients[east]
    for name in "orders", "later", "dead", "secrets":
        await add_stream(first, name)
    await add_stream(first, "jobs", retention="workqueue")
    await add_stream(first, "all", subjects=[], sources=[{"name": "orders"}])
    await add_consumer(first, "jobs", "workers", ack_wait=2 * 10**9, metadata={"wiber.dlq": "dead"})
    secret = os.urandom(16).hex()
    for text in "kept", secret:
        await publish(first, "secrets.a", text)
    await west.run("standby", "start", "east-shop")
    await await_disk(west, secret, is_there=True)
    await api(first, "STREAM.MSG.DELETE.secrets", {"seq": 2})

    traffic = Load(clients.values())
    await traffic.advance()
    await await_disk(west, secret, is_there=False)
    seen = list(traffic.sent["orders"])
    last_id = await asyncio.to_thread(read_events, east, None, seen)
    for epoch, old, new in (1, east, west), (2, west, east):
        assert "Nothing was lost." in await new.run("standby", "promote", "--planned")
        assert "everything" not in await old.run("standby", "status", status=None)
        assert not await offer(clients[old], "orders.new", "straggler")
        await traffic.advance()
        status = await await_state(old, "following")
        expect((status["epoch"], status["saved"]), (epoch, []))
        await await_state(new, "primary")
        unseen = traffic.sent["orders"][len(seen) :]
        last_id = await asyncio.to_thread(read_events, new, last_id, unseen)
        seen += unseen
    await traffic.finish(first)

    for client in clients.values():
        for name in "orders", "all":
            await await_texts(client, name, traffic.sent["orders"])
        await await_texts(client, "later", traffic.sent["later"], sorted)
        await await_texts(client, "dead", [job for job in traffic.sent["jobs"] if job.endswith("0")], sorted)
        await await_texts(client, "secrets", ["kept"])
    expect((await api(first, "STREAM.INFO.orders"))["config"]["num_replicas"], 3)


async def mistakes():
    east = Site("east")
    west = Site("west", follows=(east, "standby-"))
    for account in ACCOUNTS:
        client = await connect(east, account)
        await add_stream(client, "orders")
        await store(client, "orders.new", "first")
    assert "no standby" in await west.run("standby", "promote", "--force", status=1)
    for _ in range(2):
        await west.run("standby", "start", "east-shop", "east-audit")
    assert "--clients-stopped" in await west.run("standby", "promote", "--planned", status=1)
    west.follow(None)
    await await_state(west, "no contact")
    assert "may be running" in await west.run("standby", "promote", status=1)
    west.follow(east, "switch-")

    # This is the way back, although nothing was promoted.
    east.follow(west, "switch-")
    output = await east.run("standby", "start", "west-shop", "west-audit", "--replace", status=1)
    expect(output.count("itself a standby"), 2)
    assert "is no standby" in await east.run("standby", "status", status=1)
    report = json.loads(await east.run("standby", "status", "--json", status=1))
    expect([sorted(report), report["code"]], [["accounts", "code", "error"], "NOT_FOUND"])
    east.follow(None)

    await interrupt_switchover(east, west)
    assert "is now closed, and takes no writes. It does not follow" in await west.run("standby", "promote", "--planned")
    expect((await west.run("standby", "promote", "--planned")).count("already the primary, in epoch 1"), 2)
    assert "is promoted" in await west.run("standby", "promote", "--undo", status=1)
    await store(await connect(west), "orders.new", "third")

    # The old primary stays closed until it has a remote.
    old = await connect(east)
    assert "Another cluster is the primary" in await east.run("standby", "promote", "--planned", status=1)
    assert not await offer(old, "orders.new", "straggler")
    assert "error" in await ask(old, "STREAM.CREATE.new", {"name": "new"})
    east.follow(west, "switch-")
    for account in ACCOUNTS:
        await await_state(east, "following", account)
    await await_texts(old, "orders", ["first", "second", "third"])

    west.cluster.kill()
    stop = "standby stop --delete-topics --yes".split()
    assert "--discard-only-copy" in await east.run(*stop, status=1)
    assert "Deleted 1 topic." in await east.run(*stop, "--discard-only-copy", "--account", "audit")
    expect(await texts(old, "orders"), ["first", "second", "third"])


async def interrupt_switchover(east, west):
    """Undoes a switchover of the account shop, and leaves a second one unfinished."""
    standby = await connect(west)

    async def may_close():
        return (await api(standby, "STREAM.INFO.$STANDBY"))["wiber_standby"].get("may_close")

    async def begin():
        """Sends the only request with which `promote --planned` changes anything."""
        await api(standby, "STANDBY.CHANGE", {"action": "switch_over"})
        await await_state(east, "closed")

    await until("the new permission", may_close)
    # These subjects keep the switchover from reaching its promotion.
    await add_stream(standby, "own", subjects=["orders.eu"])
    await await_state(west, "incomplete")
    await begin()
    assert "--undo" in await west.run("standby", "stop", "--account", "shop", status=1)
    assert "--force --account shop`" in await east.run("standby", "promote", status=1)
    east.cluster.first.restart()
    primary = await connect(east)
    assert not await offer(primary, "orders.new", "straggler")
    assert "Undid the switchover of account shop" in await west.run("standby", "promote", "--undo")
    expect((await west.run("standby", "promote", "--undo")).count("no switchover"), 2)
    await store(primary, "orders.new", "second")
    await begin()
    await await_state(west, "following", "audit")
    await api(standby, "STREAM.DELETE.own")


class Meter:
    """Stands for a site in a remote, and counts the bytes on the link."""

    async def start(self, site):
        self.name = site.name
        self.port = site.cluster.first.port
        self.count = 0
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        self.urls = [f"nats://127.0.0.1:{self.server.sockets[0].getsockname()[1]}"]
        return self

    async def serve(self, reader, writer):
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.port)
            await asyncio.gather(self.copy(reader, far_writer), self.copy(far_reader, writer))

    async def copy(self, reader, writer):
        with contextlib.closing(writer):
            while data := await reader.read(1 << 16):
                self.count += len(data)
                writer.write(data)


async def diverged():
    east = Site("east")
    west = Site("west", follows=(east, "switch-"))
    link = await Meter().start(west)
    east.follow(link, "switch-")
    shared = [os.urandom(50_000).hex() for _ in range(30)]
    newer = [os.urandom(50_000).hex(), "west"]
    old = await connect(east)
    for name in "orders", "quiet":
        await add_stream(old, name)
        await store(old, f"{name}.new", *shared)
    await west.run("standby", "start", "east-shop")

    west.cluster.kill()
    only_here = {"orders": ["east-1", "east-2", "east-3"], "late": ["east-4"]}
    await add_stream(old, "late")
    for name, own in only_here.items():
        await store(old, f"{name}.new", *own)
    east.cluster.kill()
    west.cluster.start()
    output = await west.run("standby", "promote", "--force")
    assert "not known to be closed" in output and "Nothing was lost" not in output
    await store(await connect(west), "orders.new", *newer)

    east.cluster.start()
    await await_state(east, "closed")
    assert not await offer(await connect(east), "orders.new", "straggler")
    assert "3 messages existed only in this cluster" in await east.run("standby", "start", "west-shop")
    assert 50_000 < link.count < 1_000_000, f"{link.count} bytes have crossed the link."

    async def check(state):
        saved = (await await_state(east, state))["saved"]
        expect({entry["of"]: entry["messages"] for entry in saved}, {"orders": 3, "late": 1})
        client = await connect(east)
        for entry in saved:
            await await_texts(client, entry["topic"], only_here[entry["of"]])
        for name, count in ("orders", 32), ("quiet", 30):
            found = await messages(client, name)
            is_same = found == await messages(await connect(west), name)
            assert is_same and len(found) == count, f"{name} differs, and has {len(found)} messages."

    await check("following")
    for site in west, east:
        site.cluster.first.restart()
    await check("following")
    assert "Nothing was lost." in await east.run("standby", "promote", "--planned")
    await await_state(west, "following")
    await check("primary")
    expect((await publish(await connect(east), "orders.new")).seq, 33)


run_async({"load": load, "mistakes": mistakes, "diverged": diverged}[sys.argv[1]]())
