"""Mirrors and sources across leaf connections that a proxy cuts. The last argument is the part."""

import asyncio
import base64
import collections
import contextlib
import os
import signal
import sys

from wibertests.copies.remote_setup import BINARY, NODES, PORTS, WIBER, api, connect, create, messages, until
from wibertests.rig.nodes import Cluster, NATSServer
from wibertests.rig.ports import free_port
from wibertests.rig.tasks import run_async


class Link:
    """A TCP proxy to the first of several ports that accepts a connection."""

    def __init__(self, port, targets):
        self.port, self.targets, self.writers = port, targets, []
        self.is_up, self.is_losing = True, False

    async def start(self):
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", self.port)
        return self

    async def serve(self, reader, writer):
        for port in self.targets if self.is_up else []:
            try:
                far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
            except OSError:
                continue
            self.writers += [writer, far_writer]
            with contextlib.suppress(asyncio.CancelledError):  # The script has ended.
                await asyncio.gather(self.pump(reader, far_writer), self.pump(far_reader, writer))
            break
        writer.close()

    async def pump(self, reader, writer):
        try:
            while data := await reader.read(65536):
                if not self.is_losing:
                    writer.write(data)
                    await writer.drain()
        except OSError:
            pass
        writer.close()

    def lose(self):
        """Drops all bytes until the cut, without telling either end."""
        self.is_losing = True

    def cut(self):
        self.is_up = self.is_losing = False
        while self.writers:
            self.writers.pop().transport.abort()


class Origin:
    """A stream whose messages are numbered from 1."""

    def __init__(self, client, name, subject):
        self.client, self.name, self.subject, self.count = client, name, subject, 0

    async def create(self, **settings):
        await create(self.client, self.name, subjects=[self.subject], **settings)
        return self

    async def publish(self, count):
        for _ in range(count):
            self.count += 1
            body, headers = b"%d" % self.count, {"Nats-Msg-Id": f"{self.subject}{self.count}"}
            send = self.client.jetstream().publish
            await until("a publish", lambda: send(self.subject, body, headers=headers))


def origin(name, domain):
    return {"name": name, "external": {"api": f"$JS.{domain}.API"}}


async def has(client, stream, count):
    async def probe():
        info = await api(client, f"STREAM.INFO.{stream}")
        assert info["state"]["messages"] == count, info
        return True

    await until(f"{count} messages in {stream}", probe)


async def has_all(client, stream, *origins):
    """Waits for a copy, and checks that it has each message once and in order."""
    await has(client, stream, sum(each.count for each in origins))
    found = collections.defaultdict(list)
    for message in await until(f"reading {stream}", lambda: messages(client, stream)):
        found[message["subject"]].append(int(base64.b64decode(message["data"])))
    assert found == {each.subject: list(range(1, each.count + 1)) for each in origins}, found


async def reaches(client, domain):
    await until(f"the link to {domain}", lambda: client.request(f"$JS.{domain}.API.INFO", b""))


async def lose_links(links, origins):
    """Publishes while the links lose their bytes, and while they are down."""
    for step in Link.lose, Link.cut:
        for link in links:
            step(link)
        await asyncio.gather(*(each.publish(20) for each in origins))


async def reports_links(client, stream, count):
    async def probe():
        info = await api(client, f"STREAM.INFO.{stream}")
        assert str(info).count("domain is not connected") == count, info
        return True

    await until(f"the errors of {stream}", probe)


async def start_edges():
    """Starts a nats-server and a Wiber node as leaves. Returns their links and their client ports."""
    leaf_ports, (to_east, to_west, east_port, west_port, http_port) = PORTS[:3], PORTS[3:]
    # The links end on different nodes, so at least one does not end on a copy's leader.
    links = [await Link(to_east, leaf_ports).start(), await Link(to_west, leaf_ports[::-1]).start()]
    NATSServer(
        "east",
        f"""listen: 127.0.0.1:{east_port}
        jetstream {{ store_dir: east, domain: east }}
        leafnodes {{ remotes [{{ url: "nats-leaf://127.0.0.1:{to_east}" }}] }}""",
        is_complete=True,
    ).start()
    settings = f"""
jetstream: {{ domain: west }}
leafnodes: {{ hubs: [{{ urls: ["nats-leaf://127.0.0.1:{to_west}"] }}] }}
"""
    # The proxies run on this thread, so it must not block until the node is ready.
    Cluster(settings, ["west"], name="west", ports=[west_port, free_port(), http_port], binary=BINARY).first.start()
    return links, (east_port, west_port)


