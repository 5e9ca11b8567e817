"""Checks the management API against its own OpenAPI document.

Usage: python -m wibertests.apps.management CHECK
"""

import pathlib
import subprocess
import sys

import jsonschema_rs

from wibertests.apps.support import start_cluster
from wibertests.rig.checks import expect, run_check, until
from wibertests.rig.web import HTTPClient

SETTINGS = "topics: [{ name: jobs }, { name: dead }]\nauthorization: { users: [{ user: u, token: u, role: admin }] }\n"
ARGUMENTS = {"consumer": "workers", "sequence": 1, "key": "k", "object": "o", "source": "jobs", "id": "none"}
ARGUMENTS |= {"schedule": "nightly", "workflow": "none"}
QUERIES = {
    "/api/topics/{name}/search": "text=x",
    "/api/topics/{name}/messages": "last=jobs.a",
    "/api/topics/{name}/consumers/{consumer}/reset": "position=end",
    "/api/subscribe": "subject=a&seconds=0",
}


def populated(nodes=1):
    """Returns a cluster that has something for each list, and a client of its management port."""
    cluster = start_cluster(SETTINGS, keys=("mqtt_port",), nodes=nodes, admin="u")
    client = HTTPClient(cluster.first.http, "u")
    client.ok("POST /api/topics", {"name": "copy", "sources": [{"name": "jobs"}]})
    worker = {"name": "workers", "ack_wait": "1h", "max_deliver": 3, "metadata": {"wiber.dlq": "dead"}}
    client.ok("POST /api/topics/jobs/consumers", worker)
    client.ok("POST /api/topics/jobs/consumers", {"name": "audit"})
    client.ok("POST /api/kv", {"name": "jobs"})
    client.ok("POST /api/objects", {"name": "jobs"})
    client.ok("POST /api/kv/jobs/k", {"data": "x"})
    client.ok("PUT /api/objects/jobs/o", "x")
    application = HTTPClient(cluster.first.app, "u")
    for _ in range(3):
        application.ok("POST /v1/publish/jobs.a", "x")
    application.send("POST /v1/publish/jobs.a", "later", Wiber_Delay="3d")
    application.ok("POST /v1/topics/jobs/consumers/workers/next")
    client.ok("DELETE /api/topics/jobs/messages/2")
    until(lambda: client.ok("GET /api/topics/copy").json["messages"], "the source to copy")
    return cluster, client


def reads(document, name):
    """Yields the path, a request for the topic or bucket `name`, and the description of each GET route."""
    for path, methods in document["paths"].items():
        if "get" in methods:
            target = path.format(name="n1" if "/nodes/" in path else name, **ARGUMENTS)
            yield path, f"GET {target}?{QUERIES.get(path, '')}".rstrip("?"), methods["get"]


def closed(schema):
    """Returns a schema that refuses the fields that it does not name."""
    if isinstance(schema, list):
        return [closed(part) for part in schema]
    if not isinstance(schema, dict):
        return schema
    extra = {"additionalProperties": False} if schema.get("type") == "object" and "properties" in schema else {}
    return extra | {key: closed(value) for key, value in schema.items()}


def check_replies():
    _, client = populated(nodes=3)
    document = closed(client.ok("GET /api/openapi.json").json)
    faults, answered = set(), 0
    for path, request, operation in reads(document, "jobs"):
        reply = client.send(request)
        described = operation["responses"]["200" if reply.status == 200 else "default"]
        content = described.get("content", {}).get("application/json")
        if content and reply.status // 100 != 3:
            answered += reply.status == 200
            validator = jsonschema_rs.Draft202012Validator(content["schema"] | {"components": document["components"]})
            faults |= {f"{path} {error.instance_path}: {error.message}" for error in validator.iter_errors(reply.json)}
    assert not faults, "\n".join(sorted(faults))
    assert answered >= 50, answered


