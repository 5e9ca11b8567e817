"""Follows docs/how-to/connect-other-programs.md, and then kills nodes and bridges while events arrive.

Usage: python -m wibertests.apps.recipes

PostgreSQL refuses to run as root. It then runs as the user of sudo or as nobody, who must be able to read the clone.
"""

import collections
import concurrent.futures
import contextlib
import http.server
import json
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

from wibertests.apps.guides import PORTS, Guide, is_open, quick_start_cluster
from wibertests.rig.checks import PATIENCE, STACK, expect, run_check, until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT
from wibertests.rig.web import HTTPClient

PROGRAMS = ROOT / ".build/clients/recipes"
# A lost delivery is repeated after 30 seconds, and may fail again.
RECOVERY_SECONDS = 150


def run(*command, **options):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE, **options)


def start_postgres():
    os.environ.update(PGHOST="127.0.0.1", PGPORT=str(PORTS[5432]), PGUSER="shop")
    os.mkdir("postgres")
    owner = {}
    if os.getuid() == 0:
        user = int(os.environ.get("SUDO_UID", 0)) or 65_534
        owner = {"user": user, "group": 65_534, "extra_groups": []}
        os.chmod(".", 0o711)
        os.chown("postgres", user, -1)
    run(PROGRAMS / "bin/initdb", "--no-sync", "--no-locale", "-EUTF8", "-Atrust", "-Ushop", "postgres", **owner)
    with open("postgres.log", "w") as log:
        server = spawn(PROGRAMS / "bin/postgres", "-Dpostgres", "--wal_level=logical", "-k", "", stderr=log, **owner)
    # After SIGKILL, its shared memory would stay allocated.
    STACK.callback(server.wait, PATIENCE)
    STACK.callback(server.send_signal, signal.SIGQUIT)
    until(lambda: "ready to accept" in Path("postgres.log").read_text(), "PostgreSQL")
    run("createdb", "shop")


def insert(events, end="COMMIT"):
    rows = ",".join(f"('{event}')" for event in events)
    run("psql", "-c", f"BEGIN; INSERT INTO outbox (event) VALUES {rows}; DELETE FROM outbox; {end}")


class Webhook(http.server.BaseHTTPRequestHandler):
    """Always refuses the event `invalid`, and fails the first requests for `busy` and `broken`."""

    ids = collections.defaultdict(list)
    accepted = []

    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["event"]
        self.ids[event].append(self.headers["Nats-Msg-Id"])
        is_early = len(self.ids[event]) <= 2
        if event == "broken" and is_early:
            return
        status = 400 if event == "invalid" else 503 if event == "busy" and is_early else 200
        if status == 200:
            self.accepted.append(event)
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Length", "2")
            self.end_headers()
            self.wfile.write(b"{}")

    def log_message(self, *_):
        pass


class WebhookServer(http.server.ThreadingHTTPServer):
    request_queue_size = 1_024


class Load:
    """Commits rows and uploads files, and records those that PostgreSQL and MinIO have confirmed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.rows = ["paid"]
        self.files = ["photos/cat.txt"]
        run("mc", "anonymous", "set", "upload", "local/photos")

    def add(self):
        rows = [f"row {len(self.rows) + offset}" for offset in range(10)]
        insert(rows)
        self.rows += rows
        file = f"photos/{len(self.files)}.txt"
        HTTPClient(PORTS[9000]).ok(f"PUT /{file}", "meow")
        self.files.append(file)

    @contextlib.contextmanager
    def around(self, fault):
        """Adds events before, during and after a fault, and then waits until all have arrived."""
        print(fault, flush=True)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            start = len(self.files)
            work = pool.submit(lambda: [self.add() for _ in range(20)])
            until(lambda: len(self.files) >= start + 5 or work.done(), "the first events")
            yield work
            work.result()
        self.add()
        self.verify()

    def stored(self, topic, field):
        return [json.loads(line)[field] for line in self.cluster.run("history", topic, "--all", "--raw").splitlines()]

    def verify(self):
        until(lambda: set(self.rows) - {"invalid"} <= set(Webhook.accepted), "the webhook", RECOVERY_SECONDS)
        until(lambda: not any(Path("minio-events").glob("*/*")), "MinIO's queue to empty", RECOVERY_SECONDS)
        until(lambda: set(self.files) <= set(self.stored("uploads", "Key")), "the events of all files")
        expect(sorted(self.stored("orders", "event")), sorted(self.rows))
        expect(sorted(self.stored("uploads", "Key")), sorted(self.files))


def follow_page():
    """Returns the two bridges."""
    guide = Guide("connect-other-programs.md")
    guide.run_next()
    outbox = guide.start_next("outbox")
    guide.run_next()
    guide.run_next()
    webhook = guide.start_next("webhook")
    guide.run_next()
    guide.start_next("minio")
    until(lambda: is_open(9000) and HTTPClient(PORTS[9000]).send("GET /minio/health/cluster").status == 200, "MinIO")
    while guide.steps:
        guide.run_next()
    return outbox, webhook


def check_recipes():
    # A command of the page can wait forever for a message.
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("The recipes did not finish in 15 minutes."))
    signal.alarm(900)
    os.environ.update(PATH=f"{PROGRAMS}/bin:{os.environ['PATH']}", PYTHONPATH=f"{PROGRAMS}/python", HOME=os.getcwd())
    os.environ.update(MINIO_UPDATE="off", MINIO_BROWSER="off", MC_CONFIG_DIR=os.path.abspath("mc"))
    start_postgres()
    cluster = quick_start_cluster()
    bridges = follow_page()
    until(lambda: str(PORTS[8000]) in bridges[1].output(), "the bridge to report that the webhook is down")
    threading.Thread(target=WebhookServer(("127.0.0.1", PORTS[8000]), Webhook).serve_forever, daemon=True).start()
    load = Load(cluster)

    # A topic keeps its leader until that node's turn, so each topic fails over.
    for node in cluster.nodes:
        with load.around(f"Killing {node.name}"):
            node.kill()
        node.start().await_ready()
    with load.around("Killing all nodes") as work:
        cluster.kill()
        work.result()
        cluster.start()
    with load.around("Killing the bridges"):
        for bridge in bridges:
            bridge.kill()
            bridge.start()
    with load.around("Failing requests to the webhook") as work:
        work.result()
        insert(["rolled back"], "ROLLBACK")
        for event in ["invalid", "busy", "broken"]:
            insert([event])
            load.rows.append(event)

    until(lambda: is_finished(cluster), "the last acknowledgement", RECOVERY_SECONDS)
    expect(set(load.stored("rejected", "event")), {"invalid"})
    assert all(len(set(ids)) == 1 for ids in Webhook.ids.values()), "A repeated request had another ID."
    expect(len({ids[0] for ids in Webhook.ids.values()}), len(load.rows))
    repeats = len(Webhook.accepted) - len(set(Webhook.accepted))
    print(f"Stored {len(load.rows)} rows and {len(load.files)} bucket events once. The webhook got {repeats} repeats.")


def is_finished(cluster):
    with Connection(cluster.first.port).ready() as client:
        [consumer] = json.loads(client.request("$JS.API.CONSUMER.LIST.orders"))["consumers"]
    return consumer["num_pending"] == consumer["num_ack_pending"] == 0


if __name__ == "__main__":
    sys.argv.insert(1, "recipes")
    run_check(globals())
