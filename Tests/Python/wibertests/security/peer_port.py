"""Checks that a peer port without TLS admits only the nodes that have the peer secret.

Usage: python -m wibertests.security.peer_port CHECK
"""

import re
import secrets
import socket
import struct
import subprocess
from pathlib import Path

from wibertests.rig.checks import PATIENCE, STACK, eventually, expect, run_check, until
from wibertests.rig.nodes import Cluster
from wibertests.rig.paths import BINARY

MAGIC = b"WPS1"
HELLO, HELLO_REPLY = 1, 2
# The codes of a refused HELLO.
LEVEL, UNPROVEN = 8, 9
# Runs a node as another user, which can still use the test's files.
OTHER_USER = ["setpriv", "--reuid=12345", "--inh-caps=+dac_override", "--ambient-caps=+dac_override",
              "--pdeathsig=KILL"]  # fmt: skip


def crc32c(data):
    value = 0xFFFFFFFF
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value ^ 0xFFFFFFFF


def frame(kind, body):
    header = struct.pack("<IBBHII", len(body), kind, 5, 0, 0, crc32c(body))
    return header + struct.pack("<I", crc32c(header)) + body


def text(value):
    return struct.pack("<I", len(value)) + value.encode()


def hello(software, level_max):
    """The HELLO of an empty node n3 that asks for the list of nodes."""
    versions = struct.pack("<BBHHH", 14, 14, 1, level_max, 1) + text(software)
    identity = bytes(24) + text("n3") + bytes([1] * 16) + struct.pack("<QH", 1, 1)
    return frame(HELLO, versions + identity + text("") + bytes(22) + b"\1" + bytes(12))


def is_refused(connection):
    """Returns whether a HELLO gets a challenge, and a wrong answer gets nothing but a rejection."""
    stream = connection.makefile("rb")
    connection.sendall(hello("0.5.0", 2))
    if stream.read(4) != MAGIC:
        return False
    stream.read(72)
    connection.sendall(MAGIC + secrets.token_bytes(64))
    return stream.read() == MAGIC + bytes(32)


def dial(node):
    return eventually(lambda: socket.create_connection(("127.0.0.1", node.ports["rpc_port"]), PATIENCE))


def refusal_of_old_node(node):
    with dial(node) as connection:
        connection.sendall(hello("0.4.0", 1))
        return connection.makefile("rb").read(21)[20]


def new_cluster(settings=""):
    """Returns three nodes that have not started, and that end with the check."""
    cluster = Cluster(settings, nodes=3)
    STACK.callback(cluster.kill)
    return cluster


def secret_file(name, content=None, mode=0o600):
    Path(name).write_text(secrets.token_hex(32) + "\r\n" if content is None else content)
    Path(name).chmod(mode)
    return f"peer_secret_file: {name}"


def check_stranger():
    """A process without the secret is refused before the cluster forms, afterwards, and after a restart."""
    cluster = new_cluster()
    for node in cluster.nodes:
        node.arguments += ["--data", f"data-of-{node.name}"]
    first = cluster.first.start()
    assert is_refused(dial(first))
    expect(refusal_of_old_node(first), UNPROVEN)
    first.kill()
    cluster.start()
    until(lambda: first.get("/api/cluster")["feature_level"] > 1, "the feature level")
    for _ in range(2):
        assert is_refused(dial(first))
        expect(refusal_of_old_node(first), LEVEL)
        first.restart()


def check_impostor():
    """A node does not believe a listener at the address of a stopped node."""
    cluster = new_cluster().start()
    until(lambda: cluster.first.get("/api/cluster")["feature_level"] > 1, "the feature level")
    cluster.stop("n2", "n3")
    removal = frame(HELLO_REPLY, b"\6" + text("removed") + bytes(16) + text("n3") + bytes(28)
                    + struct.pack("<BBHHH", 14, 14, 1, 2, 2) + text("0.5.0"))  # fmt: skip
    with socket.create_server(("127.0.0.1", cluster["n3"].ports["rpc_port"])) as listener:
        listener.settimeout(PATIENCE)
        with listener.accept()[0] as connection:
            connection.recv(1 << 16)
            connection.sendall(removal)
            cluster.first.await_log("Node n3 has no peer secret")


def check_other_user():
    """A node of another user is refused, until all nodes have the same secret file. Needs root."""
    cluster = new_cluster()
    cluster["n3"].wrapper = OTHER_USER
    for node in cluster.nodes:
        node.start()
    cluster["n1"].await_log("Cannot get the peer secret of node n3")
    cluster["n3"].await_log("Cannot get the peer secret of node n1")
    assert not any(node.is_ready() for node in cluster.nodes)
    cluster.kill()
    cluster.configure(secret_file("secret"))
    cluster.start()


def check_files():
    """A node names the cause if it cannot use its secret file, or if the other nodes have another secret."""
    cluster = new_cluster(secret_file("secret")).start()
    third = cluster["n3"]
    assert is_refused(dial(third))
    for settings, cause in (
        (secret_file("other"), "Node n. has another peer secret"),
        ("", "asks for a peer secret that this node does not have"),
        ("insecure_peers: true", "asks for a peer secret that this node does not have"),
        ("peer_secret_file: missing", "Cannot read the peer secret"),
        (secret_file("short", "password"), "must have 32 to 1,024"),
        (secret_file("public", mode=0o644), "Every user of this machine can read"),
    ):
        third.kill()
        third.log.unlink()
        cluster.configure(settings)
        third.start()
        until(lambda: re.search(cause, third.output()), cause)


def check_joining_node():
    """A joining node without the secret gets no advice about the members that its file leaves out."""
    cluster = new_cluster(secret_file("secret")).start()
    joining = Cluster("insecure_peers: true", ["n4"], name="joining")
    STACK.callback(joining.kill)
    node = joining.first
    joining.nodes.insert(0, cluster.first)
    joining.configure("insecure_peers: true")
    joining.nodes.remove(cluster.first)
    cluster.api("POST", "/api/nodes", {"id": "n4", "host": "127.0.0.1", **node.ports})
    node.start("--join").await_log("asks for a peer secret that this node does not have")
    node.await_log("Node n4 has not joined the cluster of n[23] yet")
    assert "to `nodes`" not in node.output(), node.output()


def check_changed_file():
    """A reload says that a new secret needs a restart, and `config check` refuses a file that everyone can read."""
    cluster = new_cluster()
    for settings, wrapper in ((secret_file("secret"), []), ("", ["env", "WIBER_PEER_SECRET_FILE=secret"])):
        cluster.configure(settings)
        node = cluster.first
        node.wrapper = wrapper
        node.start().await_log("Server is ready")
        node.reload()
        node.reload()
        assert "need a restart" not in node.output()
        secret_file("secret")
        node.reload()
        node.await_log("need a restart.*peer_secret_file")
        node.kill()
        node.log.unlink()
    cluster.configure(secret_file("secret", mode=0o644))
    result = subprocess.run([BINARY, "config", "check", cluster.file], capture_output=True, text=True)
    assert result.returncode == 1 and "Every user of this machine can read" in result.stderr, result


def check_held_level():
    """Nodes that `feature_level_max` keeps at the level of version 0.4 still use the secret."""
    cluster = new_cluster("feature_level_max: 1").start()
    assert is_refused(dial(cluster.first))
    expect(refusal_of_old_node(cluster.first), UNPROVEN)


if __name__ == "__main__":
    run_check(globals())
