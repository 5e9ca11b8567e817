"""Checks `wiber work` with real programs and web applications.

Usage: python -m wibertests.apps.work CHECK
The check `failover` also takes the path of the Swift example `mailer`.
"""

import base64
import contextlib
import itertools
import json
import os
import signal
import ssl
import subprocess
import sys
import threading
import time
from collections import Counter
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

from standardwebhooks import Webhook

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import PATIENCE, expect, run_check, until
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import BINARY, ROOT
from wibertests.rig.ports import free_port
from wibertests.rig.web import HTTPClient

EXAMPLES = ROOT / "examples/jobs"
SECRET, OLD_SECRET = ("whsec_" + base64.b64encode(os.urandom(32)).decode() for _ in range(2))
# Makes each payload a script.
SHELL = ["--", "sh", "-c", 'eval "$(head -n 1)"']


class Queue:
    """The queue `mail`. All its jobs have the key `acme`."""

    def __init__(self, cluster, **settings):
        self.cluster = cluster
        os.environ["WIBER_SERVER"] = ",".join(cluster.urls)
        cluster.api("POST", "/api/queues", {"name": "mail", "key": "subject:2", "retry": "1h"} | settings)

    def add(self, job, payload, **fields):
        def is_stored():
            node = next(node for node in self.cluster.nodes if node.is_running())
            client = HTTPClient(node.app, node.admin)
            return client.send("POST /v1/publish/mail.acme.send", payload, Idempotency_Key=job, **fields).status == 200

        until(is_stored, f"the job {job} to be stored")
        return job

    def status(self, job):
        node = next(node for node in self.cluster.nodes if node.is_running())
        return HTTPClient(node.http, node.admin).send(f"GET /api/queues/mail/jobs/{quote(job, '')}?key=acme").json

    def reach(self, job, state):
        until(lambda: self.status(job).get("state") == state, f"{job} to be {state}")

    def outcome(self, job):
        """Returns the status if an attempt has ended, which a release does not show."""
        status = self.status(job)
        has_failed = status.get("state") in ("retrying", "dead") and status.get("attempts")
        return status if "finished" in status or has_failed else None

    def result(self, job):
        """Waits for the end of a job, which must be done at its first attempt."""
        status = until(lambda: self.outcome(job), f"the end of {job}")
        assert (status["state"], status["attempts"]) == ("done", 1), status
        return status.get("result")

    def error(self, job, state="retrying"):
        error = until(lambda: self.outcome(job), f"the error of {job}")["last_error"]
        self.reach(job, state)
        return error

    def await_releases(self, job, count):
        until(lambda: self.status(job).get("releases", 0) >= count, f"{job} to be handed back")


class Worker:
    """`wiber work`, in a process group of its own, as a shell would start it."""

    numbers = itertools.count()

    def __init__(self, *words):
        name = f"worker-{next(self.numbers)}"
        self.output, self.errors = Path(f"{name}.log"), Path(f"{name}-errors.log")
        with self.output.open("w") as output, self.errors.open("w") as errors:
            self.process = spawn(BINARY, "work", "mail", *words, stdout=output, stderr=errors, process_group=0)
        self.await_note("Starting worker")

    def await_note(self, text):
        until(lambda: text in self.errors.read_text(), text)

    def await_line(self, text):
        until(lambda: text in self.output.read_text(), text)

    def stop(self):
        self.process.terminate()
        self.await_exit()

    def await_exit(self):
        expect(self.process.wait(PATIENCE), 0)


