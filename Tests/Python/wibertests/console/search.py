"""Tests the search of messages, and the sorting of long tables."""

import re
import socket
import urllib.parse

from playwright.sync_api import expect

from wibertests.console.support import audit_records, wiber
from wibertests.rig.browser import DESKTOP, PHONE, Browser, assert_no_horizontal_overflow, button
from wibertests.rig.checks import until
from wibertests.rig.nodes import LaunchedCluster

CONFIG = """
auth_timeout: 60s
authorization:
  users:
    - { user: ops, token: ops, role: admin }
    - { user: eve, token: eve, role: reader, permissions: { subscribe: { deny: [orders.eu] } } }
"""
HOSTILE = "<img src=x onerror=alert(1)>"
COUNT = 1500


def run(cluster, *arguments, data=b""):
    return wiber(cluster, *arguments, "--token", "ops", data=data)


def fill(cluster):
    """Stores `COUNT` orders, and then a message with a header, a binary one and a large one."""
    run(cluster, "topic", "add", "orders")
    run(cluster, "kv", "add", "config")
    lines = ["AUTH ops"] + [f"PUB orders.eu Order {n} is paid" for n in range(1, COUNT + 1)]
    with socket.create_connection(("127.0.0.1", cluster["n1"].port), 60) as client:
        client.sendall(("\r\n".join(lines) + "\r\n").encode())
        assert f"OK {COUNT}\r\n".encode() in client.makefile("rb")
    run(cluster, "pub", "orders.us", "plain", "--header", f"Trace:needle {HOSTILE}")
    for payload in (b"\xff\0NEEDLE\xfe", b"x" * 300_000 + b"needle" + b"y" * 300_000):
        run(cluster, "pub", "orders.us", "--file", "-", data=payload)
    for key, value in (("k10", "b"), ("k9", "aaa"), ("k100", "cc")):
        run(cluster, "kv", "put", "config", key, value)


def search(page, text):
    page.get_by_label("Text", exact=True).fill(text)
    button(page, "Search").click()


def audited_searches(cluster):
    records = audit_records(cluster)
    return [(r["user"], r["target"], r["outcome"]) for r in records if "search" in r["action"]]


def test_a_search_is_stopped_and_continued(page):
    held = []
    later_pages = re.compile(r"/search\?.*cursor=")
    page.route(later_pages, lambda route: held.append(route))
    page.get_by_label("Order").select_option("oldest")
    with page.expect_request(later_pages):
        search(page, "IS PAID")
    expect(page.get_by_role("progressbar")).to_be_visible()
    button(page, "Stop").click()
    expect(page.locator("main")).to_contain_text(re.compile(r"Stopped\. [1-9]\d* match"))
    page.unroute_all(behavior="ignoreErrors")
    button(page, "Continue").click()
    expect(page.get_by_text("Paused.")).to_be_visible()
    button(page, "Continue").click()
    expect(page.locator("main")).to_contain_text("Done. 1,500 matches in 1,503 messages")
    button(page, "Sequence").click()
    expect(page.locator("tbody a")).to_have_text([str(COUNT - n) for n in range(25)])


def test_matches_are_marked_and_link_to_their_messages(page):
    page.get_by_label("Order").select_option("newest")
    search(page, "needle")
    expect(page.locator("tbody a")).to_have_text(["1503", "1502", "1501"])
    expect(page.locator("mark")).to_have_text(["needle", "NEEDLE", "needle"])
    assert len(page.locator("tbody").inner_text()) < 1000
    page.get_by_role("link", name="1501", exact=True).click()
    expect(page.get_by_role("region", name="Message 1501")).to_contain_text(HOSTILE)
    page.get_by_role("link", name="Back to the search").click()
    expect(page.locator("tbody a")).to_have_count(3)

    page.get_by_label("Match case").check()
    page.get_by_label("Look in").select_option("payload")
    search(page, "needle")
    expect(page.locator("tbody a")).to_have_text(["1503"])
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)
    page.get_by_label("Range").select_option("sequences")
    page.get_by_label("To sequence").fill("10")
    search(page, "needle")
    expect(page.get_by_text("No matches")).to_be_visible()


def test_each_search_is_audited_once(cluster, browser):
    page = browser.log_in(cluster.console + "/#/topics/orders/search", "eve")
    search(page, "paid")
    expect(page.get_by_role("alert")).to_contain_text("orders")
    expect(page.locator("tbody tr")).to_have_count(0)
    page.context.close()
    target = "/api/topics/orders/search"
    until(lambda: ("eve", target, "forbidden") in audited_searches(cluster), "the audit record")
    assert audited_searches(cluster)[:-1] == [("ops", target, "ok")] * 4, audited_searches(cluster)


def test_the_server_sorts_keys(cluster, page):
    page.goto(cluster.console + "/#/buckets/config/keys")
    expect(page.locator("tbody a")).to_have_text(["k9", "k10", "k100"])
    for column, keys in (
        ("Key", ["k100", "k10", "k9"]),
        ("Size", ["k9", "k100", "k10"]),
        ("Revision", ["k100", "k9", "k10"]),
        ("Value", ["k9", "k10", "k100"]),
    ):
        button(page, column).click()
        expect(page.locator("tbody a")).to_have_text(keys)


def test_a_table_sorts_all_of_ten_thousand_rows(cluster, page):
    sample = page.request.get(cluster.console + "/api/topics/orders").json()
    topics = [sample | {"name": f"t{n}", "messages": n * 7 % 10_000} for n in range(10_000)]
    topics.sort(key=lambda topic: topic["name"])

    def serve(route):
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(route.request.url).query))
        part = topics[int(query["offset"]) :][: int(query["limit"])]
        route.fulfill(json=part, headers={"X-Total-Count": str(len(topics))})

    page.route(re.compile(r"/api/topics\?"), serve)
    page.goto(cluster.console + "/#/topics")
    expect(page.get_by_text("1–25 of 10,000", exact=True)).to_be_visible()
    expect(page.locator("tbody a")).to_have_text([f"t{n}" for n in range(25)])
    button(page, "Last").click()
    expect(page.locator("tbody a").last).to_have_text("t9999")
    for direction, first in (("descending", "t2857"), ("ascending", "t0")):
        button(page, "Messages").press("Enter")
        expect(page.locator(f"th[aria-sort={direction}]")).to_have_text("Messages")
        expect(page.locator("tbody a").first).to_have_text(first)
    page.unroute_all(behavior="ignoreErrors")


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        fill(shared)
        window = chromium.log_in(shared.console + "/#/topics/orders/search", "ops")
        test_a_search_is_stopped_and_continued(window)
        test_matches_are_marked_and_link_to_their_messages(window)
        test_each_search_is_audited_once(shared, chromium)
        window.set_viewport_size(DESKTOP)
        test_the_server_sorts_keys(shared, window)
        test_a_table_sorts_all_of_ten_thousand_rows(shared, window)
