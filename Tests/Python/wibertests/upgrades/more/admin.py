"""A single node with a generated admin, whose data directory is `store`. Version 0.4 has no such admin."""

import json
import pathlib

from wibertests.rig.checks import eventually, expect
from wibertests.rig.nodes import Cluster
from wibertests.rig.web import HTTPClient
from wibertests.upgrades.fixtures import run

FOLDER = "store/n1"


def shown_login():
    shown = json.loads(run("admin", "show", FOLDER, "--json"))
    return [shown["user"], shown["password"]]


def status(node, login):
    return HTTPClient(node.http, login).send("GET /api/topics").status


def add():
    """Returns the admin's name and password."""
    with Cluster(name="store", ports=range(7_113, 7_116)) as cluster:
        run("admin", "reset", FOLDER)
        eventually(lambda: status(cluster.first, None) == 401)
        cluster.stop()
    return shown_login()


def use(login):
    """The node writes the file of the login again, from its metadata."""
    expect(shown_login(), login)
    file = pathlib.Path(FOLDER, "admin.json")
    file.unlink()
    with Cluster(name="store") as cluster:
        eventually(file.exists)
        expect((status(cluster.first, tuple(login)), status(cluster.first, None)), (200, 401))
        expect(shown_login(), login)
