"""Issues NATS JWTs, with no code in common with Wiber."""

import base64
import binascii
import json
import os
import time

import nacl.public
import nacl.signing

PREFIXES = {"account": 0x00, "operator": 0x70, "user": 0xA0, "curve": 0xB8}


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
