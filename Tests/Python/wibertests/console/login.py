"""Tests HTTPS and the console's login on a secured cluster of three nodes."""

import http.client
import json
import re
import signal
import ssl

from playwright.sync_api import expect

from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import DEADLINE_SECONDS, until
from wibertests.rig.nodes import LaunchedCluster

CONFIG = """
topics:
  - { name: orders, replicas: 1 }
tls:
  ca_file: certs/ca.pem
  cert_file: certs/{node}.pem
  key_file: certs/{node}.key
  timeout: 30s
  http: { verify: VERIFY }
auth_timeout: 30s
authorization:
  users:
    - { user: alice, password: wonderland, role: admin }
    - { user: viewer, token: only-looking, role: reader }
    - { user: billing, certificate: "CN=billing", role: operator }
"""


class SecuredCluster(LaunchedCluster):
    """Reaches the nodes through HTTPS, with a client certificate."""

    certified_user = "billing"

    def is_healthy(self):
        return all(self.status(node, "/healthz") == 200 for node in self.names)

    def send(self, node, path, body=None, identity="certs/billing"):
        """Sends a request with a client certificate, and returns the status, headers and body."""
        context = ssl.create_default_context(cafile=self.folder / "certs/ca.pem")
        if identity:
            context.load_cert_chain(self.folder / f"{identity}.pem", self.folder / f"{identity}.key")
        address = f"127.0.0.1:{self[node].http}"
        client = http.client.HTTPSConnection(address, context=context, timeout=DEADLINE_SECONDS)
        headers = {"Content-Type": "application/json"}
        client.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        reply = client.getresponse()
        return reply.status, reply.headers, reply.read()

    def status(self, *request, **options):
        """Returns the status of a request, or `None` if the connection failed."""
        try:
            return self.send(*request, **options)[0]
        except OSError:
            return None


def test_certificates_identify_users(cluster):
    assert cluster.status("n1", "/varz", identity=None) == 401
    assert cluster.status("n1", "/varz", identity="certs/n2") == 401
    message = {"data": "x" * 100_000}
    until(lambda: cluster.status("n1", "/api/topics/orders/messages", message) == 200, "a publish")
    for node in cluster.names:
        until(lambda: cluster.status(node, "/api/nodes/n2/stats") == 200, "another node's stats")
        until(lambda: b"xxx" in cluster.send(node, "/api/topics/orders/history")[2], "the history")
        until(lambda: serves_backup(cluster, node), "a backup, or a redirect to HTTPS")


def serves_backup(cluster, node):
    status, headers, _ = cluster.send(node, "/api/topics/orders/backup")
    return status == 200 or headers.get("Location", "").startswith("https://")


def log_in(page, **fields):
    for label, text in fields.items():
        page.get_by_label(label, exact=True).fill(text)
    page.get_by_role("button", name="Log in").click()


def test_the_console_follows_the_login(cluster, browser):
    # The launcher serves no console of its own, which would have no login.
    assert cluster.console == f"https://127.0.0.1:{cluster.first.http}"
    page = browser.open(cluster.console + "/#/cluster", ignore_https_errors=True)
    log_in(page, User="alice", Password="wrong")
    expect(page.get_by_text("The credentials are wrong")).to_be_visible()
    log_in(page, Password="wonderland")
    expect(page.get_by_text("alice (admin)")).to_be_visible()
    expect(page.get_by_role("button", name="Balance leadership")).to_be_visible()
    expect(page.get_by_role("log")).to_contain_text(re.compile("n3 info +Server is ready"))

    other = page.context.new_page()
    other.set_viewport_size(PHONE)
    other.goto(f"https://127.0.0.1:{cluster['n2'].http}/#/topics")
    other.get_by_role("button", name="Token").click()
    log_in(other, Token="only-looking")
    expect(other.get_by_text("viewer (reader)")).to_be_attached()
    expect(other.get_by_role("link", name="orders")).to_be_visible()
    expect(other.get_by_role("button", name="Create topic")).to_have_count(0)
    assert_no_horizontal_overflow(other)
    flags = [(c["httpOnly"], c["secure"], c["sameSite"]) for c in page.context.cookies()]
    assert flags == [(True, True, "Strict")] * 2, flags
    other.get_by_role("button", name="Log out").click()
    expect(other.get_by_role("heading", name="Log in")).to_be_visible()
    other.close()

    page.reload()
    expect(page.get_by_text("alice (admin)")).to_be_visible()
    file = cluster.file
    file.write_text(file.read_text().replace("wonderland", "looking-glass"))
    cluster.launcher.process.send_signal(signal.SIGHUP)
    expect(page.get_by_role("heading", name="Log in")).to_be_visible()


def test_verify_refuses_strangers_and_certificates_reload(cluster):
    assert cluster.status("n1", "/healthz", identity=None) is None
    until(lambda: cluster.status("n1", "/api/nodes/n1/stats") == 200, "a node's own request")
    (cluster.folder / "certs").rename(cluster.folder / "old")
    cluster.generate_certificates()
    cluster.launcher.process.send_signal(signal.SIGHUP)
    until(lambda: cluster.status("n1", "/api/nodes/n1/stats") == 200, "the new certificates")
    assert cluster.status("n1", "/varz", identity="old/billing") is None


if __name__ == "__main__":
    with SecuredCluster(CONFIG.replace("VERIFY", "false")) as secured, Browser() as chromium:
        test_certificates_identify_users(secured)
        test_the_console_follows_the_login(secured, chromium)
    with SecuredCluster(CONFIG.replace("VERIFY", "true"), nodes=1) as secured:
        test_verify_refuses_strangers_and_certificates_reload(secured)
