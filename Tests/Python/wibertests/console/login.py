"""Tests HTTPS and the console's login on a secured cluster of three nodes."""

import http.client
import json
import os
import re
import signal
import ssl
import subprocess

from harness import DEADLINE_SECONDS, PHONE, Browser, Cluster, assert_no_horizontal_overflow, until
from playwright.sync_api import expect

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


class SecuredCluster(Cluster):
    def __init__(self, nodes=3, verify="false"):
        super().__init__(nodes, CONFIG.replace("VERIFY", verify))

    def _write_config(self, path, ports):
        self._config = self._config.replace("certs/", f"{path.parent}/certs/")
        super()._write_config(path, ports)
        self.root = path.parent
        self.http = {node: url.replace("http:", "https:") for node, url in self.http.items()}
        self.generate("certs")

    def generate(self, folder):
        command = [os.environ["WIBER_BINARY"], "tls", "generate", "--config", "cluster.yaml"]
        command += ["--out", folder, "--client", "billing"]
        subprocess.run(command, cwd=self.root, check=True, stdout=subprocess.DEVNULL)

    def reload(self):
        self._process.send_signal(signal.SIGHUP)

    def is_healthy(self):
        return all(self.status(node, "/healthz") == 200 for node in self.nodes)

    def send(self, node, path, body=None, identity="certs/billing"):
        """Sends a request with a client certificate, and returns the status, headers and body."""
        context = ssl.create_default_context(cafile=self.root / "certs/ca.pem")
        if identity:
            context.load_cert_chain(self.root / f"{identity}.pem", self.root / f"{identity}.key")
        address = self.http[node].removeprefix("https://")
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
    for node in cluster.nodes:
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
    assert cluster.console == cluster.http["n1"]
    page = browser.open(cluster.console + "/#/cluster", ignore_https_errors=True)
    log_in(page, User="alice", Password="wrong")
    expect(page.get_by_text("The credentials are wrong")).to_be_visible()
    log_in(page, Password="wonderland")
    expect(page.get_by_text("alice (admin)")).to_be_visible()
    expect(page.get_by_role("button", name="Balance leadership")).to_be_visible()
    expect(page.get_by_role("log")).to_contain_text(re.compile("n3 info +Server is ready"))

    other = page.context.new_page()
    other.set_viewport_size(PHONE)
    other.goto(cluster.http["n2"] + "/#/topics")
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
    file = cluster.root / "cluster.yaml"
    file.write_text(file.read_text().replace("wonderland", "looking-glass"))
    cluster.reload()
    expect(page.get_by_role("heading", name="Log in")).to_be_visible()


def test_verify_refuses_strangers_and_certificates_reload(cluster):
    assert cluster.status("n1", "/healthz", identity=None) is None
    until(lambda: cluster.status("n1", "/api/nodes/n1/stats") == 200, "a node's own request")
    (cluster.root / "certs").rename(cluster.root / "old")
    cluster.generate("certs")
    cluster.reload()
    until(lambda: cluster.status("n1", "/api/nodes/n1/stats") == 200, "the new certificates")
    assert cluster.status("n1", "/varz", identity="old/billing") is None


if __name__ == "__main__":
    with SecuredCluster() as secured, Browser() as chromium:
        test_certificates_identify_users(secured)
        test_the_console_follows_the_login(secured, chromium)
    with SecuredCluster(nodes=1, verify="true") as secured:
        test_verify_refuses_strangers_and_certificates_reload(secured)
