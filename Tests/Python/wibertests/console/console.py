"""Drives the console in Chromium against a real three-node cluster. Exits with 0 on success.

The steps share one cluster and build on each other, so they run in the order of this file.
"""

import base64
import re
import tempfile
import time

from playwright.sync_api import expect

from wibertests.console.support import send_lines, wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow, button, figure
from wibertests.rig.checks import until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster

HOSTILE = "<img/src=x/onerror=alert(1)><script>alert(2)</script>"
PAGES = {
    "overview": "Fsync latency",
    "cluster": "Commit index",
    "topics": "Publish rate",
    "topics/orders/messages": "Sequences",
    "topics/orders/tail": "Waiting for messages",
    "topics/orders/delayed": "No delayed messages",
    "topics/orders/consumers": "Ack pending",
    "topics/orders/replicas": "Match index",
    "topics/orders/settings": "Maximum age",
    "consumers": "Ack pending",
    "consumers/orders/billing": "Maximum deliveries",
    "buckets": "Object buckets",
    "buckets/config/keys": "users.00",
    "buckets/config/keys/a%2Fb": "History",
    "buckets/files/objects": "report.txt",
    "connections": "Pending",
    "time": "Hybrid logical clock",
}


def message_rows(page):
    return page.get_by_role("list", name="Messages").locator("li > button")


def expect_sequences(page, sequences):
    expect(message_rows(page).locator("span:first-child")).to_have_text([str(n) for n in sequences])


def fill_dialog(page, opener, fields):
    button(page, opener).click()
    dialog = page.get_by_role("dialog")
    for label, value in fields.items():
        dialog.get_by_label(label, exact=True).fill(value)
    return dialog


def submit(dialog, label):
    button(dialog, label).click()
    expect(dialog.page.locator("dialog")).to_have_count(0)


def record_toasts(page):
    """Returns an element whose `data-last` keeps the last toast, which a slow check would miss."""
    toasts = page.locator(".toasts")
    toasts.evaluate(
        """list => new MutationObserver(() => {
            if (list.textContent) list.dataset.last = list.textContent;
        }).observe(list, { childList: true, subtree: true, characterData: true })"""
    )
    return toasts


def cancel(dialog):
    script = "async button => { await button.click(); return button.isConnected; }"
    assert not button(dialog, "Cancel").evaluate(script), "the closed dialog is still in the page"


def expect_within_phone(element):
    """Checks that `element` can be seen without scrolling sideways."""
    right = element.evaluate("element => element.getBoundingClientRect().right")
    assert 0 < right <= PHONE["width"], f"{element} ends at {right} px"


