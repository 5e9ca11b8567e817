"""Tests that an operator creates a job queue, and manages its jobs, workflows, keys and schedules."""

import base64
import json

from playwright.sync_api import expect

from wibertests.console import orders
from wibertests.console.settings import Steps, fill
from wibertests.console.support import wiber
from wibertests.rig.browser import DESKTOP, PHONE, Browser, assert_no_horizontal_overflow, button, figure
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster
from wibertests.rig.web import HTTPClient

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }]
authorization:
  users:
    - { user: sam, token: sam, role: operator, account: shop }
    - { user: acme, token: acme, role: operator, account: shop, permissions: { publish: "$JS.API.JOB.*.mail.acme" } }
    - { user: rita, token: rita, role: reader, account: shop }
    - user: lister
      token: lister
      role: reader
      account: shop
      permissions: { publish: "$JS.API.STREAM.>", subscribe: news }
"""


def row(page, text):
    return page.get_by_role("row").filter(has_text=text)


def link(scope, name):
    return scope.get_by_role("link", name=name, exact=True)


def take(worker, job_id, payload=b"x", **headers):
    """Adds a job, and returns the subject for the answers of the worker that has pulled it."""
    worker.send_request("mail.acme.send", payload, {"Wiber-Unique-Id": job_id} | headers)
    assert b"duplicate" not in worker.next().payload
    worker.send_request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", "1")
    return worker.next().reply


def test_a_dead_job_is_retried_and_canceled(cluster, page, steps):
    settings = {"Name": "mail", "Key": "Second subject token", "Attempts": "1", "Ack wait": "1h"}
    steps.perform("Create queue", settings, "Create")
    for line in ["pub mail.acme.send x --id invoice/7", "consumer next mail workers --nak --timeout 45s"]:
        wiber(cluster, *line.split(), "--token", "sam")
    page.get_by_role("link", name="1 dead").click()
    expect(row(page, "invoice/7")).to_contain_text("nak")
    link(page, "invoice/7").click()
    expect(page.get_by_label("Payload", exact=True)).to_have_text("x")
    expect(figure(page, "Attempts")).to_have_text("1 of 1")
    button(page, "Retry").click()
    expect(page.get_by_text("Waiting", exact=True)).to_be_visible()

    steps.go("queues/mail/dead")
    page.get_by_label("Job ID").fill("invoice/7")
    page.get_by_label("Key", exact=True).fill("acme")
    expect(row(page, "invoice/7")).to_contain_text("Waiting")
    steps.perform("Cancel job", {}, "Cancel job")
    expect(row(page, "invoice/7")).to_contain_text("Canceled")


def test_a_job_shows_hostile_data_as_text(worker, page, steps):
    markup = "<img src=x onerror=alert(1)>"
    payload = bytes(range(256)) * 400
    reply = take(worker, markup + "?#%", payload, Note=markup)
    worker.request(reply, '+WPI {"progress":{"a":"},:\\"","sent":[1,2]}}')
    steps.go("queues/mail")
    expect(page.get_by_role("region", name="Waiting time")).to_be_visible()
    link(row(page, "mailer-1"), markup + "?#%").click()
    expect(page.get_by_label("Progress", exact=True)).to_have_text('{ "a": "},:\\"", "sent": [ 1, 2 ] }')
    expect(figure(page, "Note")).to_have_text(markup)
    expect(page.get_by_label("Payload", exact=True)).to_contain_text("00 01 02")
    with page.expect_download() as download:
        link(page, "Download").click()
    assert download.value.path().read_bytes() == payload
    worker.request(reply, '+ACK {"result":12345678901234567890}')
    expect(page.get_by_label("Result", exact=True)).to_have_text("12345678901234567890")
    expect(page.get_by_label("Payload", exact=True)).to_have_count(0)


def test_a_job_of_celery_shows_its_task_as_text(worker, page, steps):
    markup = "<img src=x onerror=alert(1)>"
    headers = {"task": "tasks.add", "id": "7f", "argsrepr": f"('{markup}', 3)", "kwargsrepr": "{}"}
    reply = take(worker, "sum", base64.b64encode(json.dumps({"body": "gAQu", "headers": headers}).encode()))
    steps.go("queues/mail/running")
    expect(row(page, "sum")).to_contain_text(f"tasks.add('{markup}', 3)")
    link(page, "sum").click()
    expect(figure(page, "Name")).to_have_text("tasks.add")
    expect(figure(page, "Arguments")).to_have_text(headers["argsrepr"])
    expect(page.get_by_label("Payload", exact=True)).to_be_hidden()
    worker.request(reply, "+ACK")


def test_a_change_spares_a_newer_job_with_the_same_id(worker, page, steps, browser):
    for job_id in "twin", "single":
        worker.request(take(worker, job_id, b"old"), "+TERM Error: first line\n  at second line")
    newer = take(worker, "twin", b"new")
    steps.go("queues/mail/dead")
    link(page, "twin").click()
    expect(page.get_by_label("Payload", exact=True)).to_have_text("old")
    expect(page.get_by_role("region", name="Last error")).to_contain_text("first line at second line")
    expect(page.get_by_text("Another job with this ID is running.")).to_be_visible()

    reader = browser.log_in(page.url, "rita")
    for content, path in [("Last error", "dead"), ("Dead jobs", "overview")]:
        expect(reader.get_by_role("region", name=content)).to_contain_text("first line")
        expect(reader.locator("main :is(button.button, [type=checkbox])")).to_have_count(0)
        reader.goto(f"{steps.cluster.console}/#/queues/mail/{path}")
    reader.close()

    page.go_back()
    expect(link(page, "single")).to_be_visible()
    page.get_by_label("Select this page").check()
    steps.perform("Retry selected", {}, "Retry selected")
    expect(page.get_by_text("Retried 1 job. The change failed for 1 job:")).to_be_visible()
    expect(page.get_by_role("listitem").filter(has_text="twin")).to_contain_text("an unfinished job has its ID")
    steps.perform("Retry all", {}, "Retry all")
    expect(page.get_by_text("Retried 0 jobs. Skipped 1 dead job")).to_be_visible()
    page.get_by_label("Select twin").check()
    steps.perform("Cancel selected", {}, "Cancel selected")
    expect(page.get_by_text("Canceled 1 job.")).to_be_visible()
    assert "applied" in worker.request(newer, "+WPI")
    worker.request(newer, "+ACK")
    wiber(steps.cluster, "job", "cancel", "mail", "single", "--key", "acme", "--token", "sam")


def test_a_queue_is_edited(page, steps):
    steps.go("queues/mail/settings")
    button(page, "Edit queue").click()
    fill(steps.dialog, {"Attempts": "7", "Keep dead jobs for": "2d"})
    button(steps.dialog, "Save").click()
    expect(steps.dialog).to_contain_text("delete the dead jobs")
    steps.submit("Save anyway")
    for label, value in [("Attempts", "7"), ("Keep dead jobs for", "2d"), ("Ack wait", "1h")]:
        expect(figure(page, label)).to_have_text(value)


def test_jobs_are_added_rescheduled_and_erased_in_a_paused_queue(page, steps):
    button(page, "Pause queue").click()
    expect(button(page, "Resume queue")).to_be_visible()
    for path in "queues", "topics", "consumers":
        steps.go(path)
        expect(row(page, "mail").get_by_text("Paused", exact=True).last).to_be_visible()
    steps.go("queues/mail/waiting")
    expect(page.get_by_text("The queue mail is paused.")).to_be_visible()
    expect(figure(page, "On disk")).to_contain_text("B")
    for name in "first", "second", "third":
        steps.perform("Add job", {"Key": "hooli", "Payload": "private", "ID": name}, "Add")
    page.get_by_label("Key", exact=True).fill("hooli")
    page.get_by_label("Job ID").fill("first")
    expect(row(page, "first")).to_contain_text("Waiting")
    link(page, "first").click()
    steps.perform("Reschedule", {"Delay": "2h"}, "Reschedule")
    expect(page.get_by_text("Delayed", exact=True)).to_be_visible()
    steps.perform("Erase job", {}, "Erase job")
    expect(page.get_by_text("Canceled", exact=True)).to_be_visible()

    link(page, "mail").click()
    page.get_by_role("link", name="2 waiting").click()
    steps.perform("Cancel all", {}, "Cancel all")
    expect(figure(page, "Waiting")).to_have_text("0")
    button(page, "Resume queue").click()
    expect(button(page, "Pause queue")).to_be_visible()


def test_a_queue_without_a_worker_is_marked(cluster, page, steps):
    # The server would take 30 seconds to report that.
    absent = HTTPClient(cluster.first.http, "sam").ok("GET /api/queues/mail").json
    absent["no_worker_since"] = "2020-01-01T00:00:00Z"
    page.route("**/api/queues/mail", lambda route: route.fulfill(json=absent))
    for path in "topics", "consumers", "queues/mail":
        steps.go(path)
        expect(page.get_by_text("No worker", exact=True).last).to_be_visible()
        expect(page.locator("main .status-badge.tone-ok")).to_have_count(0)
    page.unroute("**/api/queues/mail")


def test_a_stuck_workflow_is_retried_and_skipped(cluster, worker, page, steps):
    name, error = "orders/17?<b>#%", "<img src=x onerror=alert(1)>"
    wiber(cluster, "queue", "add", "shop", *orders.SETTINGS, "--token", "sam")
    orders.add_order(worker, name)
    orders.work(worker, 8, {"charge": 12345678901234567890}, {"mail-3": error})
    page.set_viewport_size(DESKTOP)
    steps.go("queues/shop")
    page.get_by_role("link", name="1 blocked").click()
    link(page, name + "-close").click()
    expect(figure(page, "Step")).to_have_text("4")
    expect(figure(page, "Workflow")).to_have_text(name)
    steps.go("queues/shop/workflows")
    link(page.get_by_role("region", name="Stuck workflows"), name).click()
    expect(page.locator("[data-step='3'] .workflow-counts > span")).to_have_text(["4 done", "1 dead"])
    expect(page.locator("[data-step='5']")).to_contain_text("Runs always")
    expect(page.locator(".workflow-failures .job-error")).to_have_text(error)
    button(page, "Results of step 1").click()
    expect(page.get_by_role("region", name="Finished jobs of step 1").get_by_role("row")).to_have_count(2)
    expect(row(page, "-charge")).to_contain_text("12345678901234567890")
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)

    button(page, "Retry failed jobs").click()
    state = page.locator(".workflow-state .status-badge")
    expect(state).to_have_text("Running")
    orders.work(worker, 1, {}, {"mail-3": error})
    steps.perform("Skip failed jobs", {}, "Skip failed jobs")
    expect(page.locator("[data-step='3']")).to_contain_text("1 skipped")
    expect(page.locator("[data-step='4']")).to_contain_text("1 waiting")
    steps.perform("Cancel workflow", {}, "Cancel workflow")
    expect(state).to_have_text("Canceled")


def test_the_routes_of_workflows_check_their_input_and_the_key(cluster, worker):
    orders.add_order(worker, "a/b")
    client, path = HTTPClient(cluster.first.http, "sam"), "/api/queues/shop/workflows"
    assert [each["name"] for each in client.ok(f"GET {path}?state=running").json["workflows"]] == ["a/b"]
    assert client.ok(f"GET {path}/a%2Fb?key=acme&wait=10ms&from=5").json["steps"][0]["step"] == 5
    assert client.ok("POST /api/queues/shop/jobs/a%2Fb-charge/skip?key=acme", {}).json["skipped"]
    assert [job["id"] for job in client.ok(f"GET {path}/a%2Fb/results?key=acme").json["jobs"]] == ["a/b-charge"]
    for query in ["?state=dead", "?limit=0", "/a", "/a?key=acme&wait=3m", "/a/results?key=acme&step=x"]:
        client.ok(f"GET {path}{query}", status=400)
    client.ok(f"GET {path}/none/results?key=acme", status=404)
    tenant = HTTPClient(cluster.first.http, "acme")
    assert tenant.ok("GET /api/queues/mail/workflows?key=acme").json["workflows"] == []
    tenant.ok("GET /api/queues/mail/workflows", status=403)
    tenant.ok(f"POST {path}/a%2Fb/cancel?key=acme", {}, status=403)


def test_a_tenant_reaches_only_its_own_jobs(cluster):
    client = HTTPClient(cluster.first.http, "acme")
    assert client.ok("GET /api/queues/mail/jobs/invoice%2F7?key=acme").json["state"] == "canceled"
    assert client.ok("GET /api/queues").json["queues"] == []
    for path in "jobs", "settings", "series":
        client.ok(f"GET /api/queues/mail/{path}", status=403)
    client.ok("PATCH /api/queues/mail", {"attempts": 1}, status=403)
    client.ok("POST /api/queues/mail/jobs/a/cancel?key=acme&created=", {}, status=400)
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


def test_a_dead_letter_queue_sends_its_jobs_back(cluster, page, steps):
    page.set_viewport_size(DESKTOP)
    forms = {"lost": {"Allowed sources": "post"}, "post": {"Dead-letter queue": "lost", "Maximum jobs": "1"}}
    for name, fields in forms.items():
        steps.go("queues")
        steps.perform("Create queue", {"Name": name, "IDs": "UUIDs"} | fields, "Create")
    for line in ["job add post bad", "consumer next post workers --term --timeout 45s"]:
        wiber(cluster, *line.split(), "--token", "sam")
    link(page, "lost").click()
    page.get_by_role("link", name="1 waiting").click()
    row(page, "From post").get_by_role("link").click()
    expect(figure(page, "Source")).to_have_text("post")

    # The source is full, so the task cannot end.
    wiber(cluster, "job", "add", "post", "filler", "--token", "sam")
    steps.go("queues/lost")
    steps.perform("Move jobs", {"Jobs a second": "5"}, "Move")
    expect(row(page, "Running")).to_contain_text("Queue post is full.")
    expect(page.get_by_role("alert")).to_contain_text("The queue cannot move 1 job.")
    page.set_viewport_size(PHONE)
    expect(button(page, "Cancel task")).to_be_visible()
    assert_no_horizontal_overflow(page)
    button(page, "Cancel task").click()
    expect(row(page, "Canceled")).to_contain_text("0 of 1")
    link(page, "post").click()
    expect(page.get_by_text("Dead jobs move to lost.")).to_be_visible()


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        window = chromium.log_in(shared.console + "/#/queues", "sam")
        actions = Steps(shared, window)
        test_a_dead_job_is_retried_and_canceled(shared, window, actions)
        with Connection(shared.first.port, name="mailer-1", auth_token="sam").ready() as mailer:
            test_a_job_shows_hostile_data_as_text(mailer, window, actions)
            test_a_job_of_celery_shows_its_task_as_text(mailer, window, actions)
            test_a_change_spares_a_newer_job_with_the_same_id(mailer, window, actions, chromium)
        test_a_queue_is_edited(window, actions)
        test_jobs_are_added_rescheduled_and_erased_in_a_paused_queue(window, actions)
        test_a_queue_without_a_worker_is_marked(shared, window, actions)
        test_a_tenant_reaches_only_its_own_jobs(shared)
        test_listing_delayed_messages_needs_only_the_permission_to_get_them(shared)
        test_a_key_and_a_schedule_are_paused(window, actions)
        test_the_lists_show_the_queue_and_hide_a_delay_queue(window, actions)
        test_a_dead_letter_queue_sends_its_jobs_back(shared, window, actions)
        with Connection(shared.first.port, name="shop-1", auth_token="sam").ready() as shop:
            test_a_stuck_workflow_is_retried_and_skipped(shared, shop, window, actions)
            test_the_routes_of_workflows_check_their_input_and_the_key(shared, shop)
