"""Connects Wiber and nats-server as leaf and hub over each transport, and with each kind of login.

Usage: leaf_transports.py CHECK, with the `wiber` executable in WIBER_BINARY.
"""

import contextlib
import http.client
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import threading

from console.harness import until
from ports import free_ports
from scratch import scratch_directory
from tokens import Client, Key, key_text

BINARY = os.environ["WIBER_BINARY"]
WIBER, REFERENCE = "./nats-server", str(pathlib.Path(sys.executable).parent / "nats-server")
STACK = contextlib.ExitStack()
OWN = 'cert_file: "certs/n1.pem", key_file: "certs/n1.key", ca_file: "certs/ca.pem", timeout: 60'
TRUST = 'ca_file: "certs/ca.pem"'
ALICE = TRUST + ', cert_file: "certs/alice.pem", key_file: "certs/alice.key"'
PASSWORD = "authorization { user: edge, password: 'p@ss', timeout: 60 }"


class Server:
    """A server whose file may name its further ports as LEAF, WEB and OTHER."""

    def __init__(self, binary, text):
        self.port, self.leaf, self.web, other = free_ports(4)
        self.log = pathlib.Path(f"{self.port}.log")
        for name, port in [("LEAF", self.leaf), ("WEB", self.web), ("OTHER", other)]:
            text = text.replace(f":{name}", f":{port}")
        path = pathlib.Path(f"{self.port}.conf")
        path.write_text(f"server_name: s{self.port}\nlisten: 127.0.0.1:{self.port}\n{text}\n")
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([binary, "-c", path], stdout=log, stderr=log)
        STACK.callback(self.stop)
        self.await_log("Server is ready")

    def await_log(self, pattern):
        def found():
            assert self.process.poll() is None, self.log.read_text()
            return re.search(pattern, self.log.read_text())

        until(found, pattern)

    def stop(self):
        self.process.kill()
        self.process.wait()


def start_hub(binary, leaves="", more="", host="127.0.0.1"):
    return Server(binary, f'leafnodes {{\nlisten: "{host}:LEAF"\n{leaves}\n}}\n{more}')


def remote(hub, url, keys=""):
    url = url.format(leaf=f"127.0.0.1:{hub.leaf}", web=f"127.0.0.1:{hub.web}", port=hub.leaf)
    return f'{{\nurl: "{url}"\nfirst_info_timeout: "60s"\n{keys}\n}}\n'


def start_leaf(binary, *remotes):
    return Server(binary, f'leafnodes {{\nreconnect: "100ms"\nremotes: [{"".join(remotes)}]\n}}')


def websocket(keys):
    return f'websocket {{ listen: "127.0.0.1:WEB", handshake_timeout: "60s", {keys} }}\n'


def seed(key):
    return key_text(b"\x95\x00" + bytes(key.secret))


def write_credentials(key):
    parts = [("NATS USER JWT", key.jwt), ("USER NKEY SEED", seed(key))]
    text = "".join(f"-----BEGIN {name}-----\n{value}\n------END {name}------\n\n" for name, value in parts)
    pathlib.Path("leaf.creds").write_text(text)


def exchange(one, other):
    """Passes a large message each way, once the subscriptions have crossed the link."""
    for sender, receiver, subject in [(one, other, "up"), (other, one, "down")]:
        assert receiver.perform(f"SUB {subject} 1") == "PONG"

        def has_arrived():
            sender.publish(subject)
            receiver.send("PING\r\n")
            return list(iter(receiver.next, "PONG"))

        until(has_arrived, "a message to cross the link")
        payload = os.urandom(300_000)
        sender.publish(subject, payload)
        while not (received := receiver.next()[3]):
            pass
        assert received == payload


def connect_in_every_way(hub_binary, leaf_binary):
    key = Key("user")
    mapped = 'authorization { users: [{ user: "CN=alice" }], timeout: 60 }'
    first = "handshake_first: true"
    # A cluster port changes how certificates of servers are checked, but not those of leaves.
    cluster = 'cluster { name: c, listen: "127.0.0.1:OTHER" }'
    for leaves, more, url, keys in [
        (f"tls {{ {OWN} }}\n{PASSWORD}", "", "nats-leaf://edge:p%40ss@{leaf}", f"tls {{ {TRUST} }}"),
        (f"tls {{ {OWN}, verify_and_map: true }}\n{mapped}", "", "tls://{leaf}", f"tls {{ {ALICE} }}"),
        (f"tls {{ {OWN}, {first} }}", "", "tls://{leaf}", f"tls {{ insecure: true, {first} }}"),
        (PASSWORD, websocket("no_tls: true"), "ws://edge:p%40ss@{web}/a", "ws_no_masking: true"),
        (
            f"authorization {{ nkey: {key.public}, timeout: 60 }}",
            websocket(f"tls {{ {OWN} }}") + cluster,
            "wss://{web}",
            f"nkey: {seed(key)}\ntls {{ {TRUST} }}",
        ),
    ]:
        print(url, keys, flush=True)
        hub = start_hub(hub_binary, leaves, more)
        leaf = start_leaf(leaf_binary, remote(hub, url, keys))
        exchange(Client(leaf).ready(), Client(hub).ready())
        leaf.stop()
        hub.stop()
    connect_with_jwt(hub_binary, leaf_binary)


