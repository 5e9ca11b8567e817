"""Signs and sends SQS requests without an SDK. This module needs only the standard library."""

import collections
import hashlib
import hmac
import json
import time
from urllib.parse import urlencode
from xml.etree import ElementTree

AccessKey = collections.namedtuple("AccessKey", "id secret")
JSON_TYPE = "application/x-amz-json-1.0"
FORM_TYPE = "application/x-www-form-urlencoded; charset=utf-8"


def sign(key, headers, body, path="/", *, when=None, region="us-east-1", service="sqs", payload_hash=None):
    """Returns the headers of a POST with a Signature Version 4 that covers all of them. Names must be in lower case."""
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(when))
    headers = dict(sorted((headers | {"x-amz-date": stamp}).items()))
    names, lines = ";".join(headers), [f"{name}:{value}" for name, value in headers.items()]
    canonical = "\n".join(["POST", path, "", *lines, "", names, payload_hash or hashlib.sha256(body).hexdigest()])
    scope = f"{stamp[:8]}/{region}/{service}/aws4_request"
    text = "\n".join(["AWS4-HMAC-SHA256", stamp, scope, hashlib.sha256(canonical.encode()).hexdigest()])
    digest = f"AWS4{key.secret}".encode()
    for part in [*scope.split("/"), text]:
        digest = hmac.digest(digest, part.encode(), "sha256")
    fields = f"Credential={key.id}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    return headers | {"authorization": f"AWS4-HMAC-SHA256 {fields}"}


def json_request(operation, body):
    """Returns the headers and the body of a request in the JSON encoding. A body of bytes stays as it is."""
    headers = {"content-type": JSON_TYPE, "x-amz-target": f"AmazonSQS.{operation}"}
    return headers, body if isinstance(body, bytes) else json.dumps(body).encode()


def query_request(operation, body):
    """Returns the same for the query encoding, whose lists must already be flat."""
    form = body if isinstance(body, bytes) else urlencode(body).encode()
    return {"content-type": FORM_TYPE}, f"Action={operation}&Version=2012-11-05&".encode() + form


def signed(client, key, request, path="/", **options):
    """Signs a request for the address of an `HTTPClient`."""
    headers, body = request
    host = {"host": f"{client.connection.host}:{client.connection.port}"}
    return sign(key, host | headers, body, path, **options), body


def post(client, request, path="/"):
    """Sends a request on an `HTTPClient`. The reply has the `code` of its error, or `None`."""
    headers, body = request
    client.connection.request("POST", path, body, headers)
    reply = client.finish()
    reply.code = reply.headers.get("x-amzn-query-error", "").partition(";")[0] or None
    if "xml" in reply.headers.get("Content-Type", ""):
        reply.xml = ElementTree.fromstring(reply.body)
        reply.code = reply.xml.findtext("{*}Error/{*}Code")
    return reply
