"""Follows the guide to Celery as it is printed, on free ports.

Usage: python -m wibertests.sqs.guide celery

The binary under test stands in for the build of `./dev up`, and the packages of the tests for those of `pip install`.
"""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from wibertests.apps.guides import Guide, on_free_ports
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.paths import BINARY, ROOT
from wibertests.sqs.support import forget_aws_settings

PAGE = "run-celery.md"


def skip_installation(guide):
    script, _ = guide.steps.pop(0)
    package = re.search(r"pip install '?([^'\n]+)", script)[1]
    assert f"\n{package}==" in (ROOT / "Tests/Python/requirements.txt").read_text(), script


def run_worker(guide, name, queue, *login):
    """Runs the next block until it has printed its output, and its worker has deleted the job."""

    def counts():
        return json.loads(subprocess.check_output(["wiber", "queue", "info", queue, "--json", *login]))["jobs"]

    worker = guide.start_next(name)
    until(lambda: not any(counts().values()), "the job's end")
    output = worker.output()
    worker.kill()
    return output


def check_celery():
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signal.valid_signals())
    forget_aws_settings()
    guide = Guide(PAGE, "sqs")
    expect(sum(script.count("\n") for script, _ in guide.steps[:4]), 5)
    shown = re.search(r"```python\n(.*)\n```", (ROOT / "docs/how-to" / PAGE).read_text())[1]
    assert shown in (ROOT / "examples/sqs/tasks.py").read_text(), shown
    os.makedirs(".build/release")
    os.symlink(BINARY, ".build/release/wiber")
    os.symlink(sys.prefix, ".build/python")
    Path("examples/cluster.yaml").write_text(on_free_ports((ROOT / "examples/cluster.yaml").read_text()))

    expect(guide.steps[0][0], "./dev up\n")
    guide.steps[0] = ("wiber cluster up --config examples/cluster.yaml --data wiber-data", None)
    guide.start_servers()
    skip_installation(guide)
    guide.run_next()
    run_worker(guide, "celery", "celery")
    guide.run_next()
    reports = re.findall(r"Report \d+ for (\w+)", run_worker(guide, "tenants", "celery"))
    assert len(reports) == 101 and reports.index("globex") < 2, reports
    skip_installation(guide)
    run_worker(guide, "dramatiq", "default")
    guide.run_next()

    guide.stop_servers()
    guide.run_next()
    guide.start_servers()
    guide.run_next()
    run_worker(guide, "celery-with-keys", "celery", "--nkey", ".build/secure/ops.nk")
    assert not guide.steps


if __name__ == "__main__":
    run_check(globals())
