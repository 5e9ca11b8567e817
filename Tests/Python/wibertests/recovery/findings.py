"""Checks that the doctor and the metrics tell the truth about a real cluster.

With `faults` and `recovery`, each fault must appear in both, and only for the right account. With `healthy`, a mixed
load must raise no finding for WIBER_HEALTHY_SECONDS.
"""

import asyncio
import base64
import json
import os
import re
import sys
import time
import urllib.request

import nats

from wibertests.mqtt.peers import V311, Device
from wibertests.recovery.sites import Site, add_consumer, api, ask, publish, pull, until
from wibertests.rig.checks import PATIENCE, expect
from wibertests.rig.tasks import run_async

# A machine that runs other tests at the same time can cause these for real.
OF_THE_MACHINE = (
    set(
        """no_quorum node_down topic_leaderless topic_under_replicated disk_slow disk_low clock_wrong
    loop_busy consumers_unchecked node_unchecked settings_unchecked""".split()
    )
    if not os.environ.get("WIBER_STRICT")
    else {"disk_low"}
)


async def get(node, path, user="ops"):
    login = base64.b64encode(f"{user}:pw".encode()).decode()
    request = urllib.request.Request(node.http_url + path)
    request.add_header("Authorization", f"Basic {login}")
    return await asyncio.to_thread(lambda: urllib.request.urlopen(request, timeout=PATIENCE).read().decode())


async def listed(node, user="ops"):
    findings = json.loads(await get(node, "/api/doctor", user))["findings"]
    return {finding["kind"]: finding for finding in findings if finding["kind"] not in OF_THE_MACHINE}


async def exported(nodes):
    texts = [await get(node, "/metrics") for node in nodes]
    return set(re.findall(r'wiber_finding_severity{kind="(\w+)"} [123]', "".join(texts))) - OF_THE_MACHINE


async def agree(site, *kinds):
    """Waits until every node lists exactly these kinds, and the metrics have the same ones."""

    async def probe():
        views = [set(await listed(node)) for node in site.cluster.nodes] + [await exported(site.cluster.nodes)]
        assert all(view == set(kinds) for view in views), views
        return True

    await until(f"the findings {kinds}", probe)


async def add_stream(client, name, **settings):
    await api(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "num_replicas": 3} | settings)


async def faults():
    east = Site("east", nodes=3, settings="backup_max_age: 1h\n")
    shop = await east.connect("shop")
    await add_stream(shop, "jobs", retention="workqueue")
    await add_consumer(shop, "jobs", "workers", max_deliver=1)
    await publish(shop, "jobs.a")
    await (await pull(shop, "jobs", "workers", 1))[0].nak()
    await add_stream(shop, "events", max_msgs=2)
    await add_consumer(shop, "events", "store", pause_until="2200-01-01T00:00:00Z")
    for _ in range(5):
        await publish(shop, "events.a")
    await add_stream(shop, "full", max_msgs=1, discard="new", num_replicas=1)
    await publish(shop, "full.a")
    assert b"error" in (await shop.request("full.a", timeout=20)).data
    await agree(east, "messages_given_up", "messages_expired", "topic_refusing", "topic_single_replica")

    async def counts_all_losses():
        title = (await listed(east.cluster.nodes[0], "shop"))["messages_expired"]["title"]
        assert "has lost 3 messages" in title, title
        return True

    # The finding appears with the first message that retention deletes.
    await until("the count of the lost messages", counts_all_losses)
    expect(await listed(east.cluster.nodes[0], "audit"), {})

    await east.run("silence", "messages_expired", "--for", "1h", user="shop", status=1)
    await east.run("silence", "messages_expired", "--topic", "events", "--account", "shop", "--for", "1h")
    await agree(east, "messages_given_up", "topic_refusing", "topic_single_replica")
    assert "1 silenced finding" in await east.run("doctor", status=None)
    await east.run("silence", "messages_expired", "--topic", "events", "--account", "shop", "--end")
    await agree(east, "messages_given_up", "messages_expired", "topic_refusing", "topic_single_replica")
    for name in "jobs", "events", "full":
        await api(shop, f"STREAM.DELETE.{name}")
    await agree(east)


