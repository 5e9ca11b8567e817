"""Tests the console's actions on objects, messages and subjects, and its pages about access."""

import http.client
import os
import pathlib

from playwright.sync_api import expect

from wibertests.console.support import expect_audit, wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow, button
from wibertests.rig.checks import DEADLINE_SECONDS, until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster

CONFIG = """
accounts:
  - name: shop
    limits: { max_connections: 7 }
    exports: [{ stream: "prices.>" }]
"""
BINARY = bytes(range(256)) * 300


def download(page, scope):
    with page.expect_download() as started:
        scope.get_by_role("link", name="Download").click()
    return started.value.suggested_filename, pathlib.Path(started.value.path()).read_bytes()


def test_objects(cluster, page):
    wiber(cluster, "object", "add", "files")
    page.goto(cluster.console + "/#/buckets/files/objects")
    # The launcher buffers at most 8 MiB of any other request.
    contents = b"<script>alert(1)</script>" + os.urandom(9 << 20)
    button(page, "Upload object").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("File").set_input_files({"name": "a.html", "mimeType": "text/html", "buffer": contents})
    expect(dialog.get_by_label("Name")).to_have_value("a.html")
    dialog.get_by_label("Name").fill("site/grüße.html")
    button(dialog, "Upload").click()
    row = page.get_by_role("row").filter(has_text="site/grüße.html")
    expect(row).to_contain_text("9 MiB", timeout=3 * DEADLINE_SECONDS * 1000)
    chunked = http.client.HTTPConnection(cluster.console.removeprefix("http://"))
    path = "/api/objects/files/site%2Fgr%C3%BC%C3%9Fe.html"
    chunked.request("PUT", path, iter([b"of unknown length"]))
    assert chunked.getresponse().status == 411
    assert download(page, row) == ("grüße.html", contents)
    button(row, "Delete").click()
    button(dialog, "Delete").click()
    expect(row.get_by_text("Deleted", exact=True)).to_be_visible()
    for method in ("PUT", "GET", "DELETE"):
        expect_audit(cluster, method, path)


def test_payloads(cluster, page):
    wiber(cluster, "kv", "add", "config")
    wiber(cluster, "kv", "put", "config", "logo", data=BINARY)
    page.goto(cluster.console + "/#/buckets/config/keys/logo")
    assert download(page, page.get_by_role("region", name="Revision 1")) == ("logo.bin", BINARY)
    expect_audit(cluster, "GET", "/api/kv/config/logo/value")

    cluster.api("POST", "/api/topics", {"name": "scans"})
    for _ in range(2):
        cluster.api("POST", "/api/topics/scans/messages", {"data_base64": "AP8K" * 30_000})
    payload = b"\0\xff\n" * 30_000
    assert wiber(cluster, "topic", "get", "scans", "2", "--raw") == payload
    page.goto(cluster.console + "/#/topics/scans")
    rows = page.locator("button.message-row")
    expect(rows).to_have_count(2)
    rows.first.click()
    assert download(page, page) == ("scans-2.bin", payload)
    expect_audit(cluster, "GET", "/api/topics/scans/messages/2/payload")
    button(page, "Delete message").click()
    page.get_by_label("Also erase").check()
    with page.expect_request(lambda sent: sent.url.endswith("/messages/2?erase=true")):
        button(page, "Delete and erase").click()
    expect(rows).to_have_count(1)
    expect_audit(cluster, "DELETE", "/api/topics/scans/messages/2")
    assert cluster.api("GET", "/api/topics/scans")["messages"] == 1

    button(page, "Publish message").click()
    page.get_by_role("dialog").get_by_label("Delay").fill("1h")
    button(page, "Publish").click()
    until(lambda: cluster.api("GET", "/api/topics/scans/delayed")["total"], "a delayed message")


def test_subjects(cluster, page):
    page.get_by_role("link", name="Subjects").click()
    feed, form = (page.get_by_role("region", name=name) for name in ("Subscribe", "Send"))
    feed.get_by_label("Subject to subscribe to").fill("news.>")
    button(feed, "Subscribe").click()
    expect(feed.get_by_text("Live", exact=True)).to_be_visible()
    form.get_by_label("Subject", exact=True).fill("news.eu")
    form.get_by_role("textbox", name="Payload").fill("first")
    button(form, "Publish").click()
    rows = feed.locator("button.message-row")
    expect(rows).to_contain_text(["first"])
    button(feed, "Pause").click()
    cluster.api("POST", "/api/publish", {"subject": "news.us", "data": "second"})
    expect(feed.get_by_text("1 since the pause")).to_be_visible()
    expect(rows).to_have_count(1)
    button(feed, "Resume").click()
    expect(rows).to_contain_text(["second", "first"])

    button(form, "Request").click()
    form.get_by_label("Timeout").select_option("30 s")
    form.get_by_label("Subject", exact=True).fill("greet")
    form.get_by_role("textbox", name="Headers").fill("Language: en")
    button(form, "Send request").click()
    expect(form.get_by_text("No responders")).to_be_visible()
    with Connection(cluster.first.port, patience=3 * DEADLINE_SECONDS).ready() as service:
        assert service.perform("SUB greet 1") == "PONG"
        button(form, "Send request").click()
        message = service.next()
        assert message.headers.split("\r\n")[1] == "Language: en"
        service.publish(message.reply, "hello")
        expect(form.get_by_role("region", name="Reply")).to_contain_text("hello")
    expect(form.get_by_text("The reply arrived after")).to_be_visible()
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)

    button(feed, "Stop").click()
    until(lambda: "news.>" not in str(cluster.api("GET", "/subsz?subs=1")), "the unsubscription")
    expect_audit(cluster, "GET", "/api/subscribe/news.>")
    expect_audit(cluster, "POST", "/api/publish/news.eu")
    expect_audit(cluster, "POST", "/api/request/greet")


def test_access(page):
    page.get_by_role("link", name="Access").click()
    expect(page.get_by_text("Authentication is off")).to_be_visible()
    page.get_by_role("link", name="Accounts").click()
    page.get_by_role("link", name="shop").click()
    expect(page.get_by_text("0 of 7")).to_be_visible()
    expect(page.get_by_role("region", name="Exports")).to_contain_text("prices.>")
    assert_no_horizontal_overflow(page)


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        window = chromium.open(shared.console)
        for test in (test_objects, test_payloads, test_subjects):
            test(shared, window)
        test_access(window)
