"""Answers DNS queries for IPv4 addresses at 127.0.0.11, as Docker's resolver does.

Usage: python -m wibertests.containers.name_server NAME=ADDRESS...
"""

import socket
import struct
import subprocess
import sys

RESOLV_CONF = {"/etc/resolv.conf": "nameserver 127.0.0.11\noptions ndots:0\n"}


def start(network, addresses):
    """Starts the server in a network namespace. It ends with this process."""
    server = subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net={network}", sys.executable, "-B", __file__,
         *(f"{name}={address}" for name, address in addresses.items())], stdout=subprocess.PIPE)  # fmt: skip
    assert server.stdout.readline(), "the name server did not start"


def reply(query, addresses):
    labels, end = [], 12
    while query[end]:
        labels.append(query[end + 1 : end + 1 + query[end]].decode())
        end += 1 + query[end]
    address, record = addresses.get(".".join(labels)), b""
    if address and query[end + 1 : end + 3] == b"\0\1":
        record = struct.pack("!HHHIH", 0xC00C, 1, 1, 60, 4) + socket.inet_aton(address)
    header = struct.pack("!HHHHH", 0x8180 if address else 0x8183, 1, bool(record), 0, 0)
    return query[:2] + header + query[12 : end + 5] + record


if __name__ == "__main__":
    known = dict(word.split("=") for word in sys.argv[1:])
    listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    listener.bind(("127.0.0.11", 53))
    print("listening", flush=True)
    while True:
        packet, sender = listener.recvfrom(512)
        listener.sendto(reply(packet, known), sender)
