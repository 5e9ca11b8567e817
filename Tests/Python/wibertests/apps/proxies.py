"""Runs nginx and HAProxy with the files in examples/proxy, and checks `http.trusted_proxies`.

Usage: python -m wibertests.apps.proxies CHECK

WIBER_PROXIES selects another directory than .build/clients for the two programs.
"""

import contextlib
import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import threading
from pathlib import Path

from wibertests.apps.support import Events, start_cluster
from wibertests.rig.browser import Browser
from wibertests.rig.checks import STACK, expect, run_check, until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import Node
from wibertests.rig.paths import ROOT
from wibertests.rig.ports import free_ports
from wibertests.rig.tokens import Key
from wibertests.rig.web import HTTPClient
from wibertests.sqs.signing import AccessKey, json_request, post, query_request, signed
from wibertests.sqs.support import MEBIBYTE

PROGRAMS = Path(os.environ.get("WIBER_PROXIES", ROOT / ".build/clients"))
TOKEN = "secret-of-ops"
TRUST = "http: { trusted_proxies: [127.0.0.1], allowed_hosts: [127.0.0.1] }\n"
KEYS = {name: AccessKey(f"AKIA{name.upper():0<16}", f"{name:0<40}") for name in ("ada", "bob")}
SETTINGS = f"""{TRUST}
topics: [{{ name: orders }}, {{ name: jobs }}]
authorization:
  no_auth_user: guest
  users:
    - {{ user: ops, token: {TOKEN}, role: admin }}
    - {{ user: guest, password: guest }}
    - {{ user: ada, access_key: {json.dumps(KEYS["ada"]._asdict())} }}
    - {{ user: bob, access_key: {json.dumps(KEYS["bob"]._asdict())} }}
"""
# One process, which ends with the script. Compression is on, as in Debian's main file.
NGINX_MAIN = """daemon off; master_process off; pid nginx.pid; events {}
http {
    access_log off; gzip on; gzip_types *;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    include nginx.conf;
}
"""
BROKEN = (OSError, http.client.HTTPException)


class Proxy:
    """A proxy with its example file, in which only the addresses, the paths and the user differ."""

    def __init__(self, name, nodes):
        self.app, self.console = free_ports(2)
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=proxy"
        made = subprocess.run([*command.split(), "-addext", "subjectAltName=IP:127.0.0.1"], capture_output=True)
        assert made.returncode == 0, made.stderr
        Path("wiber.pem").write_bytes(made.stdout)
        self.tls = ssl.create_default_context(cafile="wiber.pem")
        file = "nginx.conf" if name == "nginx" else "haproxy.cfg"
        Path(file).write_text(self.adapted((ROOT / "examples/proxy" / file).read_text(), nodes))
        if name == "nginx":
            Path("main.conf").write_text(NGINX_MAIN)
            arguments = ["-p", Path.cwd(), "-c", "main.conf", "-e", "stderr"]
        else:
            arguments = ["-db", "-n", 200, "-f", file]
        self.server = STACK.enter_context(Node(name, [PROGRAMS / name, *arguments]))
        until(self.is_listening, name)

    def adapted(self, text, nodes):
        for number, node in enumerate(nodes, 1):
            text = text.replace(f"10.0.0.{number}:8080 check port 8222", f"127.0.0.1:{node.app} check port {node.http}")
            text = text.replace(f"10.0.0.{number}:8080", f"127.0.0.1:{node.app}")
            text = text.replace(f"10.0.0.{number}:8222", f"127.0.0.1:{node.http}")
        text = text.replace("*:443", f"127.0.0.1:{self.app}").replace("*:8443", f"127.0.0.1:{self.console}")
        text = re.sub(r"/etc/ssl/private|/var/log/nginx", str(Path.cwd()), text)
        return re.sub(r"(user|group) haproxy", "", text)

    def is_listening(self):
        self.server.assert_running()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.console)):
            return True

    def client(self):
        return HTTPClient(self.app, TOKEN, self.tls)

    def persist(self, line, body=None, **fields):
        """Repeats a request after a temporary failure, as a client would."""

        def attempt():
            reply = self.client().send(line, body, **fields)
            assert reply.status in (200, 204, 429, 502, 503, 504), (line, reply.status, reply.body)
            return reply.status == 200 and reply

        return until(attempt, line)

    def publish(self, subject, text, **fields):
        self.persist(f"POST /v1/publish/{subject}", text, Idempotency_Key=text, **fields)


