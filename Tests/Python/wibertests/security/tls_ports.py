"""Checks a node's TLS ports with raw sockets, and exits with status 1 if a check fails.

Usage: python -m wibertests.security.tls_ports CHECK PORT [ARGUMENT...], in a folder with the certificates in `certs`.
"""

import json
import socket
import ssl
import sys
import warnings

from wibertests.rig.connection import is_reset

CONNECT = b'CONNECT {"verbose":false}\r\n'
TLS_REQUIRED = b"-ERR 'Secure Connection - TLS Required'\r\n"


def context(holder=None, authority="certs/ca.pem", version=None):
    result = ssl.create_default_context(cafile=authority)
    result.verify_flags |= ssl.VERIFY_X509_STRICT
    result.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    if holder:
        result.load_cert_chain(holder + ".pem", holder + ".key")
    if version:
        result.minimum_version = result.maximum_version = version
    return result


def dial(port, source="127.0.0.1"):
    return socket.create_connection(("127.0.0.1", port), 60, (source, 0))


def line(connection):
    text = b""
    while not text.endswith(b"\n") and (byte := connection.recv(1)):
        text += byte
    return text


def info(connection):
    text = line(connection)
    assert text.startswith(b"INFO {"), text
    return json.loads(text[5:])


def secure(connection, tls=None, **options):
    return (tls or context()).wrap_socket(
        connection, server_hostname="127.0.0.1", suppress_ragged_eofs=False, **options
    )


def upgraded(port, tls=None):
    connection = dial(port)
    info(connection)
    return secure(connection, tls)


def ping(connection, before=b""):
    connection.sendall(before + b"PING\r\n")
    while (reply := line(connection)) != b"PONG\r\n":
        assert reply.startswith((b"INFO ", b"PING")), reply
    return connection


def rest(connection):
    """Reads until the node closes the connection in any way."""
    data = bytearray()
    try:
        while piece := connection.recv(1 << 16):
            data += piece
    except (ConnectionError, ssl.SSLError):
        pass
    return bytes(data)


def assert_fails(action):
    try:
        action()
    except (ConnectionError, ssl.SSLError):
        return
    raise AssertionError("the node has accepted the connection")


def client_hello():
    output = ssl.MemoryBIO()
    try:
        context().wrap_bio(ssl.MemoryBIO(), output, server_hostname="localhost").do_handshake()
    except ssl.SSLWantReadError:
        return output.read()


def pipelined(connection, data, tls=None):
    """Sends data in one segment with the end of the handshake, and returns all replies."""
    received, output = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = (tls or context()).wrap_bio(received, output, server_hostname="localhost")
    while True:
        try:
            session.do_handshake()
            break
        except ssl.SSLWantReadError:
            connection.sendall(output.read())
            piece = connection.recv(1 << 16)
            assert piece, "closed during the handshake"
            received.write(piece)
    session.write(data)
    connection.sendall(output.read())
    connection.shutdown(socket.SHUT_WR)
    received.write(rest(connection))
    # This raises an error unless the node has ended with close_notify.
    return b"".join(iter(lambda: session.read(1 << 16), b""))


def check_upgrade(port, authority="certs/ca.pem"):
    assert info(dial(port))["tls_required"]
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        ping(upgraded(port, context(authority=authority, version=version)), CONNECT)


def check_plain_refused(port):
    subscriber = ping(upgraded(port), CONNECT + b"SUB injected 1\r\n")
    injected = CONNECT + b"PUB injected 0\r\n\r\n"
    for data in (injected, injected + client_hello()):
        connection = dial(port)
        info(connection)
        connection.sendall(data)
        assert rest(connection) == TLS_REQUIRED
    connection = dial(port)
    info(connection)
    connection.sendall(client_hello() + injected)
    rest(connection)
    connection = upgraded(port)
    socket.socket.sendall(connection, injected)
    assert rest(connection) == b""
    ping(subscriber)


def check_cipher_policy(port):
    warnings.simplefilter("ignore", DeprecationWarning)
    for version, suites in (
        (ssl.TLSVersion.TLSv1_1, "ALL:@SECLEVEL=0"),
        (ssl.TLSVersion.TLSv1_2, "ALL:!AESGCM:!CHACHA20:@SECLEVEL=0"),
    ):
        tls = context(version=version)
        tls.set_ciphers(suites)
        assert_fails(lambda: upgraded(port, tls))


def check_half_close(port):
    for count in (1, 10_000):
        connection = dial(port)
        info(connection)
        assert pipelined(connection, CONNECT + b"PING\r\n" * count).count(b"PONG") == count
    connection = dial(port)
    info(connection)
    assert pipelined(connection, b"PUB notes hello\n").startswith(b"OK")