def refusal(*words, status=1):
    done = subprocess.run([BINARY, "work", *words], capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == status, done
    return done.stderr


def check_programs():
    queue = Queue(start_cluster())
    assert "Cannot find the program 'nothing'" in refusal("mail", "--", "nothing")
    assert "absent" in refusal("absent", "--", "true")
    assert "because absent cannot be served" in refusal("mail", "absent", "--", "true")
    assert "either a command" in refusal("mail", status=64)

    worker = Worker("--concurrency", 4, *SHELL)
    hostile = "$(touch${IFS}hacked);'"
    fields = 'printf "%s\\n" "$WIBER_JOB_QUEUE $WIBER_JOB_KEY $WIBER_JOB_ID $WIBER_JOB_SUBJECT $WIBER_JOB_ATTEMPT"'
    expect(queue.result(queue.add(hostile, fields)), f"mail acme {hostile} mail.acme.send 1")
    assert not Path("hacked").exists()
    expect(queue.result(queue.add("header", "echo $WIBER_JOB_HEADER_REPLY_TO", Wiber_Header_Reply_To="ada")), "ada")
    script = "echo $WIBER_JOB_WORKFLOW/$WIBER_JOB_STEP/$WIBER_JOB_LOWER_STEPS"
    place = queue.add("flow", script, Wiber_Workflow="w", Wiber_Step="1", Wiber_Always="true")
    expect(queue.result(place), "w/1/done")
    expect(queue.result(queue.add("json", """echo '{"pages": 3}'""")), {"pages": 3})
    expect(queue.result(queue.add("silent", "true\n" + "x" * 900_000)), None)
    assert queue.result(queue.add("long", "yes | head -c 9999999")) is None and queue.status("long")["result_dropped"]
    queue.result(queue.add("surrogate", r"""printf %s '"\ud800"'"""))
    wait = [BINARY, "job", "wait", "mail", "surrogate", "--key", "acme", "--raw"]
    expect(subprocess.run(wait, capture_output=True, timeout=PATIENCE).stdout, rb'"\ud800"')
    expect(queue.result(queue.add("lines", "seq 2")), "1\n2\n")
    assert queue.result(queue.add("image", r"printf '\377\n'")) is None
    expect(queue.status("image")["result_base64"], "/wo=")
    expect(queue.result(queue.add("descriptors", "ls /proc/self/fd | xargs")), "0 1 2 3")
    masks = queue.result(queue.add("signals", "exec grep -E 'Sig(Blk|Ign)' /proc/self/status")).split()[1::2]
    expect([int(mask, 16) & 0x7FFF_FFFF for mask in masks], [0, 0])

    error = queue.error(queue.add("failing", "seq 9999 >&2; printf 'Boom\\033\\n  at main\\n' >&2; exit 3"))
    assert error.startswith("Exit status 3\n") and "9999\nBoom" in error and error.endswith("at main"), error
    worker.await_line("attempt 1 of 20. Exit status 3: Boom\\x1b\n")
    expect(queue.error(queue.add("hopeless", "echo Invalid >&2; exit 65"), "dead"), "Exit status 65\nInvalid")
    worker.await_note("[mail acme hopeless] Invalid\n")
    daemon = queue.result(queue.add("daemon", "setsid sh -c 'sleep 600 >&- 2>&- & echo $!'"))
    orphan = queue.result(queue.add("orphan", "timeout 600 sleep 600 > /dev/null 2>&1 & echo $!"))
    until(lambda: not Path(f"/proc/{orphan}").exists(), "the orphan to be reaped")
    assert Path(f"/proc/{daemon}").exists()
    worker.stop()
    assert not Path(f"/proc/{daemon}").exists()

    queue.cluster.run("topic", "add", "orders", "--subjects", "orders.>")
    queue.cluster.run("consumer", "add", "orders", "billing")
    worker = Worker("orders/billing", *SHELL)
    queue.cluster.run("pub", "orders.new", "echo $WIBER_JOB_CONSUMER; test $WIBER_JOB_ATTEMPT = 2")
    worker.await_note("[orders/billing @1] billing\n")
    worker.await_line("orders/billing @1: done")
    queue.result(queue.add("beside", "true"))
    worker.stop()

    program = Path("program")
    program.write_text("")
    program.chmod(0o755)
    worker = Worker("--", "./program")
    for text, note in [("", "Exec format error"), ("#!/usr/bin/env nothing\n", "Exit status 127")]:
        program.write_text(text)
        queue.add("patient", "x")
        worker.await_note(note)
    program.write_text("#!/bin/sh\ncat\n")
    expect(queue.result("patient"), "x")
    worker.await_note("Jobs of mail are running again.")


def start_family(queue, job):
    """Adds a job whose program has children, and returns a function that waits for the end of all."""
    # `timeout` starts a process group of its own.
    children = "sleep 600 & echo $$ $! > new; timeout 600 sleep 600 & echo $! >> new"
    queue.add(job, f"test -e {job} && exit; trap 'exit 0' TERM; {children}; mv new {job}; wait")
    until(Path(job).exists, f"the start of {job}")

    def is_gone(process):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return Path(f"/proc/{process}/stat").read_text().split()[2] == "Z"
        return True

    return lambda: until(lambda: all(map(is_gone, Path(job).read_text().split())), f"the end of {job}")


def check_stops():
    queue = Queue(start_cluster())
    worker = Worker("--time-limit", "200ms", *SHELL)
    assert "time limit" in queue.error(queue.add("slow", "trap 'exit 0' TERM; sleep 600 & wait"))
    worker.stop()

    worker = Worker("--grace", "1h", "--concurrency", 2, *SHELL)
    for verb, ending in [("cancel", "canceled"), ("erase", "")]:
        await_end = start_family(queue, verb)
        queue.cluster.api("POST", f"/api/queues/mail/jobs/{verb}/{verb}?key=acme", {})
        await_end()
        queue.reach(verb, "canceled")
        worker.await_line(f"acme {verb}: {ending}")

    os.killpg(worker.process.pid, signal.SIGTSTP)
    expect(queue.result(queue.add("awake", "echo yes")), "yes")

    # Ctrl-C signals the whole group of the terminal. One job finishes, and the second signal hands the other back.
    queue.add("short", "touch short; until test -e gate; do sleep 0.05; done; echo finished")
    until(Path("short").exists, "the start of the short job")
    await_end = start_family(queue, "long")
    os.killpg(worker.process.pid, signal.SIGINT)
    worker.await_note("Stopping")
    Path("gate").touch()
    expect(queue.result("short"), "finished")
    os.killpg(worker.process.pid, signal.SIGINT)
    worker.await_exit()
    await_end()

    worker = Worker("--grace", "1ms", *SHELL)
    queue.result("long")
    await_end = start_family(queue, "late")
    worker.stop()
    await_end()

    # systemd signals the worker and its programs together.
    worker = Worker(*SHELL)
    queue.result("late")
    queue.add("unit", "test -e unit && exit; touch unit; kill $PPID $$")
    worker.await_exit()
    worker = Worker(*SHELL)
    queue.result("unit")

    await_end = start_family(queue, "killed")
    worker.process.kill()
    await_end()


class Application(BaseHTTPRequestHandler):
    """Answers as the payload says, unless the server has an `outage` status."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        for secret in self.server.secrets:
            Webhook(secret).verify(body, dict(self.headers), json_parse=False)
        self.server.requests.append(self.headers)
        wish = json.loads(body) if self.headers["Content-Type"] == "application/json" else {}
        if wish.get("hang"):
            self.rfile.read(1)
            self.server.hangups.append(self.headers["Wiber-Job-Id"])
        if wish.get("hang") or wish.get("crash"):
            return
        self.send_response(self.server.outage or wish.get("status", 200))
        if "after" in wish:
            self.send_header("Retry-After", wish["after"])
        self.end_headers()
        self.wfile.write(wish.get("body", "").encode() * wish.get("times", 1))

    def log_message(self, *_):
        pass


def start_application(port, secrets=(), tls=None):
    server = ThreadingHTTPServer(("127.0.0.1", port), Application)
    server.secrets, server.requests, server.hangups, server.outage = secrets, [], [], None
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def check_web():
    queue, port = Queue(start_cluster()), free_port()
    url = f"http://127.0.0.1:{port}/jobs"
    Path("secret").write_text("whsec_c2hvcnQ=")
    assert "Invalid secret in secret" in refusal("mail", "--url", url, "--secret-file", "secret")
    assert "Invalid --url" in refusal("mail", "--url", "localhost:8000")
    Path("secret").write_text(f"{SECRET}\n{OLD_SECRET}\n")
    worker = Worker("--url", url, "--secret-file", "secret", "-H", "Authorization:Bearer token", "--json")

    fields = {"Wiber_Header_Host": "evil", "traceparent": "00-1", "Wiber_Header_baggage": "a=1"}
    queue.await_releases(queue.add("a.b/1", b"\xff\0", **fields), 2)
    worker.await_note("Connection refused")
    assert "Connection refused" in queue.status("a.b/1")["last_error"]
    application = start_application(port, [SECRET, OLD_SECRET])
    queue.result("a.b/1")
    wanted = {
        "Wiber-Queue": "mail", "Wiber-Job-Key": "acme", "Wiber-Job-Id": "a.b/1",
        "Wiber-Subject": "mail.acme.send", "Wiber-Attempt": "1", "Content-Type": "application/octet-stream",
        "Host": f"127.0.0.1:{port}", "Wiber-Header-Host": "evil", "traceparent": "00-1",
        "Authorization": "Bearer token", "baggage": "a=1",
    }  # fmt: skip
    expect({name: application.requests[0][name] for name in wanted}, wanted)
    # A sequence would name another job after a restore, or in a new queue.
    name, stored = application.requests[0]["webhook-id"].rsplit("/", 1)
    expect(name, "mail/acme/a%2Eb%2F1")
    assert abs(int(stored) / 10**9 - time.time()) < 3600, stored

    def add(job, **wish):
        return queue.add(job, json.dumps(wish))

    expect(queue.result(add("json", status=201, body='{"a":1}')), {"a": 1})
    assert queue.result(add("long", body="x", times=9_999_999)) is None and queue.status("long")["result_dropped"]
    expect(queue.error(add("failing", status=500, body="Boom\n")), "HTTP 500 Internal Server Error\nBoom")
    expect(queue.error(add("page", status=500, body="<h1>\n<p>\n")), "HTTP 500 Internal Server Error\n <h1>\n <p>")
    assert queue.error(add("hopeless", status=422), "dead").startswith("HTTP 422")
    for job, after in [("seconds", "7200"), ("date", formatdate(time.time() + 7_200, usegmt=True))]:
        queue.await_releases(add(job, status=429, after=after), 1)
        status = queue.status(job)
        assert status.get("attempts", 0) == 0 and "HTTP 429" in status["last_error"], status
        early, late = (time.strftime("%Y-%m-%dT%H:%M", time.gmtime(time.time() + wait)) for wait in (6_600, 7_800))
        assert early < status["next"] < late, status

    application.outage = 502
    jobs = [add(f"proxied-{number}") for number in range(2)]
    for job in jobs:
        queue.await_releases(job, 1)
    application.outage = None
    for job in jobs:
        queue.result(job)
    expect(len({seen["webhook-id"] for seen in application.requests if seen["Wiber-Job-Id"] == jobs[0]}), 1)

    # A job that makes the application crash uses its attempts, once another job has shown that it is the cause.
    queue.await_releases(add("harmful", crash=True), 1)
    queue.result(add("harmless"))
    assert queue.error("harmful").startswith("No complete response"), queue.status("harmful")

    add("hanging", hang=True)
    until(lambda: application.requests[-1]["Wiber-Job-Id"] == "hanging", "the request")
    queue.cluster.api("POST", "/api/queues/mail/jobs/hanging/cancel?key=acme", {})
    until(lambda: application.hangups == ["hanging"], "the end of the connection")
    worker.stop()
    [line] = [line for line in map(json.loads, worker.output.read_text().splitlines()) if line["id"] == "failing"]
    expect([line[name] for name in ("key", "attempt", "ending", "confirmed")], ["acme", 1, "failed", True])


def check_access():
    """The worker logs in over TLS with the least permissions, and checks the application's certificate."""
    files = "ca_file: certs/ca.pem, cert_file: certs/n1.pem, key_file: certs/n1.key"
    users = "authorization: { users: [{ user: ops, token: ops, role: admin }] }"
    queue, port = (
        Queue(start_cluster(f"tls: {{ {files}, timeout: 1m, http: false, app: false }}\n{users}", admin="ops")),
        free_port(),
    )
    os.environ["WIBER_CA"] = "certs/ca.pem"
    for user, preset in [("mailer", "worker:mail"), ("shop", "publisher:mail")]:
        added = queue.cluster.run("user", "add", user, "--preset", preset, "--token", "ops", "--json")
        Path(user).write_text(json.loads(added)["users"][0]["password"])
    assert "ermission" in refusal("mail", "--user", "shop", "--password", Path("shop").read_text(), "--", "true")

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("certs/n1.pem", "certs/n1.key")
    start_application(port, tls=tls)
    words = ["--user", "mailer", "--password", Path("mailer").read_text(), "--url", f"https://127.0.0.1:{port}"]
    worker = Worker(*words)
    queue.add("secure", '{"body":"sent"}')
    worker.await_note("--httpca")
    worker.stop()
    worker = Worker(*words, "--httpca", "certs/ca.pem")
    expect(queue.result("secure"), "sent")
    assert "Violation" not in worker.errors.read_text()


def start_handler(port):
    # The test runner's thread blocks SIGTERM, and Flask would inherit that.
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
    with open("handler.log", "a") as log:
        words = ["-B", "-m", "flask", "--app", EXAMPLES / "mail_handler.py", "run", "--port", port]
        return spawn(sys.executable, *words, stdout=log, stderr=log)


def check_handler():
    queue, port = Queue(start_cluster()), free_port()
    os.environ["WIBER_WEBHOOK_SECRET"] = SECRET
    start_handler(port)
    Path("secret").write_text(OLD_SECRET)
    worker = Worker("--url", f"http://127.0.0.1:{port}/mail", "--secret-file", "secret")
    queue.add("welcome", '{"to":"ada@example.com"}')
    worker.await_note("HTTP 401")
    worker.stop()
    Worker("--url", f"http://127.0.0.1:{port}/mail")
    expect(queue.result("welcome"), {"sent": "ada@example.com"})
    assert queue.error(queue.add("typo", '{"to":"ada"}'), "dead").endswith("\nInvalid address: ada")

    guide = (ROOT / "docs/how-to/run-jobs-in-any-language.md").read_text()
    for language in ("py", "bash"):
        for line in guide.split(f"```{language}\n")[1].split("```")[0].splitlines():
            assert line in (EXAMPLES / "mail_handler.py").read_text(), f"The example lacks the guide's line: {line}"


def check_failover(mailer):
    """The three mail applications share one queue, while its leader dies and all workers restart."""
    queue, port, jobs, workers = Queue(start_cluster(nodes=3), ack_wait="10m"), free_port(), [], []
    os.environ["WIBER_WEBHOOK_SECRET"] = SECRET
    # The gate keeps the script's jobs running through both events.
    gated = 'touch "began-$WIBER_JOB_ID"; until test -e gate; do sleep 0.05; done; exec "$0"'

    def start_all():
        script = Worker(
            "--json", "--concurrency", 4, "--grace", "1ms", "--", "sh", "-c", gated, EXAMPLES / "send-mail.sh"
        )
        web = Worker("--json", "--concurrency", 4, "--url", f"http://127.0.0.1:{port}/mail")
        workers.extend([script, web])
        with open("mailer.log", "a") as log:
            return [script.process, web.process, spawn(mailer, stdout=log, stderr=log)]

    def add_jobs():
        batch = [f"job-{number}" for number in range(len(jobs), len(jobs) + 20)]
        jobs.extend(queue.add(job, json.dumps({"to": f"{job}@example.com"})) for job in batch)
        return batch

    def author(job):
        address, result = f"{job}@example.com", queue.result(job)
        return ["swift", "python", "shell"][
            [f"Sent to {address}", {"sent": address}, f"Mailed {address}"].index(result)
        ]

    def held():
        return set() if Path("gate").exists() else {path.name.removeprefix("began-") for path in Path().glob("began-*")}

    def run_jobs_on(*wanted):
        """Adds jobs until each of these applications has finished one."""
        seen = set()

        def has_all():
            for job in add_jobs():
                until(lambda: job in held() or queue.status(job).get("state") == "done", f"the end of {job}")
                seen.update([] if job in held() else [author(job)])
            return seen >= set(wanted)

        until(has_all, f"jobs of {wanted}", 2 * PATIENCE)

    handler, processes = start_handler(port), start_all()
    run_jobs_on("swift", "python")
    until(lambda: len(held()) == 4, "the script's jobs")
    interrupted = held()

    add_jobs()
    queue.cluster.leader("mail").kill()
    run_jobs_on("swift", "python")

    add_jobs()
    for process in [*processes, handler]:
        process.terminate()
    expect([process.wait(PATIENCE) for process in processes], [0, 0, 0])
    handler.wait(PATIENCE)
    Path("gate").touch()
    processes = start_all()
    start_handler(port)
    run_jobs_on("swift", "python", "shell")

    authors = {job: author(job) for job in jobs}
    for process in processes:
        process.terminate()
    expect([process.wait(PATIENCE) for process in processes], [0, 0, 0])
    lines = [json.loads(line) for worker in workers for line in worker.output.read_text().splitlines()]
    assert all(line["attempt"] == 1 and line["ending"] in ("done", "handed_back") for line in lines), lines
    finished = Counter(line["id"] for line in lines if line["ending"] == "done")
    expect(finished, Counter(job for job in jobs if authors[job] != "swift"))
    assert all(queue.status(job)["releases"] >= 1 for job in interrupted)
    print(Counter(authors.values()), Counter(line["ending"] for line in lines))


if __name__ == "__main__":
    run_check(globals())