class Follower(threading.Thread):
    """Follows a topic like a bare `EventSource`, which reconnects, but gives up after any status but 200."""

    def __init__(self, proxy):
        super().__init__(daemon=True)
        self.proxy = proxy
        self.seen = []
        self.start()

    def run(self):
        path = f"/v1/topics/orders/events?from=first&access_token={TOKEN}"
        fields = {"Accept": "text/event-stream"}

        def read_stream():
            with contextlib.suppress(*BROKEN):
                stream = Events(self.proxy.app, path, tls=self.proxy.tls, **fields)
                with contextlib.closing(stream):
                    for kind, data in iter(stream.next, None):
                        if kind == "message":
                            fields["Last_Event_ID"] = stream.last_id
                            self.seen.append(data["data"])
                            if data["data"] == "last":
                                return True

        until(read_stream, "the last message", 240)

    def expect(self, texts):
        until(lambda: len(self.seen) >= len(texts) or not self.is_alive(), "the events")
        expect(self.seen, texts)


def from_address(address, client):
    client.connection.source_address = (address, 0)
    return client


def audited_addresses():
    return {
        address
        for path in Path().rglob("audit.log")
        for line in path.read_text().splitlines()
        if "unauthorized" in line
        for address in re.findall(r"(\d+\.\d+\.\d+\.\d+):", line)
    }


def add_consumer(cluster, name, **settings):
    """Adds a consumer of `jobs.NAME`, and returns its path and a function that reads a field of its state."""
    cluster.leader("jobs")
    cluster.api("POST", "/api/topics/jobs/consumers", {"name": name, "filter_subject": f"jobs.{name}", **settings})
    path = f"/topics/jobs/consumers/{name}"
    return f"/v1{path}", lambda field: HTTPClient(cluster.first.http, TOKEN).send(f"GET /api{path}").json.get(field)


def keeps_keys(cluster, proxy):
    metadata = {"wiber.key": "header:Tenant_ID"}
    path, state = add_consumer(cluster, "keyed", metadata=metadata, ack_wait=3_600 * 10**9)
    for number, version in enumerate(["1.1", "2", "2"]):
        command = (
            f"curl -fsS --noproxy * --retry 9 --cacert wiber.pem --http{version} -o /dev/null -w %{{http_version}} -d x"
            f" -H Wiber-Header-Tenant_ID:acme -H Idempotency-Key:{number}"
            f" https://127.0.0.1:{proxy.app}/v1/publish/jobs.keyed"
        )
        expect(subprocess.check_output(command.split(), text=True), version)
    expect(len(proxy.persist(f"POST {path}/pull?wait=30s").json["messages"]), 1)
    until(lambda: state("wiber_condition") == "keys_busy", "the other jobs to wait for the first")


def accepts_compressed_tags(cluster, proxy):
    cluster.api("POST", "/api/kv", {"name": "kv"})
    key = "/v1/buckets/kv/keys/k"
    proxy.persist(f"PUT {key}", "old" * 100, Idempotency_Key="old")
    tag = proxy.persist(f"GET {key}", Accept_Encoding="gzip").headers["ETag"]
    expect(tag, 'W/"1"' if proxy.server.name == "nginx" else '"1"')
    proxy.persist(f"PUT {key}", "new", If_Match=tag, Idempotency_Key="new")
    proxy.client().ok(f"PUT {key}", "stale", 412, If_Match=tag)