async def wiber_hub():
    links, ports = await start_edges()
    hub = await connect(WIBER)
    east, west = [await connect(f"nats://127.0.0.1:{port}") for port in ports]
    for client, domain in (east, "hub"), (west, "hub"), (hub, "east"), (hub, "west"):
        await reaches(client, domain)
    readings = [
        await Origin(client, "S", f"s.{domain}").create(num_replicas=replicas)
        for client, domain, replicas in [(east, "east", 1), (west, "west", 1), (hub, "hub", 3)]
    ]
    prices = await Origin(hub, "PRICES", "prices").create(num_replicas=3)
    jobs = await Origin(hub, "JOBS", "jobs").create(num_replicas=3, retention="workqueue")
    sources = [origin("S", domain) for domain in ("east", "west", "hub")]
    await create(hub, "ALL", sources=sources, num_replicas=3)
    queues = [
        await Origin(client, "Q", f"q.{domain}").create(retention="workqueue")
        for client, domain in [(east, "east"), (west, "west")]
    ]
    await create(hub, "QUEUES", sources=[origin("Q", "east"), origin("Q", "west")], num_replicas=3)
    await create(east, "JOBS", sources=[origin("JOBS", "hub")])
    for edge in east, west:
        await create(edge, "PRICES", mirror=origin("PRICES", "hub"))
    origins = [*readings, *queues, prices, jobs]

    async def check():
        await has_all(hub, "ALL", *readings)
        await has_all(west, "PRICES", prices)
        await has_all(east, "PRICES", prices)
        await has_all(east, "JOBS", jobs)
        await has(hub, "JOBS", 0)
        await has_all(hub, "QUEUES", *queues)
        for edge in east, west:
            await has(edge, "Q", 0)

    await asyncio.gather(*(each.publish(20) for each in origins))
    await check()
    await lose_links(links, origins)
    await reports_links(hub, "ALL", 2)
    await has(hub, "JOBS", 40)
    leader = (await api(hub, "STREAM.INFO.ALL"))["cluster"]["leader"]
    for link in links:
        link.is_up = True
    await reaches(hub, "west")
    os.kill(NODES[leader]["pid"], signal.SIGKILL)
    await asyncio.gather(*(each.publish(20) for each in origins))
    await check()

    # A passive copy of a work queue gets the largest message in base64, which exceeds max_payload.
    large, once = os.urandom(1_000_000), {"Nats-Msg-Id": "large"}
    for name, client, domain, reader in ("UP", west, "west", hub), ("DOWN", hub, "hub", west):
        retention = "workqueue" if name == "UP" else "limits"
        await until(name, lambda: create(client, name, num_replicas=1, retention=retention))
        await until("a publish", lambda: client.jetstream().publish(name, large, headers=once))
        mirror = origin(name, domain)
        mirror["external"]["wiber_consume"] = False
        await until(name, lambda: create(reader, name, mirror=mirror, num_replicas=1))
        await has(reader, name, 1)
        assert (await until(name, lambda: reader.jetstream().get_msg(name, 1))).data == large


async def check_import(edge):
    """Copies from an account of the hub that exports only its consumers and their flow control."""
    shop = await connect(f"nats://shop:pw@127.0.0.1:{PORTS[2]}")
    orders = await Origin(shop, "ORDERS", "orders").create(retention="workqueue")
    await orders.publish(20)
    source = {"name": "ORDERS", "external": {"api": "shop.API", "deliver": "down.edge"}}
    await create(edge, "ORDERS", sources=[source])
    await has_all(edge, "ORDERS", orders)
    await has(shop, "ORDERS", 0)
    await api(shop, "STREAM.DELETE.ORDERS")
    await create(shop, "ORDERS", subjects=["orders"], retention="workqueue")
    await orders.publish(30)
    await has_all(edge, "ORDERS", orders)
    await has(shop, "ORDERS", 0)


ACCOUNTS = """
    no_auth_user: guest
    accounts {
      MAIN { jetstream: enabled, users: [{ user: guest, password: pw }]
        imports: [{ service: { account: SHOP, subject: "$JS.API.CONSUMER.>" }, to: "shop.API.CONSUMER.>" }
                  { service: { account: SHOP, subject: "$JS.FC.ORDERS.>" } }
                  { stream: { account: SHOP, subject: "down.>" } }] }
      SHOP { jetstream: enabled, users: [{ user: shop, password: pw }]
        exports: [{ service: "$JS.API.CONSUMER.>" }, { service: "$JS.FC.>" }, { stream: "down.>" }] }
    }"""


async def wiber_edge():
    link = await Link(PORTS[0], [PORTS[1]]).start()
    NATSServer(
        "hub",
        f"""listen: 127.0.0.1:{PORTS[2]}
        jetstream {{ store_dir: hub, domain: hub }}
        leafnodes {{ listen: "127.0.0.1:{PORTS[1]}", advertise: "127.0.0.1:{PORTS[0]}" }}"""
        + ACCOUNTS,
        is_complete=True,
    ).start()
    hub, edge = await connect(f"nats://127.0.0.1:{PORTS[2]}"), await connect(WIBER)
    await reaches(hub, "edge")
    await reaches(edge, "hub")
    readings = await Origin(edge, "S", "s.edge").create()
    events = await Origin(edge, "EVENTS", "events").create(retention="interest")
    prices = await Origin(hub, "PRICES", "prices").create()
    sources = [origin("S", "edge") | {"filter_subject": "s.*"}, origin("EVENTS", "edge")]
    await create(hub, "ALL", sources=sources)
    await create(edge, "PRICES", mirror=origin("PRICES", "hub"))
    await until("the consumer of EVENTS", lambda: edge.jetstream().consumers_info("EVENTS"))
    origins = [readings, events, prices]

    async def check():
        await has_all(hub, "ALL", readings, events)
        await has_all(edge, "PRICES", prices)
        await has(edge, "EVENTS", 0)

    await asyncio.gather(*(each.publish(20) for each in origins))
    await check()
    await lose_links([link], origins)
    await reports_links(edge, "PRICES", 1)
    await has(edge, "EVENTS", 40)
    link.is_up = True
    await check()
    await check_import(edge)

    bucket, large = await hub.jetstream().create_key_value(bucket="config"), os.urandom(1_000_000)
    for key, value in ("a", b"1"), ("large", large), ("a", b"2"):
        await bucket.put(key, value)
    settings = {"max_msgs_per_subject": 1, "allow_direct": True, "mirror_direct": True}
    await create(edge, "KV_config", mirror=origin("KV_config", "hub"), **settings)
    await has(edge, "KV_config", 2)
    link.cut()
    copy = await edge.jetstream().key_value("config")
    assert [(await copy.get(key)).value for key in ("a", "large")] == [b"2", large]


run_async({"hub": wiber_hub, "edge": wiber_edge}[sys.argv[4]]())
