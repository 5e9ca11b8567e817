"""Takes the pictures of the README and the docs. Usage: python -m wibertests.console.screenshots DIRECTORY

console.png shows the overview of a cluster with traffic, and guide.png the replication guide.
consumers.png shows consumers in several states, and keys.png the keys of a bucket.
queue.png shows the charts and the workers of a job queue, and job.png one of its dead jobs.
workflow.png shows the workflow of an order that is stuck.
"""

import contextlib
import itertools
import json
import math
import pathlib
import random
import sys
import threading
import time

from playwright.sync_api import expect

from wibertests.console import faults, orders
from wibertests.console.job_traffic import REFUSAL, TRACE, JobTraffic
from wibertests.console.support import wiber
from wibertests.rig.browser import Browser
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster

TOPICS = """topics:
  - { name: orders, description: Customer orders, retention: { max_age: 30d } }
  - { name: payments, description: Card payments }
  - { name: notifications, description: User notifications, retention: { max_age: 24h } }
  - { name: sensors, description: Warehouse sensors, retention: { max_bytes: 1GiB } }
"""
MESSAGES_PER_SECOND = {"orders": 420, "payments": 260, "notifications": 150, "sensors": 900}
SUBSCRIPTIONS = {"billing": "orders.>", "shipping": "orders.>", "dashboard": ">"}
TICK_SECONDS = 0.02
CHART_SECONDS = 120
GUIDE_STEP = 4  # The first message is committed.


class Traffic:
    """Publishes at a varying rate through all nodes, and subscribes, until the block ends."""

    def __init__(self, cluster):
        self._ports = itertools.cycle(node.port for node in cluster.nodes)
        self._stopped = threading.Event()

    def __enter__(self):
        for name, subject in SUBSCRIPTIONS.items():
            self._connect(name).send(f"SUB {subject} 1\r\n")
        clients = {topic: self._connect(f"{topic}-service") for topic in MESSAGES_PER_SECOND}
        self._publisher = threading.Thread(target=self._publish, args=[clients])
        self._publisher.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._publisher.join()

    def _connect(self, name):
        client = Connection(next(self._ports), name=name, lang="python3").ready()
        client.send(f"SUB _INBOX.{name} 0\r\n")
        threading.Thread(target=self._discard, args=[client], daemon=True).start()
        return client

    @staticmethod
    def _discard(client):
        with contextlib.suppress(OSError):
            while client.socket.recv(1 << 16):
                pass

    def _publish(self, clients):
        start = previous = time.monotonic()
        while not self._stopped.wait(TICK_SECONDS):
            now = time.monotonic()
            load = 1 + 0.25 * math.sin((now - start) / 7) + 0.1 * math.sin((now - start) / 2.3)
            for topic, client in clients.items():
                count = int(MESSAGES_PER_SECOND[topic] * load * (now - previous) + random.random())
                client.send("".join(self._message(topic) for _ in range(count)))
            previous = now

    @staticmethod
    def _message(topic):
        region = random.choice(["eu", "us", "apac"])
        payload = json.dumps({"id": random.randrange(10**6), "region": region, "status": "new"})
        return f"PUB {topic}.{region} _INBOX.{topic}-service {len(payload)}\r\n{payload}\r\n"


def show_consumers(cluster, browser, path):
    """Creates consumers in several states, and takes a picture of their list."""
    hour = 3600 * 10**9
    for topic, settings in [
        ("orders", {"name": "billing", "deliver_policy": "new"}),
        ("orders", {"name": "export"}),
        ("orders", {"name": "shipping", "max_ack_pending": 50, "ack_wait": hour}),
        ("payments", {"name": "audit", "deliver_subject": "audit.in"}),
        ("payments", {"name": "fraud-check"}),
    ]:
        cluster.api("POST", f"/api/topics/{topic}/consumers", settings)
    cluster.api("POST", "/api/topics/payments/consumers/fraud-check/pause", {})
    with Connection(cluster.first.port).ready() as client:
        client.send("SUB inbox 1\r\n")
        for name in ["billing", "billing", "billing", "shipping"]:
            pull = f"PUB $JS.API.CONSUMER.MSG.NEXT.orders.{name} inbox 3\r\n100\r\n"
            client.send(pull)
        viewport = {"width": 1280, "height": 700}
        page = browser.open(cluster.console + "/#/consumers", viewport=viewport)
        expect(page.get_by_text("Waiting for acks").last).to_be_visible()
        expect(page.get_by_text("Paused", exact=True).last).to_be_visible()
        page.screenshot(path=path)
    # Without workers, these consumers would count as stuck in the other pictures.
    for consumer in cluster.api("GET", "/api/consumers")["consumers"]:
        cluster.api("DELETE", "/api/topics/{stream_name}/consumers/{name}".format(**consumer))