def check_lists():
    _, client = populated()
    document = client.ok("GET /api/openapi.json").json
    for path, request, operation in reads(document, "jobs"):
        if "headers" not in operation["responses"]["200"]:
            continue
        whole, beyond = client.ok(request), client.ok(f"{request}?offset=1000&limit=1")
        total = int(whole.headers["X-Total-Count"])
        assert total == 0 or len(beyond.body) < len(whole.body), path
        client.ok(f"{request}?limit=-1", status=400)
    names = [topic["name"] for topic in client.ok("GET /api/topics").json]
    pages = [client.ok(f"GET /api/topics?offset={offset}&limit=2").json for offset in range(0, len(names), 2)]
    expect([topic["name"] for page in pages for topic in page], names)


def check_codes():
    cluster, client = populated()
    document = client.ok("GET /api/openapi.json").json
    codes = {"topics": "NO_TOPIC", "queues": "NO_TOPIC", "kv": "NO_BUCKET", "objects": "NO_BUCKET"}
    wrong = []
    for path, methods in document["paths"].items():
        kind = path.split("/")[2] if "/{name}" in path else None
        # The first route creates its topic, and the second needs a block of a backup.
        if kind not in codes or path.endswith(("/restore", "/import")):
            continue
        for method, operation in methods.items():
            content = operation.get("requestBody", {}).get("content", {}).get("application/json")
            query = f"?{QUERIES[path]}" if method == "get" and path in QUERIES else ""
            request = f"{method.upper()} {path.format(name='gone', **ARGUMENTS)}{query}"
            reply = client.send(request, content and content.get("example", {}))
            if reply.json.get("code") != codes[kind]:
                wrong.append(f"{request}: {reply.status} {reply.body}")
    assert not wrong, "\n".join(wrong)
    for command in ["topic info", "topic rm --yes", "topic purge --yes", "consumer ls", "delayed ls"]:
        output = cluster.run(*command.split(), "gone", "--json", "--token=u", status=1)
        assert '"code":"NO_TOPIC"' in output, (command, output)
    output = cluster.run("consumer", "edit", "jobs", "workers", "--rate", "fast", "--json", "--token=u", status=64)
    assert '"code":"BAD_ARGUMENTS"' in output, output
    client.refused("PATCH /api/topics/jobs/consumers/workers", 400, "BAD_NUMBER", {"ack_wait": 30})
    client.refused("GET /api/nothing", 404, "NO_ROUTE")
    HTTPClient(cluster.first.http).refused("GET /api/topics", 401, "UNAUTHORIZED")


def check_schema():
    cluster, _ = populated()
    known = "".join(f'"path.{name}" = "{value}"\n' for name, value in (ARGUMENTS | {"name": "jobs"}).items())
    pathlib.Path("schemathesis.toml").write_text(
        f'[parameters]\n{known}"query.account" = "$G"\n"query.seconds" = "0"\n'
    )
    # A schema cannot say which names exist or which settings fit together, and unknown parameters are ignored.
    checks = "not_a_server_error,content_type_conformance,response_headers_conformance,response_schema_conformance"
    command = [pathlib.Path(sys.executable).with_name("schemathesis"), "run", "--checks", checks, "--seed", "1"]
    command += [f"http://127.0.0.1:{cluster.first.http}/api/openapi.json", "--header", "Authorization: Bearer u"]
    command += ["--max-examples", "8", "--phases", "examples,fuzzing"]
    # The deletions come last, so that the other requests find their topic. A new node would never join.
    subprocess.run([*command, "--exclude-method", "DELETE", "--exclude-path", "/api/nodes"], check=True)
    subprocess.run([*command, "--include-method", "DELETE"], check=True)
    # This shows that the generated requests have reached the handlers.
    HTTPClient(cluster.first.http, "u").refused("GET /api/topics/jobs", 404, "NO_TOPIC")


if __name__ == "__main__":
    run_check(globals())
