"""Tests the console's pages for MQTT sessions and leaf nodes."""

import socket

from playwright.sync_api import expect

from wibertests.console.support import wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import DEADLINE_SECONDS
from wibertests.rig.nodes import LaunchedCluster

HOSTILE = "<img/src=x/onerror=alert(1)>"


def text(value):
    return len(value).to_bytes(2, "big") + value.encode()


def exchange(client, kind, body, reply):
    """Sends one short MQTT 3.1.1 packet, and checks the reply."""
    client.sendall(bytes([kind, len(body)]) + body)
    with client.makefile("rb") as replies:
        assert replies.read(len(reply)) == reply


def connect(hub, client_id, is_persistent):
    address = ("127.0.0.1", hub.first.mqtt)
    client = socket.create_connection(address, 3 * DEADLINE_SECONDS)
    flags = bytes([4, 0 if is_persistent else 2, 0, 0])
    exchange(client, 0x10, text("MQTT") + flags + text(client_id), b"\x20\x02\0\0")
    return client


def test_sessions_are_listed_and_removed(hub, page):
    sessions = page.get_by_role("region", name="MQTT sessions")
    expect(sessions.get_by_text("No MQTT sessions")).to_be_visible()
    with connect(hub, "pump", True) as pump:
        exchange(pump, 0x82, b"\0\1" + text("valves/#") + b"\1", b"\x90\x03\0\1\1")
    with connect(hub, HOSTILE, False) as sender:
        exchange(sender, 0x33, text("valves/7") + b"\0\1open", b"\x40\x02\0\1")
        expect(sessions.get_by_role("row").filter(has_text=HOSTILE)).to_contain_text("to n1")
        page.get_by_role("link", name="Connections").click()
        expect(page.get_by_role("row").filter(has_text=HOSTILE)).to_contain_text("MQTT")

    page.get_by_role("link", name="Topics").click()
    page.get_by_role("button", name="Show all").click()
    page.get_by_role("link", name="$MQTT_rmsgs").click()
    expect(page.get_by_text("$MQTT.rmsgs.valves.7")).to_be_visible()

    page.get_by_role("link", name="Edge").click()
    row = sessions.get_by_role("row").filter(has_text="pump")
    expect(row).to_contain_text("Offline")
    row.get_by_role("link").click()
    expect(page.get_by_text("$MQTT.msgs.valves.>")).to_be_visible()
    page.go_back()
    page.set_viewport_size(PHONE)
    row.get_by_role("button", name="Remove").click()
    assert_no_horizontal_overflow(page)
    page.get_by_role("dialog").get_by_role("button", name="Remove").click()
    expect(sessions.get_by_text("No MQTT sessions")).to_be_visible()


def test_both_ends_show_a_leaf_connection(hub, page, browser):
    links = page.get_by_role("region", name="Leaf nodes and hubs")
    expect(links.get_by_text("No leaf node or hub is connected")).to_be_visible()
    url = f"nats-leaf://127.0.0.1:{hub.first.leaf}"
    with LaunchedCluster(f"leafnodes: {{ remotes: [{{ urls: ['{url}'] }}] }}\n", nodes=1, name="plant") as leaf:
        expect(links.get_by_role("cell", name="Leaf", exact=True)).to_be_visible()
        assert_no_horizontal_overflow(page)
        assert b" leaf " in wiber(hub, "leaf", "ls")
        other = browser.open(leaf.console + "/#/edge")
        expect(other.get_by_role("cell", name="Hub", exact=True)).to_be_visible()
        expect(other.get_by_text("MQTT sessions")).to_have_count(0)
        assert b'"is_spoke":true' in wiber(leaf, "leaf", "ls", "--json")
        other.close()


if __name__ == "__main__":
    with LaunchedCluster(nodes=1, keys=("mqtt_port", "leafnode_port")) as shared, Browser() as chromium:
        window = chromium.open(shared.console + "/#/edge")
        test_sessions_are_listed_and_removed(shared, window)
        test_both_ends_show_a_leaf_connection(shared, window, chromium)
