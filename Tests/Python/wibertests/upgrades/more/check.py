"""Checks what WIBER_BINARY does with the second fixture of a release. See Tests/Fixtures/README.md.

Usage: python -m wibertests.upgrades.more.check more.tar.xz data|backup  (in an empty folder)
"""

import json
import pathlib
import shutil
import sys
import tarfile

from wibertests.rig.checks import expect
from wibertests.upgrades.comparison import differences
from wibertests.upgrades.fixtures import Client, FixtureCluster, run
from wibertests.upgrades.more import additions, admin, exchanges, queues, standbys, users, workflows


def compare(cluster, state):
    found = {
        "queues": queues.describe(cluster, Client(cluster.first), state["sqs"]["key"]),
        "users": users.describe(cluster),
        "standbys": standbys.describe(cluster),
    }
    if "workflows" in state:
        found["workflows"] = workflows.describe(Client(cluster.first))
    expect(differences(found, {part: state[part] for part in found}), [])


def use(cluster, state, is_restored):
    queues.use(cluster, Client(cluster.first), **state["sqs"])
    if "workflows" in state:
        workflows.use(Client(cluster.first), state["receipt"])
        additions.use(cluster, Client(cluster.first), state["sqs"]["key"], is_restored)
    users.use(cluster)
    standbys.use(cluster)
    exchanges.use(cluster, Client(cluster.first), is_restored, **state["packets"])


def check_data(state):
    run("data", "check", "data")
    with FixtureCluster() as cluster:
        cluster.settle()
        compare(cluster, state)
        expect(differences(standbys.describe_roles(cluster), state["roles"]), [])
        standbys.promote(cluster)
        use(cluster, state, is_restored=False)
        cluster.stop()
    run("data", "check", "data")
    if "admin" in state:
        admin.use(state["admin"])


def check_backup(state):
    shutil.rmtree("data")
    with FixtureCluster() as cluster:
        cluster.wiber("restore", "backup", "--all-accounts", "--users")
        cluster.settle()
        # A standby's copies restore as the topics that they copy. Only the saved topics stay as they were.
        former = state["standbys"]["former"]
        state["standbys"] = {"former": {name: former[name] for name in former if name.startswith("SAVED_")}}
        compare(cluster, state)
        use(cluster, state, is_restored=True)


if __name__ == "__main__":
    fixture, part = sys.argv[1:]
    with tarfile.open(fixture) as packed:
        packed.extractall(filter="data")
    {"data": check_data, "backup": check_backup}[part](json.loads(pathlib.Path("state.json").read_text()))
