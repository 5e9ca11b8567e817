"""Tests that an operator creates a job queue, and manages its jobs, keys and schedules."""

from playwright.sync_api import expect

from wibertests.console.settings import Steps
from wibertests.console.support import wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow, button, figure
from wibertests.rig.nodes import LaunchedCluster
from wibertests.rig.web import HTTPClient

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }]
authorization:
  users:
    - { user: sam, token: sam, role: operator, account: shop }
    - { user: acme, token: acme, role: operator, account: shop, permissions: { publish: "$JS.API.JOB.*.mail.acme" } }
    - user: lister
      token: lister
      role: reader
      account: shop
      permissions: { publish: "$JS.API.STREAM.>", subscribe: news }
"""


def row(page, text):
    return page.get_by_role("row").filter(has_text=text)


def test_a_dead_job_is_retried_and_canceled(cluster, page, steps):
    settings = {"Name": "mail", "Key": "Second subject token", "Attempts": "1", "Ack wait": "1h"}
    steps.perform("Create queue", settings, "Create")
    for line in ["pub mail.acme.send x --id invoice/7", "consumer next mail workers --nak --timeout 45s"]:
        wiber(cluster, *line.split(), "--token", "sam")
    page.get_by_role("link", name="1 dead").click()
    expect(row(page, "invoice/7")).to_contain_text("nak")
    button(page, "invoice/7").click()
    expect(page.get_by_label("Payload", exact=True)).to_have_text("x")
    button(page, "Close").click()
    button(page, "Retry").click()
    expect(figure(page, "Dead")).to_have_text("0")

    page.get_by_label("Job ID").fill("invoice/7")
    page.get_by_label("Key", exact=True).fill("acme")
    expect(row(page, "invoice/7")).to_contain_text("Waiting")
    steps.perform("Cancel job", {}, "Cancel job")
    expect(row(page, "invoice/7")).to_contain_text("Canceled")


def test_jobs_are_added_rescheduled_and_erased_in_a_paused_queue(page, steps):
    button(page, "Pause queue").click()
    expect(button(page, "Resume queue")).to_be_visible()
    expect(figure(page, "On disk")).to_contain_text("B")
    for name in "first", "second", "third":
        steps.perform("Add job", {"Key": "hooli", "Payload": "private", "ID": name}, "Add")
    page.get_by_label("Key", exact=True).fill("hooli")
    page.get_by_label("Job ID").fill("first")
    expect(row(page, "first")).to_contain_text("Waiting")
    steps.perform("Reschedule", {"Delay": "2h"}, "Reschedule")
    expect(row(page, "first")).to_contain_text("Delayed")
    button(page, "first").click()
    steps.perform("Erase job", {}, "Erase job")
    expect(figure(page, "Delayed")).to_have_text("0")

    page.get_by_role("link", name="2 waiting").click()
    steps.perform("Cancel all", {}, "Cancel all")
    expect(figure(page, "Waiting")).to_have_text("0")
    button(page, "Resume queue").click()
    expect(button(page, "Pause queue")).to_be_visible()


def test_a_tenant_reaches_only_its_own_jobs(cluster):
    client = HTTPClient(cluster.first.http, "acme")
    assert client.ok("GET /api/queues/mail/jobs/invoice%2F7?key=acme").json["state"] == "canceled"
    assert client.ok("GET /api/queues").json["queues"] == []
    client.ok("GET /api/queues/mail/jobs", status=403)
    for path in ["jobs/a/cancel?key=initech", "keys/acme/resume", "purge", "pause"]:
        client.ok(f"POST /api/queues/mail/{path}", {}, status=403)
    client.ok("POST /api/queues/mail/cancel", {"state": "waiting"}, status=403)
    client.ok("POST /api/queues/mail/cancel?key=acme", {"state": "waiting"}, status=400)
    assert client.ok("POST /api/queues/mail/retry", {"key": "acme"}).json == {"changed": 0, "canceling": 0}


def test_listing_delayed_messages_needs_only_the_permission_to_get_them(cluster):
    wiber(cluster, "topic", "add", "alarms", "--token", "sam")
    wiber(cluster, "pub", "alarms.globex", "later", "--delay", "1h", "--token", "sam")
    request = "GET /api/topics/alarms/delayed"
    [message] = HTTPClient(cluster.first.http, "lister").ok(request).json["messages"]
    assert (message["subject"], message["data"]) == ("alarms.globex", "later")
    HTTPClient(cluster.first.http, "acme").ok(request, status=403)


def test_a_key_and_a_schedule_are_paused(page, steps):
    steps.go("queues/mail/keys")
    page.get_by_role("region", name="Find a key").get_by_role("searchbox").fill("initech")
    button(row(page, "initech"), "Pause").click()
    expect(row(page.get_by_role("region", name="Keys"), "initech")).to_contain_text("Paused")

    page.set_viewport_size(PHONE)
    steps.go("queues/mail/schedules")
    steps.perform("Add schedule", {"Name": "daily", "Subject": "mail.acme.report", "Cron": "@every 24h"}, "Save")
    button(row(page, "daily"), "Pause").click()
    expect(row(page, "daily")).to_contain_text("Paused")
    assert_no_horizontal_overflow(page)


def test_the_lists_show_the_queue_and_hide_a_delay_queue(page, steps):
    steps.go("topics")
    expect(page.get_by_text("1 internal topic is hidden.")).to_be_visible()
    page.get_by_label("Filter by kind").select_option("Internal")
    expect(row(page, "DELAYED_alarms")).to_be_visible()
    steps.go("queues")
    expect(page.get_by_role("region", name="All queues")).to_contain_text("mail")


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        window = chromium.log_in(shared.console + "/#/queues", "sam")
        actions = Steps(shared, window)
        test_a_dead_job_is_retried_and_canceled(shared, window, actions)
        test_jobs_are_added_rescheduled_and_erased_in_a_paused_queue(window, actions)
        test_a_tenant_reaches_only_its_own_jobs(shared)
        test_listing_delayed_messages_needs_only_the_permission_to_get_them(shared)
        test_a_key_and_a_schedule_are_paused(window, actions)
        test_the_lists_show_the_queue_and_hide_a_delay_queue(window, actions)
