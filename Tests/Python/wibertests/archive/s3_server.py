"""An S3 and STS server for tests: moto, with its checks of signatures and permissions turned on.

Usage: python -m wibertests.archive.s3_server FILE

The server has the bucket `wiber`, and a user and a role with only the documented permissions. Once
it listens, it writes its port and the user's credentials to FILE as JSON. It ends with its parent.

Tests inspect it without credentials:

    GET /_test/objects                    the size of each object, by key
    GET /_test/uploads                    the keys of unfinished multipart uploads
    GET /_test/requests                   the number of S3 requests, by method
    GET, PUT, DELETE /_test/object/KEY    one object
"""

import collections
import hashlib
import http.server
import json
import os
import sys
import threading
import time
import urllib.parse

os.environ["INITIAL_NO_AUTH_ACTION_COUNT"] = "0"
# Small pages make every long listing use continuation tokens.
os.environ["MOTO_S3_DEFAULT_MAX_KEYS"] = "20"
# Keep objects in memory. Otherwise moto reads the whole file for each request of a range.
os.environ["MOTO_S3_DEFAULT_KEY_BUFFER_SIZE"] = str(1 << 30)

from moto.core import DEFAULT_ACCOUNT_ID
from moto.iam import access_control
from moto.iam.models import iam_backends
from moto.moto_server.werkzeug_app import create_backend_app
from moto.s3.models import s3_backends
from moto.sts.responses import TokenResponse
from werkzeug.test import EnvironBuilder, run_wsgi_app

BUCKET = "wiber"
REGION = "us-east-1"
WEB_TOKEN = "the-web-identity-token"
ACTIONS = [
    "GetObject",
    "PutObject",
    "DeleteObject",
    "ListBucket",
    "ListBucketMultipartUploads",
    "AbortMultipartUpload",
]

s3 = s3_backends[DEFAULT_ACCOUNT_ID]["aws"]
apps = {name: create_backend_app(name) for name in ("s3", "sts")}
requests = collections.Counter()
# moto's backends are not safe for concurrent requests.
lock = threading.Lock()
current = threading.local()


def check_signatures_as_sent():
    """Makes moto verify the request's own target, instead of one that Werkzeug has partly decoded."""
    create = access_control.IAMRequestBase._create_aws_request

    def create_with_target(self):
        self._path = current.target
        return create(self)

    access_control.IAMRequestBase._create_aws_request = create_with_target
    # AssumeRoleWithWebIdentity has no signature. The handler below checks its token.
    TokenResponse._authenticate_and_authorize_normal_action = lambda *_, **__: None


def error(status, code):
    return status, [], f"<Error><Code>{code}</Code></Error>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    """Passes requests to moto. Unlike Werkzeug's server, it keeps connections open."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            self.close_connection = True
            return
        with lock:
            status, headers, reply = self.route(body)
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() != "content-length" or self.command == "HEAD":
                self.send_header(name, value)
        if status != 204 and self.command != "HEAD":
            self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def route(self, body):
        if self.path.startswith("/_test/"):
            return self.inspect(urllib.parse.unquote(self.path[len("/_test/") :]), body)
        if self.path == "/" and self.command == "POST":
            if urllib.parse.parse_qs(body.decode()).get("WebIdentityToken") != [WEB_TOKEN]:
                return error(400, "InvalidIdentityToken")
            return self.forward("sts", body)
        requests[self.command] += 1
        if "Authorization" not in self.headers:
            return error(403, "AccessDenied")
        if self.headers.get("x-amz-content-sha256") != hashlib.sha256(body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        return self.forward("s3", body)

    def forward(self, service, body):
        current.target = self.path
        path, _, query = self.path.partition("?")
        environ = EnvironBuilder(
            path,
            f"http://{self.headers['Host']}",
            query,
            self.command,
            headers=self.headers.items(),
            data=body,
        ).get_environ()
        chunks, status, headers = run_wsgi_app(apps[service], environ, buffered=True)
        return int(status.split()[0]), headers, b"".join(chunks)

    def inspect(self, path, body):
        bucket = s3.get_bucket(BUCKET)
        key = path.removeprefix("object/")
        result = None
        if path == "objects":
            result = {name: bucket.keys[name].size for name in bucket.keys}
        elif path == "uploads":
            result = sorted(upload.key_name for upload in bucket.multiparts.values())
        elif path == "requests":
            result = requests
        elif self.command == "PUT":
            s3.put_object(BUCKET, key, body)
        elif self.command == "DELETE":
            s3.delete_object(BUCKET, key)
        elif key in bucket.keys:
            return 200, [], bucket.keys[key].value
        else:
            return error(404, "NoSuchKey")
        return 200, [], json.dumps(result).encode()


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, request, address):
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, address)


def create_identities():
    def policy(**statement):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})

    iam = iam_backends[DEFAULT_ACCOUNT_ID]["aws"]
    allowed = policy(Action=["s3:" + action for action in ACTIONS], Resource="*")
    trust = policy(Action="sts:AssumeRoleWithWebIdentity", Principal={"Federated": "example.com"})
    iam.create_user(REGION, "wiber")
    iam.put_user_policy("wiber", "archive", allowed)
    role = iam.create_role("wiber", trust, "/", None, "", [], "3600")
    iam.put_role_policy("wiber", "archive", allowed)
    key = iam.create_access_key("wiber")
    return {"id": key.access_key_id, "secret": key.secret_access_key, "role": role.arn}


def main(file):
    parent = os.getppid()
    check_signatures_as_sent()
    s3.create_bucket(BUCKET, REGION)
    server = Server(("127.0.0.1", 0), Handler)
    facts = {"port": str(server.server_port), "token": WEB_TOKEN, **create_identities()}
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with open(file + ".new", "w") as output:
        json.dump(facts, output)
    os.rename(file + ".new", file)
    print("ready", flush=True)
    while os.getppid() == parent:
        time.sleep(1)


if __name__ == "__main__":
    main(sys.argv[1])