async def recovery():
    east = Site("east", settings="backup_max_age: 8s\n")
    shop = await east.connect("shop")
    await add_stream(shop, "orders", num_replicas=1)
    # The client would reconnect without end once its cluster is killed.
    await shop.close()
    await agree(east, "backup_old")
    await east.run("backup", "--all", "--to", "saved")
    await agree(east)
    west = Site("west", follows=(east, "standby-"))
    await west.run("standby", "start", "east-shop", user="shop")
    await agree(west)
    east.cluster.kill()
    await agree(west, "standby_stopped")
    assert "wiber standby promote" in await west.run("doctor", status=3)


async def healthy():
    site = Site("busy", nodes=3, settings="backup_max_age: 1d\n")
    shop = await site.connect("shop")
    stream = shop.jetstream(timeout=20)
    await add_stream(shop, "jobs", retention="workqueue", max_age=3600 * 10**9)
    await add_stream(shop, "events", max_msgs=300)
    await add_stream(shop, "news", retention="interest")
    await add_stream(shop, "scratch", max_msgs=1000)
    await add_stream(shop, "copy", subjects=[], max_msgs=300, mirror={"name": "events", "filter_subject": "events.0"})
    await add_stream(shop, "all", subjects=[], max_msgs=300, sources=[{"name": "events"}])
    bucket = await stream.create_key_value(bucket="state", replicas=3, ttl=20)
    objects = await stream.create_object_store("files", replicas=3)
    watcher = await bucket.watchall()
    device = Device(site, "device", V311, keeps=True, login=("shop", "pw"))
    device.subscribe("sensors/#")
    done = 0

    async def work(topic, name, **settings):
        nonlocal done
        await add_consumer(shop, topic, name, ack_wait=5 * 10**9, max_deliver=5, **settings)
        worker = await stream.pull_subscribe_bind(name, topic)
        while True:
            try:
                batch = await worker.fetch(20, timeout=1)
            except (TimeoutError, nats.errors.Error, nats.js.errors.Error):
                continue
            for message in batch:
                fails = message.metadata.sequence.stream % 10 == 0 and message.metadata.num_delivered == 1
                await (message.nak(delay=0.2) if fails else message.ack())
                done += 1

    async def watch():
        async for _ in watcher:
            pass

    async def produce():
        for number in range(10**9):
            await publish(shop, "jobs.run", "job", **({"Wiber_Delay": "2s"} if number % 5 == 0 else {}))
            for topic in "events", "news", "scratch":
                await publish(shop, f"{topic}.{number % 3}", "text")
            await bucket.put(f"key{number % 7}", b"value")
            if number % 20 == 0:
                await objects.put("report", bytes(200_000))
                await asyncio.to_thread(device.publish, "sensors/1", "21", retain=True)
                await ask(shop, "STREAM.PURGE.scratch")
            await asyncio.sleep(0.1)

    readers = [("jobs", "workers"), ("events", "store"), ("news", "a"), ("news", "b"), ("copy", "c"), ("all", "d")]
    jobs = [work(*reader) for reader in readers + [("scratch", "e")]]
    tasks = [asyncio.create_task(job) for job in jobs + [work("events", "f", filter_subject="events.1"), watch()]]
    tasks.append(asyncio.create_task(produce()))
    end, checks = time.monotonic() + int(os.environ.get("WIBER_HEALTHY_SECONDS", 40)), 0
    while time.monotonic() < end:
        await asyncio.wait(tasks, timeout=2, return_when=asyncio.FIRST_EXCEPTION)
        for task in tasks:
            if task.done():
                task.result()
        expect(await listed(site.cluster.nodes[checks % 3]), {})
        expect(await exported(site.cluster.nodes), set())
        checks += 1
    assert done > 100, done
    print(f"{checks} checks and {done} deliveries without a finding", flush=True)


if __name__ == "__main__":
    run_async({"faults": faults, "recovery": recovery, "healthy": healthy}[sys.argv[1]]())