def connect_with_jwt(hub_binary, leaf_binary):
    operator, account = Key("operator"), Key("account")
    settings = f"operator: {operator.issue('operator', operator.public)}\nresolver: MEMORY\n"
    jwt = operator.account(account, limits={"leaf": -1})
    settings += f"resolver_preload {{ {account.public}: {jwt} }}\nauthorization {{ timeout: 60 }}"
    hub = start_hub(hub_binary, "authorization { timeout: 60 }", settings)
    write_credentials(account.user({"allowed_connection_types": ["STANDARD"]}))
    leaf = start_leaf(leaf_binary, remote(hub, "nats://{leaf}", 'credentials: "leaf.creds"'))
    leaf.await_log("Authorization Violation")
    # Each attempt reads the file again.
    write_credentials(account.user({"allowed_connection_types": ["LEAFNODE"]}))
    exchange(Client(leaf).ready(), Client(hub, account.user()).ready())


def check_wiber_hub():
    connect_in_every_way(WIBER, REFERENCE)


def check_wiber_leaf():
    connect_in_every_way(REFERENCE, WIBER)


def impostor(greeting):
    """Returns the URL of a port that sends `greeting` to every connection."""
    listener = STACK.enter_context(socket.create_server(("127.0.0.1", 0)))

    def serve():
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection, contextlib.suppress(OSError):
                    connection.sendall(greeting)
                    connection.recv(1)

    threading.Thread(target=serve, daemon=True).start()
    return f"nats://127.0.0.1:{listener.getsockname()[1]}"


def check_failures():
    plain = start_hub(REFERENCE, "", websocket("no_tls: true"))
    secure = start_hub(REFERENCE, f"tls {{ {OWN} }}", host="127.0.0.2")
    cases = [
        (plain, "tls://{leaf}", "", "the hub's port has none"),
        (plain, "ws://{leaf}", "", "does not answer with HTTP"),
        (plain, "nats://{leaf}", 'credentials: "none.creds"', "Cannot read the credentials file"),
        (secure, "nats://127.0.0.2:{port}", "", "unknown authority"),
        (secure, "nats://127.0.0.2:{port}", f"tls {{ {TRUST} }}", "is not for 127.0.0.2"),
        (plain, impostor(b"INFO " + b"x" * 70_000), "", "more than 64 KiB"),
        (plain, impostor(b"INFO [\r\n"), "", "not valid JSON"),
        (plain, impostor(b"220 mail\r\n"), "", "does not start with INFO"),
        (plain, impostor(b'INFO {"tls_required":true}\r\nLS+ >\r\n'), "", "plain text in place of TLS"),
    ]
    leaf = start_leaf(WIBER, *[remote(hub, url, keys) for hub, url, keys, _ in cases])
    for *_, reason in cases:
        leaf.await_log(reason)


def check_full_hub():
    hub = start_hub(WIBER, f"tls {{ {OWN} }}", "max_connections: 1")
    client = Client(hub).ready()
    for binary in [REFERENCE, WIBER]:
        leaf = start_leaf(binary, remote(hub, "nats://{leaf}", f"tls {{ {TRUST} }}"))
        leaf.await_log("maximum connections exceeded")
    assert not client.has_message()


def check_advertised():
    """The certificate is for 127.0.0.1, which also covers an address that the hub advertises."""
    second = start_hub(REFERENCE, f"tls {{ {OWN} }}", host="127.0.0.2")
    first = start_hub(REFERENCE, f'tls {{ {OWN} }}\nadvertise: "127.0.0.2:{second.leaf}"')
    leaf = start_leaf(WIBER, remote(first, "tls://{leaf}", f"tls {{ {TRUST} }}"))
    exchange(Client(leaf).ready(), Client(first).ready())
    first.stop()
    exchange(Client(leaf).ready(), Client(second).ready())


def upgrade(server, path, headers):
    connection = http.client.HTTPConnection("127.0.0.1", server.web, timeout=60)
    fields = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": 13}
    connection.request("GET", path, headers=fields | {"Sec-WebSocket-Key": "A" * 22 + "=="} | headers)
    with contextlib.closing(connection):
        response = connection.getresponse()
        return response.status, response.getheader("Sec-WebSocket-Protocol"), response.getheader("Nats-No-Masking")


def check_paths():
    mqtt, unmasked = {"Sec-WebSocket-Protocol": "wamp, mqtt"}, {"Nats-No-Masking": "true"}
    more = websocket("no_tls: true") + f'mqtt {{ listen: "127.0.0.1:OTHER", tls {{ {OWN} }} }}'
    hub = start_hub(WIBER, f"tls {{ {OWN} }}", more + '\njetstream { store_dir: "store" }')
    assert upgrade(hub, "/mqtt", mqtt) == (101, "mqtt", None)
    assert upgrade(hub, "/", {"Sec-WebSocket-Protocol": "mqttv3.1"}) == (101, "mqttv3.1", None)
    assert upgrade(hub, "/leafnode", unmasked) == (101, None, "true")
    assert upgrade(hub, "/", unmasked) == (101, None, None)
    hub.await_log("certificate expiry.*mqtt,leafnodes")
    hub.process.send_signal(signal.SIGHUP)
    hub.await_log("certificates reloaded")
    bare = Server(WIBER, websocket("no_tls: true"))
    assert [upgrade(bare, "/", mqtt)[0], upgrade(bare, "/leafnode", {})[0]] == [404, 404]


with scratch_directory("wiber-leaf-") as directory, STACK:
    os.environ["TMPDIR"] = directory
    os.symlink(BINARY, WIBER)
    pathlib.Path("cluster.yaml").write_text("nodes: [{ id: n1, host: 127.0.0.1, port: 1 }]")
    command = [BINARY, "tls", "generate", "--config", "cluster.yaml", "--client", "alice"]
    subprocess.run(command, check=True, capture_output=True)
    try:
        globals()["check_" + sys.argv[1]]()
    except BaseException:
        for log_path in sorted(pathlib.Path().glob("*.log"), key=os.path.getmtime)[-3:]:
            print(f"The end of {log_path}:\n{log_path.read_text()[-2_000:]}", file=sys.stderr)
        raise
