"""Tests that the overview leads to the cause of three faults, and that a stuck consumer is fixed.

The faults are a broken mirror, a consumer whose worker always fails on one message, and a consumer
whose worker is too slow.
"""

import contextlib
import socket
import threading

from playwright.sync_api import expect

from wibertests.console.support import wiber
from wibertests.rig.browser import Browser, button
from wibertests.rig.checks import until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster

MIRROR = "Mirror archive has stopped copying from news"
STUCK = "Consumer invoices of bills is stuck"
SLOW = "Consumer resize of photos is slow"


@contextlib.contextmanager
def worker(cluster, topic, consumer, seconds):
    """Runs a worker that needs `seconds` for a message, and fails on the payload `poison`."""
    stopped = threading.Event()
    client = Connection(cluster["n2"].port, no_responders=False).ready()
    inbox = f"_INBOX.{consumer}"

    def pull():
        client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{topic}.{consumer}", {"expires": 10**9}, inbox)
        return client.next()

    def work():
        client.send(f"SUB {inbox} 1\r\n")
        for message in iter(pull, "closed"):
            if stopped.wait(seconds):
                return
            if message.reply.startswith("$JS.ACK."):
                client.publish(message.reply, "-NAK" if b"poison" in message.payload else "+ACK")

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    with client:
        try:
            yield
        finally:
            stopped.set()
            client.socket.shutdown(socket.SHUT_RD)
            thread.join()


@contextlib.contextmanager
def three_faults(cluster):
    def run(*lines):
        for line in lines:
            wiber(cluster, *line.split())

    run("topic add photos", "pub photos x --count 1500", "consumer add photos resize")
    run("topic add bills", "pub bills poison", "pub bills good --count 3")
    run("consumer add bills invoices --max-ack-pending 1")
    with worker(cluster, "photos", "resize", 0.5), worker(cluster, "bills", "invoices", 0.2):
        run("topic add news", "pub news x --count 5", "topic add archive --mirror news")
        until(lambda: cluster.api("GET", "/api/topics/archive")["messages"] == 5, "the copy")
        run("topic rm news --yes", "topic add news", "pub news y --count 20")
        yield


def follow(page, title):
    """Opens a finding from the overview, and returns the page's content."""
    page.get_by_role("link", name="Overview").click()
    page.get_by_role("region", name="Needs attention").get_by_role("link", name=title).click()
    return page.get_by_role("main")


def test_one_click_shows_each_cause(page):
    expect(follow(page, MIRROR)).to_contain_text("The origin was recreated")
    expect(follow(page, STUCK)).to_contain_text("Message 1 blocks the messages behind it")
    slow = follow(page, SLOW)
    expect(slow).to_contain_text("busy")
    expect(slow).not_to_contain_text("no client is asking")


def test_the_stuck_consumer_is_fixed(cluster, page):
    panel = follow(page, STUCK).get_by_role("region", name="Unacknowledged messages")
    button(panel, "Terminate").first.click()
    button(page.get_by_role("dialog"), "Terminate").click()
    path = "/api/topics/bills/consumers/invoices"
    until(lambda: cluster.api("GET", path)["ack_floor"]["stream_seq"] == 4, "the other messages")
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("link", name=MIRROR)).to_be_visible()
    expect(page.get_by_role("link", name=STUCK)).to_have_count(0)


if __name__ == "__main__":
    with LaunchedCluster() as shared, three_faults(shared), Browser() as chromium:
        window = chromium.open(shared.console)
        test_one_click_shows_each_cause(window)
        test_the_stuck_consumer_is_fixed(shared, window)
