"""Runs the integration tests of kombu, which is Celery's transport, against three nodes.

Usage: python -m wibertests.sqs.kombu_suite all

`./dev` downloads the tests. They have fixed credentials, so the cluster has no users.
"""

import os
import subprocess
import sys
from xml.etree import ElementTree

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import expect, run_check
from wibertests.rig.paths import ROOT
from wibertests.sqs.support import forget_aws_settings

SOURCES = ROOT / ".build/clients/kombu"
TEST_COUNT = 42
# The first test needs SNS. The others expect an error for a repeated delete, which SQS does not give either.
EXPECTED_FAILURES = {
    "test_fanout",
    "test_ack_invalid_receipt_with_backoff[InvalidParameterValue]",
    "test_ack_invalid_receipt_with_backoff[ReceiptHandleIsInvalid]",
}


def check_all():
    forget_aws_settings()
    cluster = start_cluster(nodes=3)
    os.environ.update(SQS_HOST="127.0.0.1", SQS_PORT=str(cluster.first.app))
    options = ["-q", "-c", os.devnull, "-o", "python_classes=test_*", "-p", "no:cacheprovider", "--disable-warnings"]
    command = [sys.executable, "-B", "-m", "pytest", *options, "--tb=short", "--junit-xml=report.xml"]
    run = subprocess.run([*command, SOURCES / "t/integration/test_sqs.py"], capture_output=True, text=True)
    tests = list(ElementTree.parse("report.xml").iter("testcase"))
    # Only a test that has failed or was skipped has an element of its own.
    failures = {test.get("name") for test in tests if len(test)}
    assert failures == EXPECTED_FAILURES, f"{sorted(failures ^ EXPECTED_FAILURES)}\n{run.stdout[-8_000:]}"
    expect(len(tests), TEST_COUNT)
    for node in cluster.nodes:
        node.assert_running()


if __name__ == "__main__":
    run_check(globals())
