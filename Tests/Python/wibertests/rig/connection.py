"""A raw NATS connection, which shows the server's messages and errors as they are."""

import collections
import contextlib
import json
import os
import select
import socket
import time

from wibertests.rig.checks import PATIENCE, eventually, expect

# `headers` is the whole header block as text, and `payload` is bytes.
Message = collections.namedtuple("Message", "subject reply headers payload")


class Connection(contextlib.AbstractContextManager):
    """A blocking connection that has sent CONNECT and PING. Its first event is the verdict on the login.

    `key` is a user's key, with or without a JWT, and `options` are further fields of CONNECT. `tls` is a function that
    wraps the socket after INFO. A read or a write raises `TimeoutError` after `patience` seconds.
    """

    def __init__(self, port, key=None, *, host="127.0.0.1", tls=None, patience=PATIENCE, buffer_size=None, **options):
        self.patience = patience
        self.input = bytearray()
        self.socket = socket.socket()
        self.socket.settimeout(patience)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if buffer_size:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer_size)
        self.socket.connect((host, port))
        while b"\r\n" not in self.input:
            if not self._read(patience):
                raise ConnectionError("the server closed the connection before INFO")
        greeting, _, self.input = self.input.partition(b"\r\n")
        self.info = json.loads(greeting[5:])
        if tls:
            self.socket = tls(self.socket)
        fields = {"verbose": False, "headers": True, "no_responders": True, "protocol": 1}
        if key:
            fields |= {"jwt": key.jwt} if hasattr(key, "jwt") else {"nkey": key.public}
            fields["sig"] = key.sign(self.info.get("nonce", ""))
        self.send(f"CONNECT {json.dumps(fields | options)}\r\nPING\r\n")

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def ready(self):
        expect(self.next(), "PONG")
        return self

    def send(self, data):
        """Sends text or bytes as they are."""
        self.socket.settimeout(self.patience)
        self.socket.sendall(data.encode() if isinstance(data, str) else data)

    def publish(self, subject, payload=b"", reply="", headers=None):
        """Publishes bytes, text, or any other value as JSON."""
        if not isinstance(payload, bytes):
            payload = (payload if isinstance(payload, str) else json.dumps(payload)).encode()
        fields = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        block = f"NATS/1.0\r\n{fields}\r\n".encode() if fields else b""
        line = f"HPUB {subject} {reply} {len(block)}" if block else f"PUB {subject} {reply}"
        self.send(f"{line} {len(block) + len(payload)}\r\n".encode() + block + payload + b"\r\n")

    def next(self, seconds=None):
        """Returns the next event: a `Message`, "PONG", an error's text, or "closed"."""
        return self.next_with_sid(seconds)[0]

    def next_with_sid(self, seconds=None):
        """Returns the next event, and the ID of its subscription if it is a message."""
        deadline = time.monotonic() + (self.patience if seconds is None else seconds)
        while not (found := self._parse()):
            if not self._read(max(deadline - time.monotonic(), 0.001)):
                return "closed", None
        return found

    def perform(self, command):
        """Sends a command and PING, and returns the next event."""
        self.send(command + "\r\nPING\r\n")
        return self.next()

    def has_message(self):
        self.send("PING\r\n")
        return self.next() != "PONG"

    def send_request(self, subject, payload=b"", headers=None):
        """Publishes with a new inbox, which takes one reply."""
        sid = os.urandom(8).hex()
        self.send(f"SUB _INBOX.{sid} {sid}\r\nUNSUB {sid} 1\r\n")
        self.publish(subject, payload, f"_INBOX.{sid}", headers)

    def request(self, subject, payload=b""):
        """Returns the payload of the reply as text."""
        self.send_request(subject, payload)
        message = self.next()
        assert isinstance(message, Message), message
        return message.payload.decode()

    def _read(self, seconds):
        self.socket.settimeout(seconds)
        piece = self.socket.recv(1 << 16)
        self.input += piece
        return bool(piece)

    def _parse(self):
        """Consumes the input up to the first event, or returns `None` if that is incomplete."""
        while (length := self.input.find(b"\r\n")) >= 0:
            line = self.input[:length].decode()
            verb, *words = line.split()
            start = length + 2
            if verb in ("MSG", "HMSG"):
                end = start + int(words.pop())
                middle = start + (int(words.pop()) if verb == "HMSG" else 0)
                if len(self.input) < end + 2:
                    return None
                headers = self.input[start:middle].decode()
                message = Message(words[0], "".join(words[2:]), headers, bytes(self.input[middle:end]))
                del self.input[: end + 2]
                return message, words[1]
            del self.input[:start]
            if verb == "PING":
                self.send("PONG\r\n")
            elif verb != "INFO":
                return line.removeprefix("-ERR '").removesuffix("'"), None
        return None


def admitted(server, key=None, **options):
    """Logs in to a node, and tries again while the node is starting."""

    def attempt():
        client = Connection(server.port, key, **options)
        return client.next() == "PONG" and client

    return eventually(attempt)


def is_reset(connection):
    """Waits for a reset without reading. A normal close would wait behind the unread output."""
    poller = select.poll()
    poller.register(connection, select.POLLERR)
    return bool(poller.poll(30_000))
