"""Tests the console's forms for consumers, buckets, replicas, mirrors and sources.

The steps share one cluster and build on each other, so they run in the order of this file.
"""

import json
import urllib.error

from playwright.sync_api import expect

from wibertests.console.support import expect_audit, wiber
from wibertests.rig.browser import DESKTOP, PHONE, Browser, assert_no_horizontal_overflow, button, figure
from wibertests.rig.checks import until
from wibertests.rig.nodes import LaunchedCluster
from wibertests.rig.ports import free_ports

SECOND = 10**9


def fill(dialog, fields):
    for label, value in fields.items():
        control = dialog.get_by_label(label, exact=True)
        if control.evaluate("element => element.tagName") == "SELECT":
            control.select_option(label=value)
        else:
            control.fill(value)


class Steps:
    def __init__(self, cluster, page):
        self.cluster, self.page, self.dialog = cluster, page, page.get_by_role("dialog")

    def go(self, path):
        self.page.goto(f"{self.cluster.console}/#/{path}")

    def perform(self, opener, fields, verb):
        button(self.page, opener).click()
        fill(self.dialog, fields)
        self.submit(verb)

    def submit(self, verb):
        button(self.dialog, verb).click()
        expect(self.dialog).to_have_count(0)

    def get(self, path):
        try:
            return self.cluster.api("GET", "/api/" + path)
        except urllib.error.HTTPError:
            return {}

    def expect_topic(self, name, field, value):
        until(lambda: self.get("topics/" + name).get(field) == value, f"{field} of {name}")

    def expect_audit(self, method, target):
        expect_audit(self.cluster, method, "/api/" + target)

    def test_a_consumer_is_created_and_edited(self):
        self.go("consumers")
        fields = {
            "Topic": "orders", "Name": "billing", "Filters": "orders.eu orders.us",
            "Start at": "A sequence", "Start sequence": "2",
            "Key": "subject:2",
            "Backoff": "1m 5m", "Maximum deliveries": "5", "Dead-letter topic": "failed",
        }  # fmt: skip
        self.perform("Create consumer", fields, "Create")
        expect(figure(self.page, "Pending")).to_have_text("3")
        path = "topics/orders/consumers/billing"
        before = self.get(path)["config"]
        assert before["backoff"] == [60 * SECOND, 300 * SECOND], before
        assert before["metadata"]["wiber.key"] == "subject:2", before
        self.expect_audit("POST", path)

        button(self.page, "Edit").click()
        fill(self.dialog, {"Backoff": "", "Ack wait": "soon"})
        button(self.dialog, "Save").click()
        expect(self.dialog.get_by_role("alert")).to_contain_text("Invalid ack_wait: use a duration")
        fill(self.dialog, {"Ack wait": "2h", "Dead-letter topic": ""})
        self.submit("Save")
        del before["backoff"], before["metadata"]["wiber.dlq"]
        assert self.get(path)["config"] == before | {"ack_wait": 7200 * SECOND}
        self.expect_audit("PATCH", path)

    def test_a_consumer_is_reset_forward_and_back(self):
        for fields, effect, pending in [
            ({"Sequence": "4"}, "unacknowledged messages from sequence 2 to 3", "1"),
            ({"Sequence": "3"}, "at sequence 3 again", "2"),
            ({"Continue at": "A time", "Time": "2100-01-01 00:00"}, "from sequence 3 to 4", "0"),
        ]:
            button(self.page, "Reset").click()
            fill(self.dialog, fields)
            expect(self.dialog).to_contain_text(effect)
            self.submit("Reset")
            expect(figure(self.page, "Pending")).to_have_text(pending)
        self.expect_audit("POST", "topics/orders/consumers/billing/reset")

    def test_a_push_consumer_is_created_on_its_topic(self):
        self.go("topics/orders/consumers")
        expect(self.page.get_by_role("navigation", name="Topic")).to_be_visible()
        fields = {"Name": "audit", "Push subject": "audit.in"}
        self.perform("Create consumer", fields, "Create")
        expect(figure(self.page, "Mode")).to_have_text("Push to audit.in")

    def test_buckets_are_created_edited_and_deleted(self):
        self.go("buckets")
        self.perform("Create bucket", {"Name": "config", "History": "5", "TTL": "1d"}, "Create")
        expect(figure(self.page, "Replicas")).to_have_text("3")
        button(self.page, "Edit bucket").click()
        fill(self.dialog, {"TTL": "", "History": "4", "Maximum size": "1MiB"})
        button(self.dialog, "Save").click()
        expect(self.dialog).to_contain_text("would delete the entries")
        self.submit("Save anyway")
        bucket = self.get("kv/config")["bucket"]
        assert (bucket["history"], bucket["max_bytes"], bucket.get("ttl_ms")) == (4, 1 << 20, None)
        self.perform("Delete bucket", {"Type “config” to confirm": "config"}, "Delete")
        expect(self.page.get_by_text("No key-value buckets yet")).to_be_visible()
        for method in ("POST", "PATCH", "DELETE"):
            self.expect_audit(method, "kv/config")

    def test_a_dialog_undoes_no_edit_that_comes_just_before_its_own(self):
        self.cluster.api("POST", "/api/queues", {"name": "mail"})
        self.cluster.api("POST", "/api/queues/mail/schedules/daily", {"cron": "@daily", "subject": "mail"})
        self.cluster.api("POST", "/api/kv", {"name": "flags"})
        billing = "topics/orders/consumers/billing"
        size, note = {"max_message_size": "64KiB"}, {"description": "rival"}
        for page, opener, path, label, same, other in [
            ("topics/orders/settings", "Edit settings", "topics/orders", "Description", "description", size),
            ("consumers/orders/billing", "Edit", billing, "Ack wait", "ack_wait", note),
            ("queues/mail/settings", "Edit queue", "queues/mail", "Ack wait", "ack_wait", note),
            ("queues/mail/schedules", "Edit", "queues/mail/schedules/daily", "Payload", "payload", {"cron": "@hourly"}),
            ("buckets/flags/keys", "Edit bucket", "kv/flags", "Description", "description", {"history": 3}),
        ]:  # fmt: skip
            self.go(page)
            self.save_after_rival(opener, {label: "3m"}, path, {same: "5m"})
            expect(self.dialog.get_by_role("alert")).to_contain_text("Another edit has changed")
            self.page.reload()
            self.save_after_rival(opener, {label: "7m"}, path, other)
            expect(self.dialog).to_have_count(0)
        for path in "queues/mail", "kv/flags":
            self.cluster.api("DELETE", "/api/" + path)

    def save_after_rival(self, opener, fields, path, rival):
        """Lets another edit pass between the dialog's click and its request, so that no poll can see it."""

        def overtake(route):
            if route.request.method == "PATCH":
                self.cluster.api("PATCH", f"/api/{path}?confirm=true", rival)
            route.continue_()

        self.page.route(f"**/api/{path}", overtake)
        button(self.page, opener).click()
        fill(self.dialog, fields)
        with self.page.expect_response(lambda response: response.request.method == "PATCH"):
            button(self.dialog, "Save").click()
        self.page.unroute(f"**/api/{path}")

    def test_a_single_replica_is_marked_and_fixed(self):
        self.go("buckets")
        fields = {"Name": "files", "Kind": "Objects (files)", "Replicas": "1"}
        self.perform("Create bucket", fields, "Create")
        self.expect_audit("POST", "objects/files")
        for path in ("buckets", "topics"):
            self.go(path)
            expect(self.page.get_by_role("row").filter(has_text="One replica")).to_have_count(1)
        self.page.set_viewport_size(PHONE)
        expect(self.page.locator("td:first-child").get_by_text("One replica")).to_be_visible()
        self.page.set_viewport_size(DESKTOP)
        self.go("topics/OBJ_files")
        self.perform("Add replicas", {}, "Change")
        expect(self.page.get_by_text("There is only one replica")).to_have_count(0)
        until(lambda: len(self.get("topics/OBJ_files")["replicas"]) == 3, "three replicas")
        self.expect_audit("POST", "topics/OBJ_files/replicas")

    def test_a_broken_mirror_is_fixed_and_promoted(self):
        self.go("topics")
        self.perform("Create mirror", {"Name": "copy", "Topic to copy": "later"}, "Create")
        mirror = self.page.get_by_role("region", name="Mirror")
        expect(mirror).to_contain_text("The origin does not exist")
        expect(button(self.page, "Publish message")).to_have_count(0)
        self.perform("Create the origin", {}, "Create")
        self.expect_topic("later", "name", "later")
        self.go("topics/copy")
        expect(figure(mirror, "State")).to_have_text("Up to date")
        self.perform("Promote", {"Type “copy” to confirm": "copy"}, "Promote")
        expect(button(self.page, "Publish message")).to_be_visible()
        self.expect_audit("POST", "topics/copy")
        self.expect_audit("POST", "topics/copy/promote")

    def test_a_source_is_added_changed_and_removed(self):
        self.go("topics/copy/sources")
        self.perform("Add source", {"Topic to copy": "orders", "Filter": "orders.eu"}, "Add")
        self.expect_topic("copy", "messages", 2)
        self.perform("Edit", {"Filter": "orders.us", "Start sequence": "3"}, "Save")
        self.expect_topic("copy", "messages", 3)
        expect(self.page.get_by_role("region", name="Sources")).to_contain_text("orders.us")
        self.page.set_viewport_size(PHONE)
        assert_no_horizontal_overflow(self.page)
        self.perform("Remove", {}, "Remove")
        expect(self.page.get_by_text("No sources")).to_be_visible()
        for method in ("POST", "PATCH", "DELETE"):
            self.expect_audit(method, "topics/copy/sources/orders")

    def test_a_remote_shows_its_state_without_secrets(self):
        self.go("topics")
        remotes = self.page.get_by_role("region", name="Remotes")
        expect(remotes.get_by_role("row").filter(has_text="east")).to_contain_text("Unreachable")
        listing = wiber(self.cluster, "remote", "ls")
        assert b"UNREACHABLE" in listing, listing
        assert "SECRET" not in listing.decode() + json.dumps(self.get("remotes"))
        fields = {"Name": "far", "Topic to copy": "orders", "Remote or domain": "east"}
        self.perform("Create mirror", fields, "Create")
        expect(self.page.get_by_text("A test connection to east failed")).to_be_visible()
        assert_no_horizontal_overflow(self.page)


if __name__ == "__main__":
    remote = f"{{ name: east, urls: ['nats://127.0.0.2:{free_ports(1)[0]}'], token: SECRET }}"
    config = f"remotes: [{remote}]\ntopics: [{{ name: orders }}]\n"
    with LaunchedCluster(config, nodes=3) as shared, Browser() as chromium:
        for region in ("eu", "us", "eu", "us"):
            wiber(shared, "pub", "orders." + region, "hello")
        steps = Steps(shared, chromium.open(shared.console + "/#/consumers"))
        for name, step in vars(Steps).items():
            if name.startswith("test_"):
                step(steps)
