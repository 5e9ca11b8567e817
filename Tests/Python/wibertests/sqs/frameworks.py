"""Kills the leader of a queue while Celery or Dramatiq uses another node.

Usage: python -m wibertests.sqs.frameworks celery|celery_fifo|dramatiq

Each task must run once, and neither the sender nor the worker may see an error. Their SDK makes only one attempt, and
a lease outlasts the test, so only the node can hide the election.
"""

import importlib
import itertools
import os
import re
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from wibertests.rig.checks import PATIENCE, expect, run_check, until
from wibertests.rig.nodes import Node
from wibertests.sqs.support import Queue, Site

# The sender is at most this many tasks ahead of the worker.
BACKLOG = 20
TASKS_PER_PHASE = 60


def done():
    return [int(line) for line in Path("done.txt").read_text().split()]


def send_until(stop, app):
    """Sends the tasks from number 1 on, and returns the number of all tasks."""
    for number in itertools.count(1):
        if stop.is_set():
            return number
        until(lambda: number - len(done()) < BACKLOG, "the worker to catch up")
        app.send(number)


def survive_a_failover(module, queue_name, worker_count=1):
    topic = queue_name.replace(".", "~")
    # The workers would inherit a signal that the test runner has blocked.
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signal.valid_signals())
    site = Site()
    key = site.add_user("shop")
    os.environ.update(AWS_ACCESS_KEY_ID=key.id, AWS_SECRET_ACCESS_KEY=key.secret, AWS_MAX_ATTEMPTS="1")
    os.environ.update(SQS_ADDRESS=f"127.0.0.1:{site.cluster.first.app}", C_FORCE_ROOT="1")
    os.environ["PYTHONPATH"] = str(Path(__file__).parents[2])
    Path("done.txt").touch()
    # The first task creates the queue, whose leader is unknown until then.
    subprocess.run([sys.executable, "-B", "-c", f"import {module}; {module}.send(0)"], check=True, timeout=PATIENCE)
    leader = site.cluster.leader(topic)
    position, node = next(pair for pair in enumerate(site.cluster.nodes) if pair[1] is not leader)
    os.environ["SQS_ADDRESS"] = f"127.0.0.1:{node.app}"
    app, stop = importlib.import_module(module), threading.Event()

    with ExitStack() as stack:
        command = [sys.executable, "-B", "-m", *app.WORKER]
        workers = [stack.enter_context(Node(f"worker{number}", command)) for number in range(worker_count)]
        pool = stack.enter_context(ThreadPoolExecutor())
        sender = pool.submit(send_until, stop, app)

        def await_tasks():
            wanted = len(done()) + TASKS_PER_PHASE
            until(lambda: len(done()) >= wanted or sender.done() and sender.result(), f"{wanted} tasks")

        try:
            await_tasks()
            leader = site.cluster.leader(topic)
            assert leader is not node, "the leadership has moved to the node of the clients"
            leader.kill()
            await_tasks()
        finally:
            stop.set()
        count, queue = sender.result(), Queue(site.sqs.clients[position], queue_name)
        until(lambda: len(done()) >= count and queue.counts() == (0, 0, 0), "the remaining tasks")
        expect(sorted(done()), list(range(count)))
        for worker in workers:
            expect(re.findall(r".*(?:WARNING|ERROR|CRITICAL|Traceback).*", worker.output()), [])
            worker.stop()
            expect(worker.process.returncode, 0)
    return app


def check_celery():
    survive_a_failover("wibertests.sqs.celery_app", "celery")


def check_celery_fifo():
    app = survive_a_failover("wibertests.sqs.celery_fifo_app", "celery.fifo", worker_count=2)
    for group in range(app.GROUPS):
        numbers = [number for number in done() if number % app.GROUPS == group]
        expect(numbers, sorted(numbers))


def check_dramatiq():
    survive_a_failover("wibertests.sqs.dramatiq_app", "default")


if __name__ == "__main__":
    run_check(globals())
