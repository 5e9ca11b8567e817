#!/usr/bin/env python3
"""Run a local OpenID Connect provider (Glewlwyd) for examples and tests.

    python3 provider.py --redirect http://127.0.0.1:8000/
    python3 provider.py token alice

The users are alice (password alice-password, group staff) and bob (bob-password, group guests).
These passwords are public, so the provider listens only on the loopback interface.
If Debian's glewlwyd package is unpacked instead of installed, set GLEWLWYD_ROOT to its directory.
"""

import argparse
import base64
import contextlib
import ctypes
import hashlib
import json
import os
import re
import secrets
import signal
import socket
import sqlite3
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlencode
from urllib.request import ProxyHandler, Request, build_opener

AUDIENCE = "wiber"
USERS = {"alice": "staff", "bob": "guests"}
PUBLIC_CLIENTS = ("shop", "wiber-console")
PRIVATE_CLIENT, PRIVATE_SECRET = "wiber-private", "private-secret"
PR_SET_PDEATHSIG = 1

# Glewlwyd's own login page needs several JavaScript packages. This page uses the same API.
LOGIN_PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Sign in</title><link rel="icon" href="data:,">
<style>form { display: grid; gap: .6em; width: 18em; margin: 15vh auto; font: 1em Arial }</style>
<form method="post"><h1>Sign in</h1>
  <label for="username">User name</label><input id="username" name="username" required autofocus>
  <label for="password">Password</label>
  <input id="password" name="password" type="password" required>
  <button>Sign in</button><p role="alert"></p>