def publish(port, subject, megabytes):
    publisher = ping(upgraded(port), CONNECT)
    payloads = [bytes([number]) * 500_000 for number in range(2 * megabytes)]
    for payload in payloads:
        ping(publisher, b"PUB %s 500000\r\n%s\r\n" % (subject, payload))
    return payloads


def check_backlog(port):
    """The node's `max_pending` is 12 MiB."""
    subscribers = [ping(upgraded(port), CONNECT + b"SUB late 1\r\n") for _ in range(2)]
    expected = b"".join(b"MSG late 1 500000\r\n%s\r\n" % p for p in publish(port, b"late", 8))
    socket.socket.shutdown(subscribers[1], socket.SHUT_WR)
    subscribers[0].sendall(b"PING\r\n")
    data = b""
    while b"PONG\r\n" not in data[-20:]:
        piece = subscribers[0].recv(1 << 16)
        assert piece
        data += piece
    assert data.replace(b"PING\r\n", b"") == expected + b"PONG\r\n"
    assert rest(subscribers[1]).replace(b"PING\r\n", b"") == expected
    slow = ping(upgraded(port), CONNECT + b"SUB never 1\r\n")
    publish(port, b"never", 30)
    assert is_reset(slow)


def check_backpressure(port):
    """The node answers further requests only when the connection has become writable again."""
    connection = upgraded(port)
    connection.sendall(b"PUB large %s\n" % (b"x" * 900_000))
    assert line(connection).startswith(b"OK")
    connection.sendall(b"HISTORY large\n" * 8)
    other = upgraded(port)
    other.sendall(b"HISTORY large\n" * 8)
    for replies in (other.makefile("rb"), connection.makefile("rb")):
        assert all(len(replies.readline()) > 900_000 for _ in range(8))


def check_first(port):
    connection = secure(dial(port))
    info(connection)
    ping(connection, CONNECT)
    connection = dial(port)
    connection.sendall(CONNECT)
    assert rest(connection) == TLS_REQUIRED


def check_optional(port):
    connection = dial(port)
    assert info(connection)["tls_available"]
    ping(connection, CONNECT)
    ping(upgraded(port), CONNECT)


def check_timeout(port):
    for data in (b"", client_hello()[:20]):
        connection = dial(port)
        connection.sendall(data)
        assert rest(connection) == b""


def check_full(port):
    kept = []
    while len(kept) < 200:
        kept.append(upgraded(port))
        kept[-1].sendall(CONNECT + b"PING\r\n")
        if (reply := line(kept[-1])) != b"PONG\r\n":
            break
    assert reply == b"-ERR 'maximum connections exceeded'\r\n", reply


def check_accepted(port, holder=None):
    ping(upgraded(port, context(holder)), CONNECT)


def check_rejected(port, holder=None):
    assert_fails(lambda: upgraded(port, context(holder)).recv(1))


def check_unauthorized(port, holder=None):
    connection = upgraded(port, context(holder))
    connection.sendall(CONNECT)
    assert rest(connection) == b"-ERR 'Authorization Violation'\r\n"


def check_no_node(port, holder=None):
    assert rest(secure(dial(port), context(holder))) == b""


def check_sessions(port, peer_port):
    tls = context()
    session = ping(upgraded(port, tls), CONNECT).session
    connection = dial(port)
    info(connection)
    assert secure(connection, tls, session=session).session_reused
    connection = secure(dial(int(peer_port)), tls, session=session)
    assert not connection.session_reused
    assert_fails(lambda: connection.recv(1))


def check_impostor(port, holder=None):
    """Listens in a node's place, and checks that the node that dials sends no data."""
    with socket.create_server(("127.0.0.1", port)) as listener:
        connection, _ = listener.accept()
    if not holder:
        assert connection.recv(1 << 16)[0] == 22
        return
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(holder + ".pem", holder + ".key")
    try:
        assert rest(tls.wrap_socket(connection, server_side=True)) == b""
    except (ConnectionError, ssl.SSLError):
        pass


def check_crowd(port):
    """Keeps the peer port full of idle sockets and partial handshakes, until it is killed."""
    kept, partial = [], client_hello()[:20]
    for number in range(sys.maxsize):
        kept = kept[-400:] + [dial(port, "127.0.0.2")]
        try:
            kept[-1].sendall(partial * (number % 2))
        except ConnectionError:
            pass
        if number >= 400:
            # The node closes one connection for each new one, which paces this loop.
            rest(kept[0])


if __name__ == "__main__":
    globals()["check_" + sys.argv[1]](int(sys.argv[2]), *sys.argv[3:])
