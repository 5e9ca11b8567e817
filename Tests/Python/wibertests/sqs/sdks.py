"""Runs Debian's clients of SQS against three nodes with access keys. `./dev soak sqs` installs them.

Usage: python -m wibertests.sqs.sdks symfony|go|ruby

Each program in Tests/Clients creates a queue, checks its own results, and deletes all its messages.
"""

import os
import re
import subprocess

from wibertests.rig.checks import PATIENCE, expect, run_check
from wibertests.rig.paths import ROOT
from wibertests.sqs.support import Queue, Site, endpoint

SOURCES = ROOT / "Tests/Clients"


def run_client(queue, *command, address=lambda node, key: endpoint(node)):
    site = Site()
    key = site.add_user("shop")
    environment = os.environ | {"AWS_ACCESS_KEY_ID": key.id, "AWS_SECRET_ACCESS_KEY": key.secret}
    subprocess.run([*command, address(site.cluster.first, key)], env=environment, check=True, timeout=PATIENCE)
    expect(Queue(site.sqs, queue).counts(), (0, 0, 0))


def check_symfony():
    def address_in_the_guide(node, key):
        address = re.search(r"MESSENGER_TRANSPORT_DSN=(\S+)", (ROOT / "docs/how-to/run-celery.md").read_text())[1]
        return address.replace("any:any", ":".join(key)).replace(":8101", f":{node.app}")

    run_client("messages", "php", SOURCES / "sqs_symfony.php", address=address_in_the_guide)


def check_go():
    environment = os.environ | {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode"}
    subprocess.run(["go", "build", "-o", "client", SOURCES / "sqs_go/main.go"], env=environment, check=True)
    run_client("go", "./client")


def check_ruby():
    run_client("ruby", "ruby", SOURCES / "sqs_ruby.rb")


if __name__ == "__main__":
    run_check(globals())