</form>
<script>
document.forms[0].onsubmit = async (event) => {
  event.preventDefault();
  const body = JSON.stringify(Object.fromEntries(new FormData(event.target)));
  const headers = {"Content-Type": "application/json"};
  const reply = await fetch("/api/auth", {method: "POST", headers, body});
  const next = new URL(new URLSearchParams(location.search).get("callback_url"));
  if (reply.ok) location.replace("/api/oidc/auth" + next.search + "&g_continue");
  else document.querySelector("p").textContent = "The user name or password is wrong.";
};
</script></html>
"""


class Provider:
    """A Glewlwyd process that keeps its keys, database and log in `directory`."""

    def __init__(self, directory, port, redirect_urls, token_seconds=3600):
        self.directory = Path(directory).resolve()
        self.port, self.redirect_urls, self.token_seconds = port, list(redirect_urls), token_seconds
        self.origin = f"http://127.0.0.1:{port}"
        self.issuer = f"{self.origin}/api/oidc"
        self.process = None

    def start(self):
        """Start the provider and wait until it answers. Raises RuntimeError if it cannot start."""
        root = Path(os.environ.get("GLEWLWYD_ROOT") or "/").resolve() / "usr"
        if not (root / "bin/glewlwyd").exists():
            raise RuntimeError(
                f"Cannot find {root}/bin/glewlwyd. Install Debian's glewlwyd "
                "package, or unpack it and set GLEWLWYD_ROOT to its directory."
            )
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", self.port)) == 0:
                raise RuntimeError(f"Port {self.port} is in use. Choose another port.")
        (self.directory / "pages").mkdir(parents=True, exist_ok=True)
        (self.directory / "pages/login.html").write_text(LOGIN_PAGE)
        self._write_database(root)
        self._write_configuration(root)
        command = [root / "bin/glewlwyd", f"--config-file={self.directory}/glewlwyd.conf"]
        prctl, log_path = ctypes.CDLL(None).prctl, self.directory / "glewlwyd.log"
        # Linux sends the parent-death signal when the parent thread exits. Start the process from
        # a thread that lives until stop(), because the caller's thread may exit earlier.
        self._parent = ThreadPoolExecutor(1)
        with open(log_path, "w") as log:
            self.process = self._parent.submit(
                subprocess.Popen,
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=lambda: prctl(PR_SET_PDEATHSIG, signal.SIGKILL),
            ).result()
        deadline = time.monotonic() + 30
        while self.process.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(OSError):
                self._request("/.well-known/openid-configuration")
                return self
            time.sleep(0.02)
        self.stop()
        raise RuntimeError(f"Glewlwyd did not start. Its log follows.\n{log_path.read_text()}")

    def stop(self):
        """Stop the provider if it is running. Keys, sessions and refresh tokens stay valid."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None
            self._parent.shutdown()

    def rotate_key(self):
        """Add a signing key, restart if running, and return the key ID. Old keys stay published."""
        keys = [_new_key(), *self._keys()]
        (self.directory / "keys.json").write_text(json.dumps(keys))
        if self.process:
            self.stop()
            self.start()
        return keys[0]["kid"]

    def token(self, user):
        """Return an access token for a user, from the password grant."""
        return self._grant(grant_type="password", username=user, password=f"{user}-password")

    def service_token(self):
        """Return an access token for the confidential client, from the client credentials grant."""
        return self._grant(grant_type="client_credentials")

    def _grant(self, **form):
        credentials = base64.b64encode(f"{PRIVATE_CLIENT}:{PRIVATE_SECRET}".encode()).decode()
        body = urlencode({**form, "scope": AUDIENCE}).encode()
        return self._request("/token", body, Authorization=f"Basic {credentials}")["access_token"]

    def _request(self, path, body=None, **headers):
        opener = build_opener(ProxyHandler({}))  # A proxy cannot reach the loopback interface.
        with opener.open(Request(self.issuer + path, body, headers), timeout=10) as reply:
            return json.load(reply)

    def _keys(self):
        """Return the private keys, newest first. Glewlwyd signs with the first key."""
        path = self.directory / "keys.json"
        if not path.exists():
            path.touch(0o600)
            path.write_text(json.dumps([_new_key()]))
        return json.loads(path.read_text())

    def _write_configuration(self, root):
        modules = root / "lib/glewlwyd"
        settings = {
            "port": self.port, "bind_address": "127.0.0.1", "external_url": self.origin,
            "api_prefix": "api", "login_url": "login.html", "allow_origin": "*",
            "static_files_path": f"{self.directory}/pages/", "log_mode": "console",
            "log_level": "INFO", "cookie_secure": 0, "hash_algorithm": "SHA256",
            # Browsers share cookies between ports, so each provider needs its own cookie name.
            "session_key": f"provider_{self.port}",
            "user_module_path": f"{modules}/user", "client_module_path": f"{modules}/client",
            "user_auth_scheme_module_path": f"{modules}/scheme",
            "plugin_module_path": f"{modules}/plugin",
        }  # fmt: skip
        lines = [f"{key} = {json.dumps(settings[key], ensure_ascii=False)}" for key in settings]
        lines.append(f'database = {{ type = "sqlite3"; path = "{self.directory}/glewlwyd.db" }}')
        lines.append('static_files_mime_types = ({ extension = ".html"; mime_type = "text/html" })')
        (self.directory / "glewlwyd.conf").write_text("\n".join(lines) + "\n")

    def _write_database(self, root):
        schema = root / "share/dbconfig-common/data/glewlwyd/install/sqlite3"
        with contextlib.closing(sqlite3.connect(self.directory / "glewlwyd.db")) as db, db:
            if not db.execute("SELECT 1 FROM sqlite_master").fetchone():
                db.executescript(f"BEGIN; {schema.read_text()}")
                _add_accounts(db)
            # The port, the redirect URLs and the keys may differ from those of the last start.
            db.execute("DELETE FROM g_client_property WHERE gcp_name = 'redirect_uri'")
            for url in self.redirect_urls:
                db.execute(
                    "INSERT INTO g_client_property (gc_id, gcp_name, gcp_value) "
                    "SELECT gc_id, 'redirect_uri', ? FROM g_client",
                    [url],
                )
            db.execute("DELETE FROM g_plugin_module_instance")
            _insert(
                db,
                "g_plugin_module_instance",
                gpmi_module="oidc",
                gpmi_name="oidc",
                gpmi_parameters=json.dumps(self._openid_settings()),
            )

    def _openid_settings(self):
        claims = {"preferred_username": "username", "groups": "groups"}
        return {
            "iss": self.issuer, "jwks-private": json.dumps({"keys": self._keys()}),
            "jwks-show": True, "subject-type": "public", "allowed-scope": ["openid", AUDIENCE],
            "access-token-duration": self.token_seconds, "refresh-token-duration": 86400,
            "code-duration": 600, "pkce-allowed": True, "pkce-required": True,
            "allow-non-oidc": True, "resource-allowed": True,
            **{f"auth-type-{grant}-enabled": True
               for grant in ("code", "refresh", "password", "client")},
            # "claims" applies to ID tokens, and "additional-parameters" to access tokens.
            "claims": [{"name": claim, "user-property": source, "type": "string", "mandatory": True}
                       for claim, source in claims.items()],
            "additional-parameters": [{"token-parameter": claim, "user-parameter": source}
                                      for claim, source in claims.items()],
        }  # fmt: skip


def sign_in(page, user):
    """Fill in and submit the login form. `page` is a synchronous Playwright page."""
    page.wait_for_url("**/login.html?**")
    page.get_by_label("User name").fill(user)
    page.get_by_label("Password").fill(f"{user}-password")
    page.get_by_role("button", name="Sign in").click()
    page.wait_for_url(lambda url: "/login.html?" not in url)


def _insert(db, table, **row):
    statement = f"INSERT INTO {table} ({', '.join(row)}) VALUES ({', '.join('?' * len(row))})"
    return db.execute(statement, list(row.values())).lastrowid


