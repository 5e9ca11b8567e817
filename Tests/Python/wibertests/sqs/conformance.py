"""Checks queues against AWS's documentation, with boto3 and three nodes that have access keys.

Usage: python -m wibertests.sqs.conformance json|query [CASE...]

`json` uses the current botocore, and `query` the last one with the query encoding. The cases are in the folder `cases`.
"""

import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

from wibertests.rig.checks import expect, run_check
from wibertests.sqs import model
from wibertests.sqs.cases import access, fifo, interplay, queues, receiving, redrive, sending, wire
from wibertests.sqs.support import Site
from wibertests.sqs.verdicts import FAULTS

# The cases that wait longest come first.
CASES = {
    name.removeprefix("case_"): case
    for module in (receiving, redrive, fifo, interplay, sending, queues, access, wire)
    for name, case in vars(module).items()
    if name.startswith("case_")
}


def run_cases(protocol, names):
    site = Site("topics: [{ name: plain }]", prepare=model.watch)
    service = site.sqs.meta.service_model
    expect(service.protocol, protocol)

    def run(case):
        try:
            case(site)
        except Exception:
            FAULTS.append(f"{case.__name__} has failed:\n{traceback.format_exc(limit=4)[-2_000:]}")

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(run, [CASES[name] for name in names or CASES]))
    for node in site.cluster.nodes:
        node.assert_running()
    assert not FAULTS, "\n".join([f"{len(FAULTS)} faults, of which these come first:", *FAULTS[:100]])
    if not names:
        expect(model.CALLED, set(service.operation_names))


def check_json(*names):
    run_cases("json", names)


def check_query(*names):
    run_cases("query", names)


if __name__ == "__main__":
    search_path = os.environ.get("PYTHONPATH", "")
    if sys.argv[1:2] == ["query"] and not search_path.startswith(str(model.QUERY_PACKAGES)):
        os.environ["PYTHONPATH"] = f"{model.QUERY_PACKAGES}:{search_path}"
        os.execv(sys.executable, sys.orig_argv)
    run_check(globals())
