"""Checks the admin that a cluster without users creates when it listens beyond loopback.

Usage: python -m wibertests.security.generated_admin CHECK

With WIBER_PREVIOUS_BINARY, the check `upgrade` starts from that release.
"""

import base64
import json
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from wibertests.rig.checks import PATIENCE, STACK, eventually, expect, run_check, until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import Cluster, Node
from wibertests.rig.paths import BINARY
from wibertests.rig.ports import free_port
from wibertests.rig.web import HTTPClient

EXPOSED = ["--listen", "0.0.0.0"]
REFUSED = "Authorization Violation"


def new_cluster(settings="", nodes=3, *, is_exposed=True, **options):
    cluster = Cluster(settings, nodes, fixed="insecure_peers: true", **options)
    STACK.callback(cluster.kill)
    if is_exposed:
        expose(cluster)
    return cluster


def expose(cluster):
    for node in cluster.nodes:
        node.arguments += EXPOSED


def wiber(*words, status=0):
    done = subprocess.run([BINARY, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == status, done.stdout
    return done.stdout


def file_of(node):
    return Path("cluster", node.name, "admin.json")


def password_of(node):
    return json.loads(file_of(node).read_text())["password"]


def verdict(node, password=None, user="wiber-admin"):
    login = {"user": user, "pass": password} if password else {}
    with eventually(lambda: Connection(node.port, **login)) as client:
        return client.next()


def expect_closed(*nodes):
    """Returns the password, which all nodes have in a private file and demand on both ports."""
    [password] = set(map(password_of, nodes))
    for node in nodes:
        expect(file_of(node).stat().st_mode & 0o777, 0o600)
        expect((verdict(node), verdict(node, "wrong"), verdict(node, password)), (REFUSED, REFUSED, "PONG"))
        HTTPClient(node.http).ok("GET /api/topics", status=401)
        HTTPClient(node.http).ok("GET /metrics")
        HTTPClient(node.http, ("wiber-admin", password)).ok("GET /api/topics")
        assert str(file_of(node).absolute()) in node.output() and password not in node.output()
    return password


def expect_open(*nodes):
    for node in nodes:
        expect(verdict(node), "PONG")
        HTTPClient(node.http).ok("GET /api/topics")
        assert not file_of(node).exists()


def replace(cluster, name):
    cluster.stop(name)
    shutil.rmtree(f"cluster/{name}")
    running = next(node for node in cluster.nodes if node.name != name)
    wiber("cluster", "replace-node", name, "--yes", "--no-wait", "--server", running.url)
    cluster[name].start("--join").await_ready()


def has_finding(node):
    return "open_to_anyone" in json.dumps(node.get("/api/doctor"))


def check_formation():
    """The nodes are closed before they form a cluster, and share one admin, which commands find."""
    cluster = new_cluster()
    expect(verdict(cluster.first.start()), REFUSED)
    assert "n2" in eventually(lambda: HTTPClient(cluster.first.http).ok("GET /healthz", status=503).json["error"])
    cluster.kill()
    password = expect_closed(*cluster.start().nodes)
    cluster.run("pub", "news", "hello")
    cluster.run("user", "add", "shop", "--preset", "publisher:news")
    assert password in wiber("admin", "show", "cluster")
    assert "wiber admin reset" in cluster.run("user", "rm", "wiber-admin", "--yes", status=1)
    assert "The generated admin has the name" in cluster.run("user", "add", "wiber-admin", "--unrestricted", status=1)
    assert "news" in wiber("topic", "ls", "--context", str(file_of(cluster.first)))
    cluster.reload("max_payload: 2MiB")
    replace(cluster, "n1")
    file_of(cluster["n2"]).unlink()
    until(file_of(cluster["n2"]).exists, "the restored file")
    expect(expect_closed(*cluster.nodes), password)

    # The admin needs no quorum, and a recovery keeps it.
    cluster.kill()
    expect(verdict(cluster["n3"].start(), password), "PONG")
    cluster.kill()
    wiber("data", "recover", "cluster/n3", "--yes", "--keep-users")
    cluster.nodes, cluster.names = [cluster["n3"]], ["n3"]
    cluster.configure("")
    expect(expect_closed(*cluster.start().nodes), password)


def check_other_server():
    """Commands send the password to no server outside the cluster."""
    password = password_of(new_cluster(nodes=1).start().first)
    users = f"authorization: {{users: [{{user: wiber-admin, password: '{password}', role: admin}}]}}"
    with Cluster(users, name="other") as other:
        refusal = other.run("topic", "ls", status=1)
        assert "requires authentication" in refusal and "wiber admin show" in refusal


def check_reset():
    """A reset reaches all nodes, also a stopped one, and does not claim that without a quorum."""
    cluster = new_cluster().start()
    first = password_of(cluster.first)
    client = Connection(cluster["n2"].port, user="wiber-admin", **{"pass": first}).ready()
    cluster.stop("n3")
    wiber("admin", "reset", "cluster/n1")
    expect(client.next(), REFUSED)
    cluster["n3"].start().await_ready()
    until(lambda: verdict(cluster["n3"], first) == REFUSED, "the end of the old password")
    second = expect_closed(*cluster.nodes)

    cluster.stop()
    assert "not running" in wiber("admin", "reset", "cluster/n2")
    cluster["n2"].start().await_log("(?s)stopped.*Server is ready")
    assert "Only this node" in wiber("admin", "reset", "cluster/n2", status=1)
    third = password_of(cluster["n2"])
    expect(verdict(cluster["n2"], third), "PONG")
    cluster["n1"].start(), cluster["n3"].start()
    until(lambda: not Path("cluster/n2/admin.pending").exists(), "the end of the reset")
    expect(expect_closed(*cluster.nodes), third)
    expect(len({first, second, third}), 3)


def check_overlapping_resets():
    """Resets on all nodes, running or stopped, end with one new password."""
    cluster = new_cluster().start()
    first = password_of(cluster.first)
    folders = [f"cluster/{node.name}" for node in cluster.nodes]
    with ThreadPoolExecutor(len(folders)) as pool:
        list(pool.map(lambda folder: wiber("admin", "reset", folder), folders))
    until(lambda: len(set(map(password_of, cluster.nodes))) == 1, "one password")
    second = password_of(cluster.first)

    cluster.stop()
    for folder in folders:
        wiber("admin", "reset", folder)
    cluster.start()
    until(lambda: not any(Path(folder, "admin.pending").exists() for folder in folders), "the end of the resets")
    expect(len({first, second, expect_closed(*cluster.nodes)}), 3)


def check_failed_write():
    """A node that cannot create files follows the cluster, shows no dead password, and keeps no failed reset."""
    cluster = new_cluster().start()
    node, draft = cluster["n3"], Path("cluster/n3/admin.json.new")
    draft.mkdir()
    wiber("admin", "reset", "cluster/n1")
    until(lambda: password_of(cluster.first) in file_of(node).read_text(), "the overwritten file")

    # The node does not overwrite a file of another size.
    with file_of(node).open("a") as file:
        file.write("\n")
    assert "Nothing was changed" in wiber("admin", "reset", "cluster/n3", status=1)
    request = Path("cluster/n3/admin.reset")
    assert not request.exists()
    request.touch()
    wiber("admin", "reset", "cluster/n1")
    password = password_of(cluster.first)
    until(lambda: verdict(node, password) == "PONG", "the new password")
    assert "cannot write the new one" in wiber("admin", "show", "cluster/n3", status=1)
    request.unlink()
    draft.rmdir()
    until(file_of(node).exists, "the restored file")
    expect(expect_closed(*cluster.nodes), password)


def check_deferred_reset():
    """A password does not return from before a reset that the configuration has held back."""
    cluster = new_cluster(nodes=1).start()
    old = password_of(cluster.first)
    cluster.stop()
    cluster.configure("allow_anonymous: true")
    assert "without `authorization`" in wiber("admin", "reset", "cluster/n1")
    expect_open(cluster.start().first)
    assert "admin reset" not in wiber("admin", "show", "cluster/n1", status=1)
    cluster.stop()
    cluster.configure("")
    assert expect_closed(cluster.start().first) != old


def check_access_keys():
    """Neither a reload nor a restart that only adds root keys locks the admin out."""
    cluster = new_cluster(nodes=1).start()
    advice = cluster.run("user", "add", "shop", "--unrestricted", "--access-key", status=1)
    assert "replaces the generated admin" in advice
    Path("access.keys").touch(0o600)
    Path("access.keys").write_bytes(base64.b64encode(os.urandom(32)))
    cluster.configure("authorization: {access_key_file: access.keys}")
    assert "replaces the generated admin" in cluster.run("config", "reload", status=1)
    node = cluster.first
    password = expect_closed(node)
    Path("password").write_text("secret-of-bob")
    cluster.run("user", "add", "bob", "--unrestricted", "--password-file", "password")

    cluster.stop()
    expect(node.start().process.wait(PATIENCE), 1)
    assert "replaces the generated admin" in node.output().splitlines()[-1], node.output()
    expect(password_of(node), password)
    file_of(node).unlink()
    node.start().await_ready()
    expect((verdict(node), verdict(node, password)), (REFUSED, REFUSED))
    HTTPClient(node.http).ok("GET /api/topics", status=401)
    until(lambda: verdict(node, "secret-of-bob", "bob") == "PONG", "the stored user's login")


def check_tenants():
    """The metrics name the topics of all accounts, so they need a login once there is a tenant."""
    node = new_cluster("accounts: [{name: shop}]", nodes=1).start().first
    HTTPClient(node.http).ok("GET /metrics", status=401)
    HTTPClient(node.http, ("wiber-admin", password_of(node))).ok("GET /metrics")


def check_settings():
    """Loopback is open, a later address beyond it is not, and the configuration has the last word."""
    cluster = new_cluster(nodes=1, is_exposed=False).start()
    expect_open(cluster.first)
    assert not has_finding(cluster.first)
    cluster.stop()
    expose(cluster)
    password = expect_closed(cluster.start().first)

    cluster.reload("authorization: {users: [{user: alice, password: secret, role: admin}]}")
    until(lambda: not file_of(cluster.first).exists(), "the removal of the file")
    expect((verdict(cluster.first, password), verdict(cluster.first, "secret", "alice")), (REFUSED, "PONG"))
    HTTPClient(cluster.first.http).ok("GET /metrics", status=401)
    assert "Nothing was changed" in wiber("admin", "reset", "cluster", status=1)

    cluster.stop()
    cluster.configure("allow_anonymous: true")
    expect_open(cluster.start().first)
    assert not has_finding(cluster.first)
    cluster.stop()
    cluster.configure("")
    expect_closed(cluster.start().first)
    cluster.stop()
    cluster.first.start(env=os.environ | {"WIBER_ALLOW_ANONYMOUS": "1"}).await_ready()
    expect_open(cluster.first)


def check_open_node():
    """The doctor reports a node that its environment opens in a closed cluster."""
    cluster = new_cluster().start()
    cluster.first.admin = ("wiber-admin", password_of(cluster.first))
    cluster.stop("n3")
    cluster["n3"].start(env=os.environ | {"WIBER_ALLOW_ANONYMOUS": "true"}).await_ready()
    expect_open(cluster["n3"])
    until(lambda: "differ in: allow_anonymous." in json.dumps(cluster.first.get("/api/doctor")), "the finding")


def check_held_level():
    """Nodes that cannot share an admin are closed too, and share one once the level rises."""
    cluster = new_cluster("feature_level_max: 1").start()
    for node in cluster.nodes:
        expect_closed(node)
    cluster.stop()
    cluster.configure("")
    cluster.start()
    until(lambda: len(set(map(password_of, cluster.nodes))) == 1, "one password")


def check_upgrade():
    """A cluster of an earlier release stays open, also on a new node, until one command closes it."""
    previous = os.environ.get("WIBER_PREVIOUS_BINARY")
    cluster = new_cluster(binary=previous or BINARY)
    for node in cluster.nodes:
        node.start(env=os.environ | {"WIBER_ALLOW_ANONYMOUS": "1"})
    for node in cluster.nodes:
        node.await_ready()
    for node in cluster.nodes:
        node.stop()
        # An earlier release leaves no mark.
        Path("cluster", node.name, "access.closed").unlink(missing_ok=bool(previous))
        node.binary = BINARY
        expect_open(node.start().await_ready())
    until(lambda: has_finding(cluster.first), "the finding")
    assert "admin reset" in wiber("admin", "show", "cluster/n1", status=1)
    replace(cluster, "n1")
    cluster.stop()
    expect_open(*cluster.start().nodes)

    client = Connection(cluster["n3"].port).ready()
    wiber("admin", "reset", "cluster/n2")
    expect(client.next(), REFUSED)
    cluster.first.admin = ("wiber-admin", expect_closed(*cluster.nodes))
    until(lambda: not has_finding(cluster.first), "the end of the finding")
    cluster.stop()
    expect_closed(*cluster.start().nodes)


def check_launcher():
    """`wiber cluster up` does not serve its console, which has no login, beyond loopback."""
    assert "has no login" in wiber("cluster", "up", "--console-host", "0.0.0.0", status=1)
    cluster = new_cluster(nodes=1, is_exposed=False)
    cluster.file.write_text(cluster.file.read_text().replace('"host"', '"listen": "0.0.0.0", "host"'))
    command = [BINARY, "cluster", "up", "--config", cluster.file.name, "--console-port", free_port()]
    launcher = Node("launcher", command).start()
    STACK.callback(launcher.stop)
    launcher.await_log(f"(?s)Console: http://127.0.0.1:{cluster.first.http}.*admin show.*n1 is up")
    expect(verdict(cluster.first), REFUSED)
    cluster.run("pub", "news", "hello")


def check_launcher_after_reset():
    """`wiber cluster up` knows that a reset has closed a cluster on loopback."""
    cluster = new_cluster(nodes=1, is_exposed=False, keys=["app_port"]).start()
    wiber("admin", "reset", "cluster")
    cluster.stop()
    command = [BINARY, "cluster", "up", "--config", cluster.file.name, "--console-port", free_port()]
    launcher = Node("launcher", command).start()
    STACK.callback(launcher.stop)
    launcher.await_log("Press Ctrl-C")
    assert "admin show" in launcher.output() and "curl" not in launcher.output(), launcher.output()
    launcher.await_log("n1 is up")


if __name__ == "__main__":
    run_check(globals())
