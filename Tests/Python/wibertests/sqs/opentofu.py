"""Runs OpenTofu with examples/sqs/terraform against three nodes with access keys. `./dev soak opentofu` installs it.

Usage: python -m wibertests.sqs.opentofu queues [mail|orders...]

`mail` is the standard queue, and `orders` the FIFO queue. The provider's own waits make a run take eight minutes.
"""

import json
import os
import shutil
import subprocess

from wibertests.rig.checks import expect, run_check
from wibertests.rig.paths import ROOT
from wibertests.sqs.support import Queue, Site, endpoint

PROGRAMS = ROOT / ".build/clients/opentofu"
IS_FIFO = {"mail": False, "orders": True}


def check_queue(site, name, receives, timeout):
    """Compares the attributes, and lets a message die."""
    end, group = (".fifo", {"MessageGroupId": "acme"}) if IS_FIFO[name] else ("", {})
    queue, dead = Queue(site.sqs, name + end), Queue(site.sqs, f"{name}-dead{end}")
    own, other = queue.attributes(), dead.attributes()
    expect((own["VisibilityTimeout"], own.get("FifoQueue") == "true"), (str(timeout), IS_FIFO[name]))
    expect(json.loads(own["RedrivePolicy"]), {"deadLetterTargetArn": other["QueueArn"], "maxReceiveCount": receives})
    expect(json.loads(other["RedriveAllowPolicy"])["sourceQueueArns"], [own["QueueArn"]])
    sent = queue.send(f"dies after {receives} receives", **group)
    for _ in range(receives):
        queue.hide(queue.take(), 0)
    expect(queue.receive(), [])
    moved = dead.take()
    expect(moved["MessageId"], sent["MessageId"])
    dead.finish(moved)


def check_queues(*names):
    site = Site()
    key = site.add_user("tofu")
    shutil.copy(ROOT / "examples/sqs/terraform/main.tf", ".")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("TF_")}
    environment |= {"AWS_ACCESS_KEY_ID": key.id, "AWS_SECRET_ACCESS_KEY": key.secret, "TF_CLI_CONFIG_FILE": os.devnull}
    environment["TF_VAR_endpoint"] = endpoint(site.cluster.first)
    if names:
        environment["TF_VAR_queues"] = json.dumps({name: IS_FIFO[name] for name in names})

    def tofu(*words):
        command = [PROGRAMS / "bin/tofu", *words, "-input=false", "-no-color"]
        subprocess.run(command, env=environment, check=True, timeout=900)

    tofu("init", f"-plugin-dir={PROGRAMS / 'plugins'}")
    for receives, timeout in (5, 60), (2, 90):
        environment |= {"TF_VAR_max_receive_count": str(receives), "TF_VAR_visibility_timeout": str(timeout)}
        tofu("apply", "-auto-approve")
        # With this option, a plan that is not empty exits with status 2.
        tofu("plan", "-detailed-exitcode")
        for name in names or IS_FIFO:
            check_queue(site, name, receives, timeout)
    tofu("destroy", "-auto-approve")
    assert "QueueUrls" not in site.sqs.list_queues()


if __name__ == "__main__":
    run_check(globals())