def _add_accounts(db):
    # The schema creates an administrator with a default password.
    db.execute("UPDATE g_user SET gu_enabled = 0")
    groups = {"groups": {"multiple": True, "read": True, "profile-read": True}}
    db.execute(
        "UPDATE g_user_module_instance SET gumi_parameters = ?",
        [json.dumps({"use-glewlwyd-connection": True, "data-format": groups})],
    )
    db.execute("UPDATE g_scope SET gs_password_required = 1")
    _insert(db, "g_scope", gs_name=AUDIENCE)
    scopes = [_insert(db, "g_user_scope", gus_name=name) for name in ("openid", AUDIENCE)]
    for name, group in USERS.items():
        user = _insert(db, "g_user", gu_username=name, gu_name=name.title())
        _insert(db, "g_user_password", gu_id=user, guw_password=_hash(f"{name}-password"))
        _insert(db, "g_user_property", gu_id=user, gup_name="groups", gup_value=group)
        for scope in scopes:
            _insert(db, "g_user_scope_user", gu_id=user, gus_id=scope)
    for name in (*PUBLIC_CLIENTS, PRIVATE_CLIENT):
        client = _insert(db, "g_client", gc_client_id=name, gc_confidential=name == PRIVATE_CLIENT)
        properties = [("authorization_type", "code"), ("authorization_type", "refresh_token")]
        if name == PRIVATE_CLIENT:
            db.execute("UPDATE g_client SET gc_password = ? WHERE gc_id = ?", [_hash(PRIVATE_SECRET), client])
            scope = _insert(db, "g_client_scope", gcs_name=AUDIENCE)
            _insert(db, "g_client_scope_client", gc_id=client, gcs_id=scope)
            properties += [
                ("authorization_type", "password"),
                ("authorization_type", "client_credentials"),
                ("token_endpoint_auth_method", "client_secret_basic"),
            ]
        for key, value in properties:
            _insert(db, "g_client_property", gc_id=client, gcp_name=key, gcp_value=value)
    # Grant the scopes in advance, so that users need no consent screen.
    db.execute(
        "INSERT INTO g_client_user_scope (gs_id, gcus_username, gcus_client_id) "
        "SELECT gs_id, gu_username, gc_client_id FROM g_scope, g_user, g_client "
        "WHERE gs_name IN ('openid', ?)",
        [AUDIENCE],
    )
    # Glewlwyd has no setting for a default audience. It uses the resource (RFC 8707) of the
    # authorization code, or else the whole scope string, such as "openid wiber".
    db.execute(
        "CREATE TRIGGER default_audience AFTER INSERT ON gpo_code BEGIN "
        f"UPDATE gpo_code SET gpoc_resource = '{AUDIENCE}' WHERE gpoc_id = NEW.gpoc_id; END"
    )


def _hash(password):
    """Return a password hash in Glewlwyd's format."""
    salt = secrets.token_hex(8).encode()
    digest = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 1000)
    return base64.b64encode(digest + salt).decode()


def _new_key():
    """Return a new private RSA key as a JSON Web Key."""
    pem = subprocess.check_output(["openssl", "genrsa", "-traditional", "2048"])
    listing = subprocess.check_output(["openssl", "asn1parse"], input=pem).decode()
    # The first integer is the format version. RFC 8017 A.1.2 gives the order of the others.
    numbers = re.findall(r"INTEGER +:(\w+)", listing)[1:]
    key = {"kty": "RSA", "alg": "RS256", "use": "sig", "kid": secrets.token_hex(8)}
    for name, number in zip(("n", "e", "d", "p", "q", "dp", "dq", "qi"), numbers):
        key[name] = base64.urlsafe_b64encode(bytes.fromhex(number)).rstrip(b"=").decode()
    return key


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", nargs="?", choices=["token"], help="Print an access token.")
    parser.add_argument("user", nargs="?", choices=USERS, default="alice", help="(default: alice)")
    parser.add_argument("--port", type=int, default=4593, help="Use this port (default: 4593).")
    parser.add_argument(
        "--redirect",
        action="append",
        default=[],
        metavar="URL",
        help="Allow this redirect URL. Repeat the option to allow several.",
    )
    parser.add_argument("--data", metavar="DIR", help="Keep the keys and the database here.")
    options = parser.parse_args()
    if options.command:
        try:
            return print(Provider(".", options.port, []).token(options.user))
        except OSError as error:
            sys.exit(f"Cannot get a token: {error}. Start the provider on port {options.port}.")
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit())
    with tempfile.TemporaryDirectory() as temporary:
        provider = Provider(options.data or temporary, options.port, options.redirect)
        try:
            print(f"The provider is ready at {provider.start().issuer}", flush=True)
            sys.exit(f"Glewlwyd exited unexpectedly with status {provider.process.wait()}.")
        except RuntimeError as error:
            sys.exit(str(error))
        finally:
            provider.stop()


if __name__ == "__main__":
    main()
