"""Tests the console for an overseer of a cluster with accounts, and for a tenant."""

from playwright.sync_api import expect

from wibertests.console.support import wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.nodes import LaunchedCluster

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }, { name: billing }]
authorization:
  users:
    - { user: ops, token: ops, role: admin, account: $SYS }
    - { user: sam, token: sam, role: operator, account: shop }
    - { user: bea, token: bea, role: operator, account: billing }
"""


def log_in(browser, url, token):
    """Returns the page, and the list of its requests that fail after the login."""
    page, failures = browser.open(url), []
    page.get_by_role("button", name="Token").click()
    page.get_by_label("Token", exact=True).fill(token)
    page.on("response", lambda reply: reply.status >= 400 and failures.append(reply.url))
    page.get_by_role("button", name="Log in").click()
    return page, failures


def test_an_overseer_switches_accounts(cluster, browser):
    page, failures = log_in(browser, cluster.console + "/#/topics", "ops")
    expect(page.get_by_text("No topics yet")).to_be_visible()
    page.get_by_label("Account", exact=True).select_option("billing")
    expect(page.get_by_role("link", name="invoices")).to_be_visible()
    page.get_by_label("Account", exact=True).select_option("shop")
    page.get_by_role("link", name="orders").click()
    expect(page.get_by_text("order 1")).to_be_visible()
    expect(page.get_by_role("link", name="Connections")).to_be_visible()
    assert not failures, failures
    return page


def test_a_tenant_sees_only_its_account(cluster, browser):
    page, failures = log_in(browser, cluster.console + "/?account=billing#/cluster", "sam")
    expect(page.get_by_text("Account shop")).to_be_visible()
    expect(page.get_by_role("link", name="orders")).to_be_visible()
    expect(page.get_by_role("button", name="Create topic")).to_be_visible()
    sections = page.get_by_role("navigation", name="Main").get_by_role("link")
    expect(sections).to_have_text(["Topics", "Consumers", "Queues", "Buckets", "Subjects", "Access"])
    for section, text in (("Consumers", "No consumers"), ("Buckets", "No object buckets")):
        sections.get_by_text(section).click()
        expect(page.get_by_text(text)).to_be_visible()
    sections.get_by_text("Topics").click()
    page.get_by_role("link", name="orders").click()
    expect(page.get_by_text("order 1")).to_be_visible()
    assert not failures, failures
    return page


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=1) as shared, Browser() as chromium:
        wiber(shared, "pub", "orders", "order 1", "--token", "sam")
        wiber(shared, "pub", "invoices", "invoice 1", "--token", "bea")
        for test in (test_an_overseer_switches_accounts, test_a_tenant_sees_only_its_account):
            window = test(shared, chromium)
            window.set_viewport_size(PHONE)
            assert_no_horizontal_overflow(window)
