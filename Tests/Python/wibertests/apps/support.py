"""The settings and event streams that the tests of the application port share."""

import functools
import importlib.util
import json
import os

from wibertests.rig.nodes import Cluster
from wibertests.rig.paths import ROOT
from wibertests.rig.web import HTTPClient


class Events:
    """A stream of Server-Sent Events."""

    def __init__(self, port, path, login=None, tls=None, **fields):
        self.client = HTTPClient(port, login, tls)
        self.client.begin(f"GET {path}", **fields)
        self.socket = self.client.connection.sock
        self.response = self.client.connection.getresponse()
        assert self.response.status == 200, (self.response.status, self.response.read())
        self.last_id = fields.get("Last_Event_ID")

    def next(self):
        """Returns the name and the data of the next event, or `None` at the end."""
        fields = {}
        while line := self.response.readline().decode():
            if line != "\n":
                name, value = line.rstrip("\n").split(": ", 1)
                fields[name] = value
            elif "data" in fields:
                self.last_id = fields.get("id", self.last_id)
                return fields.get("event", "message"), json.loads(fields["data"])
        return None

    def take(self, kind="message"):
        """Returns the data of the next event but a position, which must be of this kind."""
        while (event := self.next()) and event[0] == "position" != kind:
            pass
        assert event and event[0] == kind, event
        return event[1]

    def close(self):
        self.response.close()
        self.client.connection.close()


def start_cluster(settings="", keys=(), name="site", **options):
    """Starts a cluster whose nodes have an application port."""
    fixed = f"cluster: {name}\nauth_timeout: 30s"
    return Cluster(settings, keys=("app_port", *keys), name=name, fixed=fixed, **options).start()


@functools.cache
def example_provider():
    """Loads the identity provider of the browser example, which is a script outside this package."""
    os.environ.setdefault("GLEWLWYD_ROOT", str(ROOT / ".build/clients/glewlwyd"))
    spec = importlib.util.spec_from_file_location("provider", ROOT / "examples/browser/provider.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
