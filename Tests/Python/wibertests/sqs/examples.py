"""Checks the settings of the example application for Celery, and how the commands show its jobs.

Usage: python -m wibertests.sqs.examples backlog|failure|countdown|display
"""

import importlib
import json
import os
import signal
import sys
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from wibertests.rig.checks import STACK, expect, run_check, until
from wibertests.rig.nodes import Node
from wibertests.sqs.frameworks import done
from wibertests.sqs.support import KEY, Site


def start():
    """Returns a cluster, and an application that uses it."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signal.valid_signals())
    site = Site()
    os.environ.update(AWS_ACCESS_KEY_ID=KEY.id, AWS_SECRET_ACCESS_KEY=KEY.secret, C_FORCE_ROOT="1")
    os.environ.update(SQS_ADDRESS=f"127.0.0.1:{site.cluster.first.app}", PYTHONPATH=str(Path(__file__).parents[2]))
    Path("done.txt").touch()
    return site, importlib.import_module("wibertests.sqs.celery_app")


def start_worker(example):
    worker = Node("worker", [sys.executable, "-B", "-m", *example.WORKER]).start()
    STACK.callback(worker.stop)
    return worker


def check_backlog():
    """With the default `polling_interval`, a worker runs at most eight tasks between two pauses of a second."""
    _, example = start()
    for number in range(200):
        example.app.send_task("tasks.add", [number, 1])
    worker = start_worker(example)
    worker.await_log(r" \+ 1 = ")
    begin = time.monotonic()
    until(lambda: worker.output().count(" + 1 = ") == 200, "all tasks")
    assert time.monotonic() - begin < 20


def check_failure():
    site, example = start()
    site.queue("celery", VisibilityTimeout=2)
    example.fail.delay(7)
    start_worker(example)
    until(done, "the first attempt")
    [job] = until(lambda: site.json("job", "ls", "dead-celery")["jobs"], "the job's move")
    expect([job["source"], job["task"]["name"], done()], ["celery", example.fail.name, [7, 7, 7]])


def check_countdown():
    """The task is due after two leases, in each of which a worker would have taken it."""
    site, example = start()
    queue = site.queue("celery", VisibilityTimeout=3)
    with pytest.raises(ValueError):
        example.record.apply_async([2], countdown=3_600)
    with pytest.raises(ValueError):
        example.record.apply_async([2], eta=datetime.now(UTC) + timedelta(hours=1))
    example.record.apply_async([2], countdown=600)
    expect(queue.counts(), (0, 0, 1))
    example.app.send_task("tasks.add", [2, 3])
    start_worker(example).await_log(r"2 \+ 3 = 5")
    example.record.apply_async([1], countdown=7)
    until(lambda: done() and queue.counts() == (0, 0, 1), "the task")
    expect(done(), [1])


def check_display():
    site, example = start()
    example.app.send_task("tasks.add", [2, "Zoë"], {"z": {4}}, serializer="pickle")
    example.app.send_task("log\x1b[2Jin", ["secret"], argsrepr="(hidden)")
    table = site.wiber("job", "ls", "celery")
    assert "[2, 'Zoë'] {'z': {4}}" in table and r"log\x1b[2Jin" in table, table
    job = site.json("job", "ls", "celery")["jobs"][1]
    name = ("job", "info", "celery", job["id"], "--key", "~")
    details = site.wiber(*name)
    assert "Celery task" in details and "(hidden)" in details and "eyJ" not in details, details
    expect(site.json(*name)["task"], job["task"])
    assert site.wiber(*name, "--raw").startswith("eyJ")

    importlib.import_module("wibertests.sqs.dramatiq_app").record.send(number="Zoë")
    [job] = site.json("job", "ls", "default")["jobs"]
    expect([job["task"]["name"], json.loads(job["task"]["kwargs"])], ["record", {"number": "Zoë"}])


if __name__ == "__main__":
    run_check(globals())
