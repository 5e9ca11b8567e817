"""HTTP requests to the management port and the application port."""

import base64
import http.client
import json
import types
import urllib.request

from wibertests.rig.checks import DEADLINE_SECONDS, expect


def authorization(login):
    """Returns the header for a token, or for a pair of a user and a password."""
    if isinstance(login, tuple):
        return {"Authorization": "Basic " + base64.b64encode(":".join(login).encode()).decode()}
    return {"Authorization": f"Bearer {login}"} if login else {}


class HTTPClient:
    """One HTTP connection. In the keywords of a request, an underscore stands for a hyphen."""

    def __init__(self, port, login=None, tls=None):
        kind = http.client.HTTPSConnection if tls else http.client.HTTPConnection
        self.connection = kind("127.0.0.1", port, timeout=DEADLINE_SECONDS, **({"context": tls} if tls else {}))
        self.login = login

    def begin(self, line, body=None, **fields):
        method, path = line.split(" ")
        headers = authorization(self.login) | {name.replace("_", "-"): value for name, value in fields.items()}
        if isinstance(body, dict):
            body, headers["Content-Type"] = json.dumps(body), "application/json"
        self.connection.request(method, path, body, headers)

    def finish(self):
        response = self.connection.getresponse()
        reply = types.SimpleNamespace(status=response.status, headers=response.headers, body=response.read())
        reply.json = json.loads(reply.body) if reply.body and "json" in response.headers.get("Content-Type", "") else {}
        return reply

    def send(self, line, body=None, **fields):
        self.begin(line, body, **fields)
        return self.finish()

    def ok(self, line, body=None, status=200, **fields):
        reply = self.send(line, body, **fields)
        assert reply.status == status, (line, reply.status, reply.body)
        return reply

    def refused(self, line, status, code, body=None, **fields):
        reply = self.ok(line, body, status, **fields)
        expect(reply.json["code"], code)
        return reply


def request(method, url, body=None, login=None):
    """Sends an API request and returns the decoded reply. Raises `HTTPError` on an error status."""
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(url, data, {"Content-Type": "application/json"} | authorization(login), method=method)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(call, timeout=DEADLINE_SECONDS) as reply:
        return json.load(reply)
