"""Runs the shop of examples/shop through failures, and follows its guide as it is printed.

Usage: python -m wibertests.apps.shop CHECK
"""

import contextlib
import json
import os
import re
import sqlite3
import subprocess
import sys

from playwright.sync_api import expect as expect_page

from wibertests.apps.cluster import persist
from wibertests.apps.guides import Guide, Terminal, quick_start_cluster
from wibertests.apps.support import start_cluster
from wibertests.rig.browser import Browser, button
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.paths import ROOT

PROGRAM = ROOT / "examples/shop/shop.py"
ORDERS = range(1, 7)
# The order whose address is wrong.
STUCK = 4
STEPS = ["charge", "reserve", "mail", "close"]
STAFF = [f"{name}@example.com" for name in ("accounting", "carrier", "sales", "warehouse")]


def shop(*words):
    subprocess.run([sys.executable, PROGRAM, *map(str, words)], check=True, timeout=60)


def place(orders):
    for order in orders:
        shop("order", order, "ada.example.com" if order == STUCK else "ada@example.com")


def rows(query):
    with contextlib.closing(sqlite3.connect("shop.db", timeout=60)) as db:
        return db.execute(query).fetchall()


@contextlib.contextmanager
def locked_database():
    """Stops the relay and the workers at their next write. They can still read."""
    with contextlib.closing(sqlite3.connect("shop.db", timeout=60)) as db:
        db.execute("BEGIN IMMEDIATE")
        yield


def status(cluster, order):
    return persist(cluster.nodes, f"GET /v1/queues/shop/workflows/order-{order}?key=acme").json


def await_state(cluster, order, state):
    until(lambda: status(cluster, order)["state"] == state, f"order {order} to be {state}")


def started(worker, order):
    return re.findall(rf"(?m)^Running order-{order}-(\w+)", worker.output())


def kill_relay_before_its_deletion(cluster):
    with locked_database():
        relay = Terminal("relay", f"python3 '{PROGRAM}' relay")
        await_state(cluster, 1, "running")
        relay.kill()
    expect(rows("SELECT count(*) FROM outbox"), [(3,)])
    relay.start()
    until(lambda: "order-3: 9 jobs added" in relay.output(), "the relay")
    assert relay.output().startswith("order-1: 0 jobs added\norder-2: 9 jobs added\n"), relay.output()


def kill_worker_in_a_job():
    with locked_database():
        worker = Terminal("worker", f"python3 '{PROGRAM}' work")
        until(lambda: started(worker, 1), "the first job")
        worker.kill()
    worker.start()
    return worker


def retry_in_console(node, worker):
    with Browser() as browser:
        page = browser.open(f"{node.http_url}/#/queues/shop/workflows")
        stuck = page.get_by_role("region", name="Stuck workflows")
        stuck.get_by_role("link", name=f"order-{STUCK}", exact=True).click()
        state, failures = page.locator(".workflow-state .status-badge"), page.locator(".workflow-failures")
        expect_page(state).to_have_text("Stuck")
        expect_page(failures.get_by_role("link", name=f"order-{STUCK}-mail-customer", exact=True)).to_be_visible()
        expect_page(failures.locator(".job-error")).to_contain_text("invalid address: ada.example.com")
        for step, count in (3, "4 done"), (3, "1 dead"), (4, "1 blocked"), (5, "1 done"):
            expect_page(page.locator(f'.workflow-steps > li[data-step="{step}"]')).to_contain_text(count)
        assert "close" not in started(worker, STUCK)
        shop("correct", STUCK, "ada@example.com")
        button(page, "Retry failed jobs").click()
        expect_page(state).to_have_text("Done")


def check_failures():
    cluster = start_cluster(nodes=3)
    cluster.run(*re.search(r"wiber (queue add .*)", PROGRAM.read_text())[1].split())
    leader = cluster.leader("shop")
    survivors = [node for node in cluster.nodes if node is not leader]
    # The programs use the first node until it fails.
    os.environ["SHOP_NODES"] = ",".join(f"127.0.0.1:{node.app}" for node in [leader, *survivors])
    place(ORDERS[:3])
    kill_relay_before_its_deletion(cluster)
    worker = kill_worker_in_a_job()
    # The killed worker's lease holds order 1 back, so the new leader gets finished and unfinished workflows.
    await_state(cluster, 2, "done")
    leader.kill()
    place(ORDERS[3:])
    for order in ORDERS:
        await_state(cluster, order, "stuck" if order == STUCK else "done")
    retry_in_console(survivors[0], worker)

    # Each final step has read five results, so all e-mails of its order were done.
    mails = json.dumps(sorted([*STAFF, "ada@example.com"]))
    expect(rows("SELECT id, state, mails FROM orders"), [(order, "closed", mails) for order in ORDERS])
    for order in ORDERS:
        steps = [STEPS.index(kind) for kind in started(worker, order) if kind != "notice"]
        expect(steps, sorted(steps))
        expect({state: count for state, count in status(cluster, order)["jobs"].items() if count}, {"done": 9})
    assert started(worker, 1).count("charge") > 1, worker.output()
    expect(rows("SELECT id FROM mails WHERE address = 'support@example.com'"), [(f"order-{STUCK}-notice",)])
    for table, count in ("outbox", 0), ("payments", 6), ("reservations", 6), ("mails", 31):
        expect(rows(f"SELECT count(*) FROM {table}"), [(count,)])


def check_guide():
    guide = Guide("build-a-workflow.md", "shop")
    quick_start_cluster()
    guide.run_next()
    worker, relay = guide.start_next("worker"), guide.start_next("relay")
    guide.run_next()
    until(lambda: "order-17: 9 jobs added" in relay.output(), "the relay")
    for _ in range(3):
        guide.run_next()
    until(lambda: "Told support that order 18 is stuck." in worker.output(), "the notice")
    while guide.steps:
        guide.run_next()
    expect(rows("SELECT id, state FROM orders"), [(17, "closed"), (18, "closed")])


if __name__ == "__main__":
    run_check(globals())