def passes_large_headers(cluster, proxy):
    path, _ = add_consumer(cluster, "large")
    proxy.publish("jobs.large", "large", Wiber_Header_Note="n" * 30_000)
    # Only a NATS client can publish the largest headers.
    block = f"NATS/1.0\r\nNote: {'n' * 65_000}\r\n\r\n"
    with Connection(cluster.first.port).ready() as client:
        client.send(f"HPUB jobs.large {len(block)} {len(block)}\r\n{block}\r\n")
        notes = [proxy.persist(f"POST {path}/next").headers["Wiber-Header-Note"] for _ in range(2)]
    expect(list(map(len, notes)), [30_000, 65_000])


def ends_abandoned_pulls(cluster, proxy):
    path, state = add_consumer(cluster, "idle")
    worker = proxy.client()
    worker.begin(f"POST {path}/next?wait=2m")
    until(lambda: state("num_waiting") == 1, "the pull")
    worker.connection.close()
    until(lambda: state("num_waiting") == 0, "the end of the pull")


def keeps_signatures(proxy):
    """The requests of two users share the proxy's connections, and their signatures cover a host with a port."""
    client, path = HTTPClient(proxy.app, tls=proxy.tls), "/123456789012/signed"
    url = f"https://127.0.0.1:{proxy.app}{path}"

    def call(user, operation, **fields):
        reply = post(client, signed(client, KEYS[user], json_request(operation, {"QueueUrl": "signed"} | fields)))
        assert reply.status == 200, (operation, reply.status, reply.body)
        return reply.json

    expect(call("ada", "CreateQueue", QueueName="signed")["QueueUrl"], url)
    senders = ["ada", "bob"] * 4
    for user in senders:
        call(user, "SendMessage", MessageBody=user)
        forged = KEYS[user]._replace(secret="x" * 40)
        request = signed(client, forged, query_request("SendMessage", {"MessageBody": "forged"}), path)
        expect(post(client, request, path).code, "SignatureDoesNotMatch")
    # curl signs by itself, and speaks HTTP/2.
    command = (
        f"curl -fsS --noproxy * --cacert wiber.pem --http2 -o /dev/null -w %{{http_version}}"
        f" --aws-sigv4 aws:amz:us-east-1:sqs --user {':'.join(KEYS['bob'])}"
        f" -d Action=SendMessage&MessageBody=bob {url}"
    )
    expect(subprocess.check_output(command.split(), text=True), "2")
    messages = call("bob", "ReceiveMessage", MaxNumberOfMessages=10, AttributeNames=["SenderId"])["Messages"]
    found = [(message["Body"], message["Attributes"]["SenderId"]) for message in messages]
    expect(found, [(user, user) for user in [*senders, "bob"]])
    call("ada", "PurgeQueue")
    # Each of these characters takes six bytes in the request.
    call("ada", "SendMessage", MessageBody="\x7f" * MEBIBYTE)
    [largest] = call("bob", "ReceiveMessage", WaitTimeSeconds=20)["Messages"]
    assert largest["Body"] == "\x7f" * MEBIBYTE


def keeps_console_sessions(proxy):
    client = HTTPClient(proxy.console, tls=proxy.tls)
    reply = client.ok("POST /api/login", {"token": TOKEN}, Origin=f"https://127.0.0.1:{proxy.console}")
    cookie, *flags = reply.headers["Set-Cookie"].split("; ")
    assert "Secure" in flags, flags
    for _ in range(3):
        HTTPClient(proxy.console, tls=proxy.tls).ok("GET /api/topics", Cookie=cookie)


def reveals_clients(proxy):
    targets = {"127.0.0.7": (proxy.app, "POST /v1/publish/jobs"), "127.0.0.8": (proxy.console, "GET /api/topics")}
    for address, (port, line) in targets.items():
        from_address(address, HTTPClient(port, "wrong", proxy.tls)).ok(line, status=401, X_Forwarded_For="192.0.2.1")
    until(lambda: audited_addresses() == set(targets), "the clients' addresses in the audit log")


