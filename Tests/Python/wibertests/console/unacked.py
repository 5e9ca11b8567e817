"""Tests that an operator finds the message that blocks a consumer, and removes the block."""

import json

from playwright.sync_api import expect

from wibertests.console.support import expect_audit, wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import until
from wibertests.rig.nodes import LaunchedCluster

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }]
authorization:
  users:
    - { user: sam, token: sam, role: operator, account: shop }
    - { user: viewer, token: viewer, role: reader, account: shop }
"""
PATH = "/api/topics/orders/consumers/billing/unacked/1"


def run(cluster, line):
    return wiber(cluster, *line.split(), "--token", "sam").decode()


def unacked(cluster):
    return json.loads(run(cluster, "consumer unacked orders billing --json"))["messages"]


def prepare(cluster):
    """Makes the first of three messages fail twice, and leaves it with a worker that hangs."""
    for line in [
        "topic add orders",
        "topic add failed",
        "consumer add orders billing --max-ack-pending 1 --ack-wait 1h --dead-letters failed",
        "pub orders.eu poison",
        "pub orders.us good --count 2",
        "consumer next orders billing --nak --timeout 45s",
        "consumer next orders billing --nak --timeout 45s",
        "consumer next orders billing --no-ack --timeout 45s",
    ]:
        run(cluster, line)


def test_a_reader_sees_the_message_without_buttons(cluster, browser):
    page = browser.log_in(cluster.console + "/#/consumers/orders/billing", "viewer")
    panel = page.get_by_role("region", name="Unacknowledged messages")
    expect(panel.get_by_role("row").last).to_contain_text("orders.eu")
    expect(panel.get_by_role("button", name="Terminate")).to_have_count(0)
    page.close()


def test_an_operator_retries_and_terminates_the_message(cluster, browser):
    page = browser.log_in(cluster.console + "/#/consumers", "sam")
    expect(page.get_by_role("cell", name="Stuck", exact=True)).to_be_visible()
    page.get_by_role("link", name="billing").click()
    panel = page.get_by_role("region", name="Unacknowledged messages")
    expect(panel).to_contain_text("Message 1 blocks the messages behind it.")
    panel.get_by_role("link", name="Message 1").click()
    expect(page.get_by_text("poison", exact=True)).to_be_visible()
    page.go_back()

    row = panel.get_by_role("row").last
    row.get_by_role("button", name="Retry now").click()
    expect(row).to_contain_text("Waiting for a worker")
    expect_audit(cluster, "POST", PATH + "/retry", user="sam")

    page.set_viewport_size(PHONE)
    row.get_by_role("button", name="Terminate").click()
    assert_no_horizontal_overflow(page)
    page.get_by_label("Reason").fill("invalid order")
    page.get_by_role("dialog").get_by_role("button", name="Terminate").click()
    expect(panel).to_contain_text("No message waits for an acknowledgement.")
    expect_audit(cluster, "POST", PATH + "/terminate", user="sam")
    until(lambda: "invalid order" in run(cluster, "history failed --json"), "the dead letter")


def test_the_command_line_does_the_same(cluster):
    run(cluster, "consumer next orders billing --no-ack --timeout 45s")
    assert "in flight, blocking" in run(cluster, "consumer unacked orders billing")
    assert "Oldest unacknowledged" in run(cluster, "consumer info orders billing")
    run(cluster, "consumer retry orders billing 2")
    assert [message["state"] for message in unacked(cluster)] == ["due"]
    run(cluster, "consumer terminate orders billing 2 --yes")
    until(lambda: not unacked(cluster), "the end of message 2")


def test_an_operator_sees_the_keys_and_raises_their_limit(cluster, browser):
    for line in [
        "topic add jobs",
        "consumer add jobs workers --key subject:2 --ack-wait 1h",
        "pub jobs.acme report --count 30",
        "pub jobs.initech report --count 2",
        "consumer next jobs workers --no-ack --timeout 45s",
    ]:
        run(cluster, line)
    first = run(cluster, "consumer keys jobs workers").splitlines()[1].split()
    assert first[:3] + first[-1:] == ["acme", "29", "1", "--key-in-flight"], first

    page = browser.log_in(cluster.console + "/#/consumers/jobs/workers", "sam")
    panel = page.get_by_role("region", name="Keys")
    row = panel.get_by_role("row").filter(has_text="acme")
    expect(row).to_contain_text("In flight for each key")
    expect(panel).to_contain_text("The oldest waiting message has sequence 2")
    page.get_by_role("button", name="Edit").click()
    page.get_by_role("dialog").get_by_label("In flight for each key").fill("5")
    page.get_by_role("dialog").get_by_role("button", name="Save").click()
    expect(row).to_contain_text("Nothing")
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        prepare(shared)
        test_a_reader_sees_the_message_without_buttons(shared, chromium)
        test_an_operator_retries_and_terminates_the_message(shared, chromium)
        test_the_command_line_does_the_same(shared)
        test_an_operator_sees_the_keys_and_raises_their_limit(shared, chromium)
