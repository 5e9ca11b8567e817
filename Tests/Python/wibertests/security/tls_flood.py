"""Floods a node on loopback with unauthenticated connections, while a user keeps working.

Usage: python -m wibertests.security.tls_flood KIND PORT PID

It prints a table row, and fails if the node grows by 100 MB.
"""

import resource
import socket
import struct
import sys
import time

from wibertests.security.tls_ports import client_hello, context, ping, rest, secure, upgraded

kind, port, pid = sys.argv[1], int(sys.argv[2]), sys.argv[3]
# Handshakes and hashes are slow. These counts exceed the node's 256 slots and 1,024 waiting logins.
COUNT = {"no-login": 300, "passwords": 2_000}.get(kind, 10_000)
BATCH = 100
IP_BIND_ADDRESS_NO_PORT = 24
LOGIN = b'CONNECT {"verbose":false,"user":"alice","pass":"%s"}\r\n'
HELLO = client_hello()
# Records with the start of a ClientHello that claims 16,000 bytes, and of one that claims 16 MB.
LARGE = b"\x16\x03\x01\x3e\x00\x01\x00\x3e\x80".ljust(15_000, b"\0")
HUGE = b"\x16\x03\x01\x40\x00\x01\xff\xff\xff".ljust(20_000, b"\0")
HALF_OPEN = [HELLO, HELLO[:100]] * 4 + [LARGE, HUGE]
TLS = context()


def megabytes(field):
    with open(f"/proc/{pid}/status") as status:
        return next(int(row.split()[1]) for row in status if row.startswith(field)) * 1024 / 1e6


def connect():
    connection = socket.socket()
    connection.settimeout(120)
    # A reset leaves no port in TIME_WAIT.
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
    connection.bind(("127.0.0.2", 0))
    connection.connect(("127.0.0.1", port))
    return connection


def attack(connection, number):
    assert connection.recv(4096).endswith(b"\n")
    if kind == "half-open":
        try:
            connection.sendall(HALF_OPEN[number % len(HALF_OPEN)])
        except ConnectionError:
            pass
    elif kind == "passwords":
        connection.sendall(LOGIN % (b"wrong-%d" % number))
    elif kind == "no-login":
        return secure(connection, TLS)
    return connection


def milliseconds(action):
    start = time.monotonic()
    action()
    return (time.monotonic() - start) * 1e3


def log_in():
    return ping(upgraded(port, TLS), LOGIN % b"correct horse")


_, files = resource.getrlimit(resource.RLIMIT_NOFILE)
assert files >= COUNT + 2_500, f"this test needs more than {files} files: raise `ulimit -Hn`"
resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
user = log_in()
before = megabytes("VmRSS")
flood, pings = [], []
while len(flood) < COUNT:
    for connection in [connect() for _ in range(BATCH)]:
        flood.append(attack(connection, len(flood)))
    pings.append(milliseconds(lambda: ping(user)))
login = milliseconds(log_in)
if kind == "no-login":
    assert rest(flood[0]) == b""
for connection in flood:
    connection.close()
ping(user)
growth = megabytes("VmHWM") - before
print(f"| {kind} | {COUNT} | {growth:.0f} MB | {max(pings):.0f} ms | {login:.0f} ms |")
assert growth < 100, growth