def survives_rolling_restart(cluster, proxy):
    followers = [Follower(proxy) for _ in range(24)]
    texts = []

    def publish(text):
        texts.append(text)
        proxy.publish("orders", text)
        for follower in followers:
            follower.expect(texts)

    def is_used(node):
        proxy.client().ok("GET /openapi.json")
        return node.metric("wiber_app_requests_total") > 0

    publish("first")
    for node in cluster.nodes:
        node.stop()
        publish(f"without {node.name}")
        node.start().await_ready()
        # nginx must be able to use a node at once, while HAProxy waits for a health check.
        if proxy.server.name == "haproxy":
            until(lambda: is_used(node), f"the proxy to use {node.name}")
    publish("last")


def run_all(name):
    cluster = start_cluster(SETTINGS, nodes=3, admin=TOKEN)
    proxy = Proxy(name, cluster.nodes)
    keeps_keys(cluster, proxy)
    accepts_compressed_tags(cluster, proxy)
    passes_large_headers(cluster, proxy)
    ends_abandoned_pulls(cluster, proxy)
    keeps_console_sessions(proxy)
    reveals_clients(proxy)
    keeps_signatures(proxy)
    survives_rolling_restart(cluster, proxy)
    logs = "".join(path.read_text() for path in Path().glob("*.log"))
    assert "/v1/topics/orders/events" in logs
    assert TOKEN not in logs


def check_nginx():
    run_all("nginx")


def check_haproxy():
    run_all("haproxy")


def check_page():
    """The guide's code resumes its stream after the proxy has answered with an error."""
    node = start_cluster(SETTINGS, admin=TOKEN).first
    proxy = Proxy("nginx", [node] * 3)
    origin = f"https://127.0.0.1:{proxy.app}"
    guide = (ROOT / "docs/how-to/connect-from-a-browser.md").read_text()
    code = re.search(r"(?s)```js\n(.*?)```", guide)[1].replace("https://events.example.com", origin)
    with Browser() as browser:
        page = browser.open(f"{origin}/openapi.json", ignore_https_errors=True)
        page.evaluate(f"token => {{ window.seen = []; const show = (text) => seen.push(text); {code} }}", TOKEN)
        until(lambda: node.metric("wiber_app_event_streams") == 1, "the stream")
        proxy.publish("orders.bob", "before")
        until(lambda: page.evaluate("seen"), "the first message")
        with page.expect_response(lambda response: response.status == 502):
            node.kill()
        node.start().await_ready()
        proxy.publish("orders.bob", "after")
        until(lambda: len(page.evaluate("seen")) > 1, "the page to reopen its stream")
        expect(page.evaluate("seen"), ["before", "after"])


def check_addresses():
    """A JWT that is confined to a network shows which address the check of a login gets."""
    operator, account = Key("operator"), Key("account")
    preloaded = json.dumps({account.public: operator.account(account)})
    settings = f"operator: {operator.issue('operator', operator.public)}\nresolver: memory\n"
    node = start_cluster(f"{TRUST}{settings}resolver_preload: {preloaded}\n").first
    jwt = account.user({"bearer_token": True, "src": ["192.0.2.0/24"]}).jwt
    line = "GET /v1/unknown"
    shared = HTTPClient(node.app, jwt)
    for address in "192.0.2.1", "192.0.2.2":
        shared.ok(line, status=404, X_Forwarded_For=address)
    # Another client on the proxy's connection does not inherit the login, not even after a request that needs none.
    shared.ok("OPTIONS /", status=204, X_Forwarded_For="198.51.100.1")
    shared.ok(line, status=401, X_Forwarded_For="198.51.100.1")
    from_address("127.0.0.7", HTTPClient(node.app, jwt)).ok(line, status=401, X_Forwarded_For="192.0.2.1")
    stranger = from_address("127.0.0.8", HTTPClient(node.http, "wrong"))
    stranger.ok("GET /api/topics", status=401, X_Forwarded_For="192.0.2.1")
    until(lambda: audited_addresses() == {"198.51.100.1", "127.0.0.7", "127.0.0.8"}, "the audit log")


if __name__ == "__main__":
    run_check(globals())
