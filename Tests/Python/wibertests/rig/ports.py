"""Finds unused ports, by the rules in Harness/FreePorts.swift."""

import contextlib
import itertools
import os
import random
import socket

_SHARE = range(21_000 + int(os.environ.get("WIBER_TEST_SLOT", 0)), 32_000, 10)
_positions = itertools.count(random.randrange(len(_SHARE)))


def free_port():
    for position in itertools.islice(_positions, len(_SHARE)):
        port = _SHARE[position % len(_SHARE)]
        with contextlib.suppress(OSError):
            socket.create_server(("127.0.0.1", port)).close()
            return port
    raise OSError("All ports of this test process are in use.")


def free_ports(count):
    return [free_port() for _ in range(count)]
