"""Tests "Needs attention", `wiber doctor`, and the disks and budgets of the nodes."""

import json
import re
import subprocess

from playwright.sync_api import expect

from wibertests.console.support import wiber
from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import until
from wibertests.rig.nodes import LaunchedCluster
from wibertests.rig.paths import BINARY

CONFIG = """
auth_timeout: 30s
accounts: [{ name: shop }, { name: billing }]
authorization:
  users:
    - { user: ops, token: ops, role: admin, account: $SYS }
    - { user: sam, token: sam, role: operator, account: shop }
    - { user: bea, token: bea, role: operator, account: billing }
    - { user: ray, token: ray, role: reader, account: shop,
        permissions: { publish: { deny: "$JS.API.CONSUMER.>" } } }
"""

MIRROR = "Mirror shop/copy has stopped copying from news"
STUCK = "Consumer mail of shop/orders is stuck"
LETTERS = "1 dead letter waits in shop/failed"


def doctor(cluster, token, node="n1"):
    """Returns the exit status of `wiber doctor`, and the titles of its problems."""
    command = [BINARY, "doctor", "--json", "--token", token]
    command += ["--server", f"nats://127.0.0.1:{cluster[node].port}"]
    result = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    findings = json.loads(result.stdout).get("findings", [])
    # A notice can concern the machine that runs the test, such as its disk.
    shown = [f for f in findings if f["severity"] != "notice" or f["kind"] == "node_unchecked"]
    return result.returncode, [finding["title"] for finding in shown]


def log_in(browser, cluster, token):
    page = browser.log_in(cluster.console, token)
    return page, page.get_by_role("region", name="Needs attention")


def shop(cluster, line):
    wiber(cluster, *line.split(), "--token", "sam")


def cause_faults(cluster):
    shop(cluster, "topic add orders")
    shop(cluster, "pub orders x --count 3")
    shop(cluster, "consumer add orders mail --max-ack-pending 1 --ack-wait 1h")
    shop(cluster, "consumer next orders mail --nak --count 2 --timeout 45s")
    shop(cluster, "consumer next orders mail --no-ack --timeout 45s")
    shop(cluster, "topic add failed")
    shop(cluster, "consumer add orders ship --dead-letters failed --from 3")
    shop(cluster, "consumer next orders ship --term --timeout 45s")
    shop(cluster, "topic add copy --mirror news")


def test_each_user_gets_its_findings_from_every_node(cluster):
    everything = (2, [MIRROR, STUCK, LETTERS])
    for node in cluster.names:
        until(lambda: doctor(cluster, "ops", node) == everything, f"the findings of {node}")
    for token, expected in (("sam", everything), ("ray", (2, [MIRROR])), ("bea", (0, []))):
        until(lambda: doctor(cluster, token) == expected, f"the findings for {token}")


def test_the_overview_links_to_each_cause(page, findings):
    expect(page.get_by_role("link", name="Degraded")).to_be_visible()
    expect(findings).to_contain_text("The origin does not exist.")
    findings.get_by_role("link", name=STUCK).click()
    expect(page).to_have_url(re.compile(r"\?account=shop#/consumers/orders/mail$"))
    page.get_by_role("link", name="Overview").click()
    findings.get_by_role("link", name=MIRROR).click()
    expect(page).to_have_url(re.compile("#/topics/copy$"))


def test_each_node_shows_its_disk_and_budgets(cluster, page):
    page.get_by_role("link", name="Cluster", exact=True).click()
    for name in cluster.names:
        node = page.get_by_role("region", name=f"Node {name}")
        expect(node).to_contain_text(re.compile(r"free of [\d.,]+ \w+B"))
    node.get_by_text("Budgets").click()
    expect(node.get_by_role("meter", name="client_memory")).to_be_visible()


def test_a_tenant_sees_its_findings(cluster, browser):
    page, findings = log_in(browser, cluster, "sam")
    expect(findings.get_by_role("link", name=LETTERS)).to_be_visible()
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)
    page.close()


def test_the_findings_end_with_their_causes(cluster, page, findings):
    page.get_by_role("link", name="Overview").click()
    for line in ("topic add news", "consumer pause orders mail", "topic purge failed --yes"):
        shop(cluster, line)
    expect(page.get_by_role("link", name="Healthy")).to_be_visible()
    expect(findings.get_by_text("shop/")).to_have_count(0)
    until(lambda: doctor(cluster, "ops") == (0, []), "a healthy cluster")


if __name__ == "__main__":
    with LaunchedCluster(CONFIG, nodes=3) as shared, Browser() as chromium:
        cause_faults(shared)
        overview = log_in(chromium, shared, "ops")
        test_each_user_gets_its_findings_from_every_node(shared)
        test_the_overview_links_to_each_cause(*overview)
        test_each_node_shows_its_disk_and_budgets(shared, overview[0])
        test_a_tenant_sees_its_findings(shared, chromium)
        test_the_findings_end_with_their_causes(shared, *overview)
