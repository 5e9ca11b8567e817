"""Tests how the console adds, edits, rotates, removes and lists stored users."""

from playwright.sync_api import expect

from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow, button
from wibertests.rig.checks import until
from wibertests.rig.nodes import LaunchedCluster
from wibertests.rig.web import HTTPClient

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }]
authorization:
  users:
    - { user: ops, token: ops, role: admin, account: $SYS }
    - { user: sam, token: sam, role: operator, account: shop }
"""


def row(page, name):
    return page.get_by_role("row").filter(has=page.get_by_title(name, exact=True))


def field(page, label):
    return page.get_by_role("dialog").get_by_label(label, exact=True)


def submit(page, label):
    """Clicks a button of the dialog, and waits until that dialog has closed."""
    pressed = button(page.get_by_role("dialog"), label)
    pressed.click()
    expect(pressed).to_have_count(0)


def take_password(page):
    password = field(page, "Generated password").input_value()
    submit(page, "Done")
    assert password not in page.content()
    return password


def await_login(cluster, password, status):
    def matches():
        return HTTPClient(cluster.first.http, ("till", password)).send("GET /api/topics").status == status

    until(matches, f"status {status} for a password")


def test_add_and_rotate(cluster, page):
    expect(row(page, "sam")).to_contain_text("Configuration file")
    expect(row(page, "sam").get_by_role("button")).to_have_count(0)
    button(page, "Add user").click()
    field(page, "Name").fill("till")
    field(page, "Account").fill("shop")
    field(page, "Role").select_option("operator")
    expect(field(page, "Permissions")).to_have_value("standard")
    field(page, "Role").select_option("none")
    field(page, "Topic or queue").fill("missing")
    field(page, "Role").select_option("operator")
    expect(page.get_by_role("dialog")).to_contain_text("_INBOX_till")
    button(page, "Add").click()
    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("no topic or queue missing")
    field(page, "Topic or queue").fill("")
    field(page, "Permissions").select_option("device")
    submit(page, "Add")
    old = take_password(page)
    expect(row(page, "till")).to_contain_text("devices.till.>")

    button(row(page, "till"), "Rotate").click()
    submit(page, "Rotate")
    new = take_password(page)
    await_login(cluster, old, 200)
    button(row(page, "till"), "End rotation").click()
    submit(page, "End rotation")
    expect(button(row(page, "till"), "End rotation")).to_have_count(0)
    await_login(cluster, new, 200)
    await_login(cluster, old, 401)


def test_edit(page):
    button(row(page, "till"), "Edit").click()
    field(page, "Permissions").select_option("custom")
    field(page, "May publish to").fill("")
    submit(page, "Save")
    expect(row(page, "till")).to_contain_text("Publish: nothing")
    expect(row(page, "till")).to_contain_text("commands.")


def test_an_unconfirmed_removal(page):
    def add_unconfirmed_node(route):
        route.fulfill(json=route.fetch().json() | {"unconfirmed": ["n3"]})

    page.route("**/api/users/till*", add_unconfirmed_node, times=1)
    button(row(page, "till"), "Remove").click()
    field(page, "Type “till” to confirm").fill("till")
    submit(page, "Remove")
    expect(page.get_by_role("dialog")).to_contain_text("Not confirmed by n3")
    button(page, "Repeat the removal").click()
    expect(page.get_by_role("dialog")).to_contain_text("All nodes have confirmed")
    submit(page, "Done")
    expect(row(page, "till")).to_have_count(0)


def test_pages_and_search(page):
    button(page, "Last").click()
    expect(row(page, "unit-119")).to_be_visible()
    page.get_by_label("Search users").fill("unit-007")
    expect(row(page, "unit-007")).to_be_visible()
    expect(page.get_by_role("row")).to_have_count(2)
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)


def test_an_operator_only_reads(page):
    expect(row(page, "unit-000")).to_be_visible()
    for label in ("Add user", "Edit", "Rotate", "Remove"):
        expect(button(page, label)).to_have_count(0)


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        window = chromium.log_in(shared.console + "/?account=%24G#/access", "ops")
        test_add_and_rotate(shared, window)
        test_edit(window)
        test_an_unconfirmed_removal(window)
        fleet = [{"name": f"unit-{index:03}", "presets": ["device"]} for index in range(120)]
        HTTPClient(shared.first.http, "ops").ok("POST /api/user-batches?account=shop", {"users": fleet})
        test_pages_and_search(window)
        test_an_operator_only_reads(chromium.log_in(shared.console + "/#/access", "sam"))