class Steps:
    def __init__(self, cluster, browser):
        self.cluster, self.browser = cluster, browser
        self.page = browser.open(cluster.console)

    def visit(self, path, page=None):
        (page or self.page).goto(f"{self.cluster.console}/#/{path}")

    def publish(self, **message):
        return self.cluster.api("POST", "/api/topics/orders/messages", message)["sequence"]

    def leader(self):
        return until(lambda: self.cluster.api("GET", "/api/topics/orders")["leader"], "a leader")

    def node(self, name):
        return self.page.get_by_role("region", name=f"Node {name}")

    def connect(self, node, commands, **options):
        client = Connection(self.cluster[node].port, buffer_size=4096, **options).ready()
        client.send(commands + "PING\r\n")
        assert "PONG" in iter(client.next, "closed")
        return client

    def test_a_new_cluster_is_healthy_and_empty(self):
        expect(self.page.get_by_text("All 3 nodes are up")).to_be_visible()
        self.page.get_by_role("navigation", name="Main").get_by_text("Topics").click()
        expect(self.page.get_by_text("No topics yet")).to_be_visible()

    def test_the_form_shows_the_servers_error_and_then_creates_a_topic(self):
        dialog = fill_dialog(self.page, "Create topic", {"Name": "orders", "Maximum age": "soon"})
        button(dialog, "Create").click()
        expect(dialog.get_by_role("alert")).to_contain_text("max_age")
        dialog.get_by_label("Maximum age", exact=True).fill("7d")
        self.page.keyboard.press("Enter")
        expect(self.page.get_by_role("heading", level=1)).to_contain_text("orders")
        expect(self.page.get_by_text("No messages", exact=True)).to_be_visible()

    def test_a_published_message_appears_in_the_tail_of_another_node(self):
        other = self.browser.open(self.cluster["n2"].http_url + "/#/topics/orders/tail")
        expect(other.get_by_text("Waiting for messages")).to_be_visible()
        fields = {"Subject": "orders.eu", "Payload": '{"id":9007199254740993}'}
        fields |= {"Message ID": "order-1", "Headers": "Region: eu"}
        toast = record_toasts(self.page)
        submit(fill_dialog(self.page, "Publish message", fields), "Publish")
        expect(toast).to_have_attribute("data-last", "Published message 1.")
        message_rows(other).click()
        expect(other.locator("pre")).to_have_text('{\n  "id": 9007199254740993\n}')
        expect(figure(other, "Region")).to_have_text("eu")
        button(other, "Hex").click()
        expect(other.locator("pre")).to_contain_text("7b 22 69 64")
        submit(fill_dialog(self.page, "Publish message", {}), "Publish")
        expect(self.page.get_by_text("duplicate of message 1")).to_be_visible()

        # Opening the message paused the tail, which now falls more than 200 messages behind.
        subjects = ["orders.eu" if n % 100 == 1 else "orders.us" for n in range(2, 251)]
        send_lines(self.cluster.first, "".join(f"PUB {subject} hello\r\n" for subject in subjects)).close()
        expect(figure(other, "Last sequence")).to_have_text("250")
        button(other, "Resume").click()
        expect(other.get_by_text("skipped 49 messages")).to_be_visible()
        expect(message_rows(other)).to_have_count(200)

        other.goto(self.cluster["n2"].http_url + "/#/cluster")
        expect(other.get_by_role("region", name="Node n3")).to_contain_text("Alive")
        expect(button(other, "Kill")).to_have_count(0)
        other.context.close()

    def test_the_browser_pages_and_searches_by_sequence_time_and_subject(self):
        page = self.page
        button(page, "Search").click()
        expect_sequences(page, range(250, 225, -1))
        button(page, "Older").click()
        expect_sequences(page, range(225, 200, -1))
        page.get_by_label("Start at").select_option("sequence")
        page.get_by_label("From sequence").fill("248")
        button(page, "Search").click()
        expect_sequences(page, [248, 249, 250])
        page.get_by_label("Start at").select_option("time")
        page.get_by_label("From local time").fill("2020-01-01T00:00")
        page.get_by_label("Subject filter").fill("*.eu")
        button(page, "Search").click()
        expect_sequences(page, [1, 101, 201])

    def test_hostile_and_large_messages_are_shown_as_text(self):
        page = self.page
        headers = {"__proto__": [HOSTILE], "Nats-Msg-Id": [HOSTILE]}
        self.publish(subject="orders.<b>x</b>", data=HOSTILE, headers=headers)
        self.publish(data_base64=base64.b64encode(b"\xff" * 200_000).decode())
        page.reload()
        message_rows(page).nth(1).click()
        expect(page.locator("pre")).to_have_text(HOSTILE)
        expect(figure(page, "Subject")).to_have_text("orders.<b>x</b>")
        expect(figure(page, "__proto__")).to_have_text(HOSTILE)
        message_rows(page).first.click()
        expect(page.get_by_text("Showing the first 4 KiB of 195 KiB")).to_be_visible()
        expect(page.locator("main :is(img, script, b)")).to_have_count(0)

    def test_a_name_does_not_turn_its_surroundings_around(self):
        self.publish(subject="orders.\u05d0\u202e1", data="x")
        self.page.reload()
        message_rows(self.page).first.click()
        expect(figure(self.page, "Subject").locator("bdi")).to_have_text("orders.\u05d0\\u202e1")

    def test_a_client_that_does_not_read_is_marked_as_slow(self):
        with self.connect("n1", "SUB flood 1\r\n", name=HOSTILE):
            flood = f"PUB flood 500000\r\n{'x' * 500_000}\r\n" * 16
            self.connect("n1", flood, name="flooder").close()
            self.visit("connections")
            self.page.get_by_role("button", name=re.compile("^n1")).click()
            expect(self.page.get_by_role("row").filter(has_text=HOSTILE)).to_contain_text("Slow")
        button(self.page, "Closed").click()
        expect(self.page.get_by_role("row").filter(has_text=HOSTILE)).to_be_visible()

    def test_settings_are_changed_and_removed(self):
        self.visit("topics/orders/settings")
        expect(figure(self.page, "Maximum age")).to_have_text("7d")
        fields = {"Description": HOSTILE * 5, "Maximum age": "", "Maximum size": "1GiB"}
        dialog = fill_dialog(self.page, "Edit settings", fields)
        button(dialog, "Save").click()
        expect(dialog).to_contain_text("would permanently delete the messages")
        submit(dialog, "Save anyway")
        expect(figure(self.page, "Description")).to_have_text(HOSTILE * 5)
        expect(figure(self.page, "Maximum age")).to_have_text("No limit")
        expect(figure(self.page, "Maximum size")).to_have_text("1GiB")

    def test_a_tiered_topic_shows_its_archive(self):
        with tempfile.TemporaryDirectory() as archive:
            with LaunchedCluster(nodes=1, settings=f"archive: {{ directory: {archive} }}") as cluster:
                page = self.browser.open(cluster.console + "/#/topics")
                fields = {"Name": "events", "Local maximum size": "1GiB"}
                submit(fill_dialog(page, "Create topic", fields), "Create")
                page.get_by_role("link", name="Archive").click()
                expect(figure(page, "Uploads")).to_have_text("Working")
                page.get_by_role("link", name="Settings").click()
                expect(figure(page, "Local maximum size")).to_have_text("1GiB")
                page.context.close()

    def test_topics_are_paged_and_searched(self):
        for number in range(5):
            self.cluster.api("POST", "/api/topics", {"name": f"audit-{number}-" + "x" * 200})
        self.visit("cluster")
        expect(self.page.get_by_text("1–5 of 6")).to_be_visible()
        button(self.page, "Next").click()
        expect(self.page.locator("tbody a")).to_have_text(["orders"])
        self.page.get_by_label("Search topics").fill("dit-3")
        expect(self.page.locator("tbody a")).to_have_text([re.compile("audit-3")])

    def test_consumers_show_pending_and_ack_pending_apart(self):
        page = self.page
        # The cluster spreads its leaders unless one is preferred, and a move ends the waiting pull.
        wiber(self.cluster, "cluster", "transfer", "orders", "n3")
        self.visit("consumers")
        expect(page.get_by_text("No consumers yet")).to_be_visible()
        settings = {"filter_subject": "orders.eu", "max_ack_pending": 2, "ack_wait": 3600 * 10**9}
        for consumer in [settings | {"name": "billing"}, {"name": "mail", "description": HOSTILE}]:
            self.cluster.api("POST", "/api/topics/orders/consumers", consumer)
        row = page.get_by_role("row").filter(has_text="billing")
        expect(row.locator("td.numeric")).to_have_text(["3", "0", "0", "0"])
        pull = "SUB inbox 1\r\nPUB $JS.API.CONSUMER.MSG.NEXT.orders.billing inbox 1\r\n3\r\n"
        with self.connect("n2", pull):
            expect(row.locator("td.numeric")).to_have_text(["1", "2", "0", "1"])
            expect(row).to_contain_text("Waiting for acks")
            consumer = self.cluster.api("GET", "/api/topics/orders/consumers/billing")
            expect(row).to_contain_text(consumer["wiber_explanation"][:20])
        page.get_by_label("Search topics").fill("audit")
        expect(page.get_by_text("No matching consumers")).to_be_visible()

    def test_a_consumer_is_paused_resumed_and_deleted(self):
        page = self.page
        self.visit("topics/orders/consumers")
        page.get_by_role("link", name="mail").click()
        expect(page.get_by_text(HOSTILE, exact=True)).to_be_visible()
        dialog = fill_dialog(page, "Pause", {"Duration": "soon"})
        button(dialog, "Pause").click()
        expect(dialog.get_by_role("alert")).to_contain_text("must be a duration")
        dialog.get_by_label("Duration").fill("1h")
        submit(dialog, "Pause")
        expect(page.get_by_text("Paused", exact=True)).to_be_visible()
        button(page, "Resume").click()
        expect(page.get_by_text("No pull request", exact=True)).to_be_visible()
        submit(fill_dialog(page, "Delete", {"Type “mail” to confirm": "mail"}), "Delete")
        expect(page.locator("tbody a")).to_have_text(["billing"])
        self.visit("consumers/orders/mail")
        expect(page.get_by_text("The topic orders has no consumer mail")).to_be_visible()

    def test_dead_letters_are_counted_and_sent_back(self):
        page, cluster = self.page, self.cluster
        wiber(cluster, "topic", "add", "jobs")
        wiber(cluster, "consumer", "add", "jobs", "work", "--dead-letters", "failed")
        for subject in ["jobs.a", "jobs.b", "jobs.b"]:
            wiber(cluster, "pub", subject, "payload")
        wiber(cluster, "consumer", "next", "jobs", "work", "--term", "--count", "3")
        self.visit("consumers/jobs/work")
        expect(page.get_by_text("Dead letters blocked", exact=True)).to_be_visible()
        expect(page.locator("main")).to_contain_text("Topic 'failed' does not exist")
        expect(figure(page, "Waiting for their copy")).to_have_text("3")
        wiber(cluster, "topic", "add", "failed")
        expect(figure(page, "Copied")).to_have_text("3")
        toast = record_toasts(page)
        submit(fill_dialog(page, "Redrive", {"Subject": "jobs.b"}), "Redrive")
        expect(toast).to_have_attribute("data-last", "Sent 2 dead letters back to work.")
        expect(figure(page, "Pending")).to_have_text("2")
        self.visit("consumers")
        for topic in ["jobs", "failed"]:
            wiber(cluster, "topic", "rm", topic, "--yes")

    def test_a_delayed_message_is_rescheduled_and_canceled(self):
        page, cluster = self.page, self.cluster
        wiber(cluster, "topic", "add", "reminders")
        wiber(cluster, "pub", "reminders.ada", "call", "--delay", "1h")
        self.visit("topics/reminders/delayed")
        expect(page.locator("tbody")).to_contain_text("reminders.ada")
        submit(fill_dialog(page, "Reschedule", {"Delay": "2060-06-15T12:00:00Z"}), "Reschedule")
        expect(page.locator("tbody")).to_contain_text("2060")
        submit(fill_dialog(page, "Cancel delivery", {}), "Cancel delivery")
        expect(page.get_by_text("No delayed messages")).to_be_visible()
        self.visit("consumers")
        wiber(cluster, "topic", "rm", "reminders", "--yes")

    def test_keys_are_filtered_and_paged(self):
        page = self.page
        self.visit("buckets")
        expect(page.get_by_text("No key-value buckets yet")).to_be_visible()
        wiber(self.cluster, "kv", "add", "config", "--history", "5", "--replicas", "3")
        for number in range(30):
            self.cluster.api("POST", f"/api/kv/config/users.{number:02}", {"data": HOSTILE})
        page.get_by_role("link", name="config").click()
        expect(page.locator("tbody a")).to_have_count(25)
        expect(page.get_by_text(HOSTILE, exact=True).first).to_be_visible()
        button(page, "Next").click()
        expect(page.locator("tbody a")).to_have_text([f"users.{n}" for n in range(25, 30)])
        page.get_by_label("Filter keys").fill("7")
        expect(page.locator("tbody a")).to_have_text(["users.07", "users.17", "users.27"])
        page.get_by_label("Filter keys").fill("*.12")
        expect(page.locator("tbody a")).to_have_text(["users.12"])
        page.get_by_label("Filter keys").fill(">.x")
        expect(page.get_by_role("alert")).to_contain_text("Invalid key pattern")

    def test_a_key_is_added_edited_and_deleted(self):
        page = self.page
        page.get_by_label("Filter keys").fill("a/")
        submit(fill_dialog(page, "Add key", {"Key": "a/b", "Value": '{"n":1}'}), "Save")
        page.get_by_role("link", name="a/b").click()
        value = page.get_by_label("Value", exact=True)
        expect(value).to_have_text('{\n  "n": 1\n}')
        dialog = fill_dialog(page, "Edit value", {"Value": "mine"})
        wiber(self.cluster, "kv", "put", "config", "a/b", "theirs")
        button(dialog, "Save").click()
        expect(dialog.get_by_role("alert")).to_contain_text("nothing was changed")
        cancel(dialog)
        expect(value).to_have_text("theirs")
        submit(fill_dialog(page, "Edit value", {"Value": "mine"}), "Save")
        assert wiber(self.cluster, "kv", "get", "config", "a/b", "--raw") == b"mine"
        submit(fill_dialog(page, "Delete", {}), "Delete")
        expect(page.get_by_text("This key has no value")).to_be_visible()
        expect(page.locator("tbody td:first-child")).to_have_text(["34", "33", "32", "31"])
        button(page, "Show revision 32").click()
        expect(value).to_have_text("theirs")
        self.visit("buckets/config/keys/absent")
        expect(page.get_by_text("The bucket config has no key absent")).to_be_visible()

    def test_objects_are_listed(self):
        wiber(self.cluster, "object", "add", "files", "--replicas", "3")
        for name in ["report.txt", HOSTILE]:
            wiber(self.cluster, "object", "put", "files", "--name", name, data=b"abc")
        self.visit("buckets")
        self.page.get_by_role("link", name="files").click()
        expect(self.page.locator("tbody td:first-child")).to_have_text([HOSTILE, "report.txt"])
        self.page.get_by_label("Filter objects").fill("report")
        expect(self.page.locator("tbody tr")).to_have_text([re.compile("ba7816bf.*3 B")])

    def test_every_page_fits_a_phone(self):
        phone = self.browser.open(self.cluster.console, viewport=PHONE, color_scheme="dark")
        expect(phone.locator("html")).to_have_attribute("data-theme", "dark")
        with send_lines(self.cluster["n1"]), send_lines(self.cluster["n2"]), send_lines(self.cluster["n3"]):
            for path, text in PAGES.items():
                self.visit(path, phone)
                expect(phone.locator("main")).to_contain_text(text)
                assert_no_horizontal_overflow(phone)
        self.visit("topics/orders/settings", phone)
        expect_within_phone(phone.get_by_role("link", name="Settings", exact=True))
        self.visit("buckets/files/objects", phone)
        expect_within_phone(button(phone.get_by_role("row").filter(has_text="report.txt"), "Delete"))
        button(phone, "Use the light theme").click()
        phone.reload()
        expect(phone.locator("html")).to_have_attribute("data-theme", "light")
        phone.context.close()

    def test_the_charts_show_publishes(self):
        self.visit("overview")
        p99 = figure(self.page.get_by_role("region", name="Publish latency"), "p99")
        until(lambda: self.publish(data="x") and p99.inner_text().endswith("s"), "a latency")

    def test_leadership_is_transferred(self):
        self.visit("topics/orders/replicas")
        expect(figure(self.page, "In sync")).to_have_text("3 of 3")
        dialog = fill_dialog(self.page, "Transfer leadership", {})
        target = dialog.get_by_label("New leader").input_value()
        submit(dialog, "Transfer")
        expect(figure(self.page, "Leader")).to_have_text(target)

    def test_a_killed_leader_is_replaced_and_comes_back(self):
        # A consumer without workers would keep the cluster from becoming healthy.
        for consumer in self.cluster.api("GET", "/api/consumers")["consumers"]:
            self.cluster.api("DELETE", "/api/topics/{stream_name}/consumers/{name}".format(**consumer))
        self.visit("cluster")
        self.page.get_by_label("Search topics").fill("orders")
        old = self.leader()
        others = re.compile(f"^({'|'.join(set(self.cluster.names) - {old})})$")
        button(self.node(old), "Kill").click()
        expect(self.node(old)).to_contain_text("Stopped")
        row = self.page.get_by_role("row").filter(has_text="orders")
        expect(row.get_by_role("cell").nth(1)).to_have_text(others)
        expect(self.page.get_by_text(f"Node {old} is down")).to_be_visible()
        self.visit("topics/orders/replicas")
        replica = self.page.get_by_role("region", name="Replicas").get_by_role("row").filter(has_text=old)
        expect(replica.locator("td.numeric")).to_have_text(["Unknown", "Unknown"])
        self.visit("time")
        clocks = self.page.get_by_role("region", name="Clocks")
        expect(clocks.get_by_role("row").filter(has_text=old)).to_contain_text("Down")
        self.visit("cluster")
        button(self.node(old), "Start").click()
        expect(self.page.get_by_role("link", name="Healthy")).to_be_visible()

    def test_a_bucket_without_a_leader_is_marked(self):
        page, cluster = self.page, self.cluster
        wiber(cluster, "kv", "add", "single", "--replicas", "1")
        node = until(lambda: cluster.api("GET", "/api/topics/KV_single")["leader"], "a leader")
        button(self.node(node), "Kill").click()
        expect(self.node(node)).to_contain_text("Stopped")
        self.visit("buckets")
        expect(page.get_by_role("row").filter(has_text="single")).to_contain_text("No leader")
        page.get_by_role("link", name="single").click()
        expect(page.get_by_text("The bucket has no leader")).to_be_visible()
        expect(button(page, "Add key")).to_be_disabled()
        cluster.api("POST", f"/api/processes/{node}/start", {})
        expect(page.get_by_text("No keys yet")).to_be_visible()
        expect(button(page, "Add key")).to_be_enabled()
        cluster.api("DELETE", "/api/topics/KV_single")
        self.visit("cluster")
        expect(page.get_by_role("link", name="Healthy")).to_be_visible()

    def test_a_node_is_paused_resumed_and_restarted(self):
        node = self.node("n3")
        button(node, "Pause").click()
        expect(node).to_contain_text("Paused")
        button(node, "Resume").click()
        expect(node).to_contain_text("Alive")
        process = re.search(r"PID \d+", node.inner_text())[0]
        button(node, "Restart").click()
        expect(node).not_to_contain_text(process)
        expect(node).to_contain_text("Alive")

    def test_the_page_works_while_all_nodes_are_down(self):
        for name, action in zip(self.cluster.names, ["Stop", "Kill", "Kill"]):
            button(self.node(name), action).click()
            expect(self.node(name)).to_contain_text("Stopped")
        self.page.reload()
        expect(self.page.get_by_text("All nodes are down.")).to_be_visible()
        button(self.page.get_by_role("region", name="Logs"), "n1").click()
        expect(self.page.get_by_role("log")).to_contain_text("shutting down")
        for name in self.cluster.names:
            button(self.node(name), "Start").click()
        expect(self.page.get_by_role("link", name="Healthy")).to_be_visible()

    def test_purge_and_delete_need_the_topics_name(self):
        self.visit("topics/orders/settings")
        confirmation = "Type “orders” to confirm"
        dialog = fill_dialog(self.page, "Purge", {confirmation: "order"})
        expect(button(dialog, "Purge")).to_be_disabled()
        self.page.keyboard.press("Escape")
        expect(button(self.page, "Purge")).to_be_focused()
        submit(fill_dialog(self.page, "Purge", {confirmation: "orders"}), "Purge")
        expect(figure(self.page, "Messages")).to_have_text("0")
        submit(fill_dialog(self.page, "Delete", {confirmation: "orders"}), "Delete")
        expect(self.page.locator("tbody a")).to_have_count(7)
        self.visit("topics/orders")
        expect(self.page.get_by_text("The topic orders does not exist")).to_be_visible()
        self.page.context.close()

    def test_the_tail_follows_a_topic_that_is_created_again(self):
        self.cluster.api("POST", "/api/topics", {"name": "again"})
        for _ in range(3):
            self.cluster.api("POST", "/api/topics/again/messages", {"data": "old"})
        page = self.browser.open(self.cluster.console + "/#/topics/again/tail")
        expect(figure(page, "Last sequence")).to_have_text("3")
        self.cluster.api("DELETE", "/api/topics/again")
        self.cluster.api("POST", "/api/topics", {"name": "again"})
        expect(figure(page, "Last sequence")).not_to_have_text("3")
        expect(page.get_by_text("Waiting for messages")).to_be_visible()
        self.cluster.api("POST", "/api/topics/again/messages", {"data": "reborn"})
        expect(message_rows(page)).to_contain_text("reborn")
        page.close()

    def test_a_read_only_console_offers_no_changes(self):
        config = "http: { console: read_only }\ntopics: [{ name: orders }]\n"
        with LaunchedCluster(nodes=1, settings=config) as cluster:
            page = self.browser.open(cluster.console)
            expect(page.get_by_text("Read-only")).to_be_visible()
            changes = re.compile("Add|Create|Publish(?! rate)|Edit|Purge|Delete|Transfer|Balance|Stop|Kill")
            cluster.api("POST", "/api/topics/orders/consumers", {"name": "billing"})
            paths = ["cluster", "topics", "topics/orders/replicas", "topics/orders/settings"]
            wiber(cluster, "kv", "add", "config")
            for key in ["users.00", "a/b"]:
                wiber(cluster, "kv", "put", "config", key, "value")
            paths += ["buckets/config/keys", "buckets/config/keys/a%2Fb"]
            for path in paths + ["consumers/orders/billing"]:
                page.goto(f"{cluster.console}/#/{path}")
                expect(page.locator("main")).to_contain_text(PAGES[path])
                expect(page.get_by_role("button", name=changes)).to_have_count(0)
            page.context.close()


def main():
    with LaunchedCluster() as cluster, Browser() as browser:
        steps = Steps(cluster, browser)
        for name in [name for name in vars(Steps) if name.startswith("test_")]:
            start = time.monotonic()
            print(name.removeprefix("test_").replace("_", " "), end=": ", flush=True)
            getattr(steps, name)()
            print(f"ok ({time.monotonic() - start:.1f} s)")


if __name__ == "__main__":
    main()
