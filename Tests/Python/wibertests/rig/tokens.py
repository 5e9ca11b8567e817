"""Issues NATS JWTs and runs servers for operator_mode.py, with no code in common with Wiber."""

import base64
import binascii
import ctypes
import json
import os
import signal
import socket
import subprocess
import time

import nacl.public
import nacl.signing

PREFIXES = {"account": 0x00, "operator": 0x70, "user": 0xA0, "curve": 0xB8}
PATIENCE = 60


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def claims_of(jwt):
    return json.loads(base64.urlsafe_b64decode(jwt.split(".")[1] + "=="))


def key_text(data):
    checksum = binascii.crc_hqx(data, 0).to_bytes(2, "little")
    return base64.b32encode(data + checksum).decode().rstrip("=")


def key_bytes(text):
    return base64.b32decode(text)[1:-2]


class Key:
    def __init__(self, kind):
        self.secret = nacl.signing.SigningKey.generate()
        self.public = key_text(bytes([PREFIXES[kind]]) + bytes(self.secret.verify_key))

    def sign(self, text):
        return encode(self.secret.sign(text.encode()).signature)

    def issue(self, kind, subject, nats=None, **claims):
        claims = {"iat": int(time.time()), "jti": os.urandom(8).hex(), **claims}
        claims.update(iss=self.public, sub=subject, nats={"type": kind, "version": 2, **(nats or {})})
        parts = [{"typ": "JWT", "alg": "ed25519-nkey"}, claims]
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        return signed + "." + self.sign(signed)

    def account(self, key, nats=None, limits=None, **claims):
        unlimited = dict.fromkeys(["subs", "data", "payload", "imports", "exports", "conn"], -1)
        limits = {**unlimited, "wildcards": True, **(limits or {})}
        return self.issue("account", key.public, {"limits": limits, **(nats or {})}, **claims)

    def user(self, nats=None, subject=None, bare=False, **claims):
        """Returns a new user's key, whose `jwt` this key has signed."""
        key = Key("user")
        limits = {} if bare else {"subs": -1, "data": -1, "payload": -1}
        key.jwt = self.issue("user", subject or key.public, {**limits, **(nats or {})}, **claims)
        return key


class CurveKey:
    def __init__(self):
        self.secret = nacl.public.PrivateKey.generate()
        self.public = key_text(bytes([PREFIXES["curve"]]) + bytes(self.secret.public_key))

    def box(self, other):
        return nacl.public.Box(self.secret, nacl.public.PublicKey(key_bytes(other)))


class Client:
    """A blocking NATS client, which shows the server's errors as they are."""

    def __init__(self, server, key=None, **options):
        self.socket = socket.create_connection(("127.0.0.1", server.port), PATIENCE)
        self.input = self.socket.makefile("rb")
        nonce = json.loads(self.input.readline()[5:]).get("nonce", "")
        if key:
            options = {"jwt": key.jwt, "sig": key.sign(nonce), **options}
        options.update(verbose=False, headers=True, no_responders=True, protocol=1)
        self.send(f"CONNECT {json.dumps(options)}\r\nPING\r\n")
        self.count = 0

    def send(self, text):
        self.socket.sendall(text.encode())

    def publish(self, subject, payload=b"", reply=""):
        self.socket.sendall(f"PUB {subject} {reply} {len(payload)}\r\n".encode() + payload + b"\r\n")

    def next(self):
        """Returns "PONG", an error's text, "closed", or a subject, reply, headers and payload."""
        while True:
            line = self.input.readline().decode()
            words = line.split()
            if not words:
                return "closed"
            if words[0] == "PING":
                self.send("PONG\r\n")
            elif words[0] == "PONG":
                return "PONG"
            elif words[0] == "-ERR":
                return line.split("'")[1]
            elif words[0] != "INFO":
                start = int(words.pop(-2)) if words[0] == "HMSG" else 0
                body = self.input.read(int(words[-1]) + 2)[:-2]
                return words[1], "".join(words[3:-1]), body[:start].decode(), body[start:]

    def ready(self):
        expect(self.next(), "PONG")
        return self

    def perform(self, command):
        self.send(command + "\r\nPING\r\n")
        return self.next()

    def has_message(self):
        self.send("PING\r\n")
        return self.next() != "PONG"

    def request(self, subject, payload=""):
        self.count += 1
        inbox = f"_INBOX.{id(self)}.{self.count}"
        self.send(f"SUB {inbox} r{self.count}\r\nUNSUB r{self.count} 1\r\n")
        self.publish(subject, payload.encode(), inbox)
        message = self.next()
        assert isinstance(message, tuple), message
        return message[3].decode()


class Server:
    def __init__(self, binary, folder, name, port, settings):
        self.binary, self.port, self.process = binary, port, None
        self.path = f"{folder}/{name}.conf"
        self.head = f"server_name: {name}\nlisten: 127.0.0.1:{port}\n"
        self.configure(settings)

    def configure(self, settings):
        with open(self.path, "w") as file:
            file.write(self.head + settings)

    def start(self):
        self.process = subprocess.Popen(
            [self.binary, "-c", self.path],
            stderr=open(self.path + ".log", "a"),
            # PR_SET_PDEATHSIG: the server ends with this script.
            preexec_fn=lambda: ctypes.CDLL(None).prctl(1, signal.SIGKILL),
        )

    def kill(self):
        self.process.kill()
        self.process.wait()


def expect(found, wanted):
    assert found == wanted, f"expected {wanted!r}, found {found!r}"


def eventually(attempt):
    """Repeats a function until it returns a true value."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            if result := attempt():
                return result
        except ConnectionError:
            pass
        assert time.monotonic() < deadline, "the condition was not met in time"
        time.sleep(0.05)


def admitted(server, key=None, **options):
    """Logs in, and tries again while the server is starting."""

    def attempt():
        client = Client(server, key, **options)
        return client.next() == "PONG" and client

    return eventually(attempt)