def show_faults(cluster, browser, path):
    """Causes three faults, and takes a picture of their findings."""
    with faults.three_faults(cluster):
        page = browser.open(cluster.console, viewport={"width": 1280, "height": 620})
        for title in [faults.MIRROR, faults.STUCK, faults.SLOW]:
            expect(page.get_by_role("link", name=title)).to_be_visible()
        page.screenshot(path=path)


def show_keys(cluster, browser, path):
    """Fills a bucket, and takes a picture of its keys."""
    settings = ["--history", "5", "--replicas", "3", "--description", "Settings of the shop"]
    wiber(cluster, "kv", "add", "config", *settings)
    for key, value in [
        ("checkout.currency", "EUR"),
        ("checkout.limits", '{"items":50,"total":2000}'),
        ("features.gift-cards", "off"),
        ("features.old-search", "on"),
        ("features.gift-cards", "on"),
        ("shipping.carriers", '["dhl","ups","postnl"]'),
        ("theme", "dark"),
    ]:
        wiber(cluster, "kv", "put", "config", key, value)
    wiber(cluster, "kv", "del", "config", "features.old-search", "--yes")
    viewport = {"width": 1280, "height": 620}
    page = browser.open(cluster.console + "/#/buckets/config/keys", viewport=viewport)
    expect(page.get_by_text("Deleted")).to_be_visible()
    expect(page.get_by_role("link", name="Healthy")).to_be_visible()
    page.screenshot(path=path)


def show_queue(cluster, browser, directory):
    """Runs jobs, and takes pictures of their queue and of a dead one."""
    with JobTraffic(cluster):
        page = browser.open(cluster.console + "/#/queues/mail", viewport={"width": 1280, "height": 1200})
        page.wait_for_timeout(CHART_SECONDS * 1000)
        expect(page.get_by_text("mailer-3")).to_be_visible()
        page.screenshot(path=directory / "queue.png")
        page.set_viewport_size({"width": 1280, "height": 880})
        page.goto(cluster.console + "/#/queues/mail/dead")
        page.get_by_role("region", name="Dead jobs").get_by_role("link").first.click()
        expect(page.get_by_label("Payload", exact=True)).to_be_visible()
        page.screenshot(path=directory / "job.png")
    wiber(cluster, "queue", "rm", "mail", "--yes")


def show_workflow(cluster, browser, path):
    """Runs an order of which one e-mail dies, and takes a picture of its workflow."""
    wiber(cluster, "queue", "add", "shop", *orders.SETTINGS)
    with Connection(cluster.first.port, name="shop-1").ready() as client:
        orders.add_order(client, "order-17")
        results = {"charge": {"payment": "pay_8Kq2", "total": "59.90"}, "reserve": {"warehouse": "Leipzig"}}
        orders.work(client, 8, results, {"mail-3": TRACE + REFUSAL % "nobody@acme.example"})
        url = cluster.console + "/#/queues/shop/workflows/order-17?key=acme"
        page = browser.open(url, viewport={"width": 1280, "height": 880})
        expect(page.locator(".workflow-failures")).to_contain_text("No such user")
        expect(page.get_by_role("link", name="order-17-notify")).to_be_visible()
        page.screenshot(path=path)
    wiber(cluster, "queue", "rm", "shop", "--yes")


def main(directory):
    directory.mkdir(parents=True, exist_ok=True)
    with LaunchedCluster(settings=TOPICS) as cluster, Browser() as browser:
        with Traffic(cluster):
            page = browser.open(cluster.console)
            page.wait_for_timeout(CHART_SECONDS * 1000)
            expect(page.get_by_text("All 3 nodes are up")).to_be_visible()
            page.screenshot(path=directory / "console.png")
        page.goto(cluster.console + "/#/guides/replication")
        expect(page.get_by_text("Step 1 of")).to_be_visible()
        for step in range(2, GUIDE_STEP + 1):
            page.get_by_role("button", name="Next", exact=True).click()
            expect(page.get_by_text(f"Step {step} of")).to_be_visible()
        page.mouse.click(640, 85)  # Takes the focus off the button.
        page.wait_for_timeout(1000)  # Lets the transitions finish.
        page.screenshot(path=directory / "guide.png")
        show_consumers(cluster, browser, directory / "consumers.png")
        show_keys(cluster, browser, directory / "keys.png")
        show_queue(cluster, browser, directory)
        show_workflow(cluster, browser, directory / "workflow.png")
        show_faults(cluster, browser, directory / "findings.png")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]))
