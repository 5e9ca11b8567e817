"""The inputs from which search.py builds its trials.

Each step is a function of some sizes, whose names have their greatest binary logarithms in the
decorator. A step returns bytes for the connection, or a function that talks to the node itself.
"""

import functools
import json
import struct
import zlib

STEPS = {}
BYTES_MAX = 24 << 20


def step(*protocols, **exponents):
    def register(function):
        for protocol in protocols:
            STEPS.setdefault(protocol, {})[function.__name__] = function, exponents
        return function

    return register


def repeat(count, make):
    """Joins `make(0)`, `make(1)` and so on, as far as they fit."""
    return b"".join(make(number) for number in range(min(count, 1 + BYTES_MAX // (1 + len(make(0))))))


def word(length, kind=1):
    return [b"a", b"\1", b"\xc3\xa9"][kind % 3] * max(1, length // 2)


def subject(tokens, length, last=b"a"):
    return b".".join([b"s"] + [word(min(length, 3_900 // tokens))] * (tokens - 1) + [last])


def pattern(number, tokens, length, any_token=b"*", separator=b"."):
    """One of the patterns that all match the same subject."""
    parts = subject(tokens, length).split(b".")
    return separator.join(any_token if index and number >> index - 1 & 1 else x for index, x in enumerate(parts))


def message(to, payload=b"", headers=b"", reply=b"_INBOX.r", server=False):
    block = headers and b"NATS/1.0\r\n" + headers + b"\r\n"
    command = [[b"PUB", b"HPUB"], [b"LMSG", b"HMSG"]][server][bool(block)]
    sizes = (b"%d " % len(block) if block else b"") + b"%d" % (len(block) + len(payload))
    return b"%s %s %s %s\r\n%s%s\r\n" % (command, to, reply, sizes, block, payload)


def api(endpoint, **fields):
    return message(b"$JS.API." + endpoint.encode(), json.dumps(fields, separators=(",", ":")).encode()[: 1 << 20])


# NATS, also over WebSocket

NATS = "nats", "websocket"


@step(*NATS, count=16, tokens=4, length=12, queues=12)
def subscribe(count, tokens, length, queues):
    def queue(number):
        return b"q%d" % (number % queues) if queues > 1 else b""

    return repeat(count, lambda n: b"SUB %s %s %d\r\n" % (pattern(n, tokens, length), queue(n), n))


@step(*NATS, count=16, tokens=4, length=12, size=20, lines=13, subjects=16)
def publish(count, tokens, length, size, lines, subjects, server=False):
    def last(number):
        return b"%d" % (number % subjects) if subjects > 1 else b"a"

    headers, payload = b"k: v\r\n" * (lines - 1), bytes(size - min(size, 6 * lines + 12))
    return repeat(count, lambda n: message(subject(tokens, length, last(n)), payload, headers, server=server))


@step(*NATS, count=14, feature=7, length=10)
def publish_with_feature(count, feature, length, server=False):
    items = b",".join([b"31"] * (1 + length // 4))
    headers = [
        b"Nats-Schedule: 0 0 0 %s 2,4 *\r\nNats-Schedule-Time-Zone: Asia/Tokyo\r\nNats-Schedule-Target: s.t" % items,
        b"Nats-Schedule: @every 1s\r\nNats-Schedule-Target: s.t",
        b"Nats-Rollup: sub",
        b"Wiber-Delay: 1s",
        b"Nats-TTL: 1",
        b"Nats-Trace-Dest: _INBOX.t",
        b"Nats-Expected-Last-Subject-Sequence: 1\r\nNats-Expected-Last-Subject-Sequence-Subject: s.*",
        b"Nats-Msg-Id: " + word(length),
    ][feature.bit_length() - 1]
    return repeat(count, lambda n: message(b"s.%d" % n, headers=headers + b"\r\n", server=server))


@step(*NATS, count=20)
def ping(count):
    return b"PING\r\n" * count


@step(*NATS, "mqtt", "leaf", subjects=12, length=12, functions=8, metadata=14)
def create_stream(subjects, length, functions, metadata):
    others = [f"o.{word(length).decode()}.{number}.*" for number in range(subjects - 1)]
    destination = ".".join(["s"] + ["{{partition(9,1)}}"] * (functions - 1) + ["$1"])
    features = {f"allow_{name}": True for name in ("direct", "rollup_hdrs", "msg_ttl", "msg_schedules")}
    if functions > 1:
        features["subject_transform"] = {"src": "s.*", "dest": destination}
    labels = {str(number): "" for number in range(metadata - 1)}
    request = api("STREAM.CREATE.S", name="S", subjects=["s.>"] + others, metadata=labels, **features)
    return lambda tenant: tenant.request(request)


@step(*NATS, count=12, filters=12, length=10, pushes=1)
def create_consumers(count, filters, length, pushes):
    config = {"filter_subjects": [f"s.{word(length).decode()}.{number}.*" for number in range(filters - 1)]}
    if pushes > 1:
        config["deliver_subject"] = "_INBOX.d"
    return repeat(count, lambda n: api(f"CONSUMER.CREATE.S.c{n}", stream_name="S", config=config))


@step(*NATS, count=12, kind=9, size=14)
def request(count, kind, size):
    names = [f"s.{number}" for number in range(size)]
    return repeat(
        count,
        functools.cache(
            lambda _: [
                lambda: api("STREAM.INFO.S", subjects_filter=">", deleted_details=True),
                lambda: api("STREAM.LIST"),
                lambda: api("CONSUMER.LIST.S"),
                lambda: api("STREAM.PURGE.S", filter="s.*", keep=size),
                lambda: api("DIRECT.GET.S", multi_last=names),
                lambda: api("DIRECT.GET.S", seq=1, batch=size, next_by_subj="*.*"),
                lambda: api("CONSUMER.MSG.NEXT.S.c0", batch=size),
                lambda: api("STREAM.SNAPSHOT.S", deliver_subject="_INBOX.d"),
                lambda: message(b"$SYS.REQ.ACCOUNT.PING.CONNZ", b'{"subscriptions_detail":true}'),
                lambda: message(b"$SYS.REQ.USER.INFO"),
            ][kind.bit_length() - 1]()
        ),
    )


# WebSocket

REQUEST = b"GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
REQUEST += b"Sec-WebSocket-Key: %s==\r\nSec-WebSocket-Extensions: permessage-deflate\r\n" % (b"A" * 22)


def frame(first, payload):
    return struct.pack("!BBQI", first, 0xFF, len(payload), 0) + payload


def compressed_frame(payload):
    compressor = zlib.compressobj(wbits=-15)
    return frame(0xC2, (compressor.compress(payload) + compressor.flush(zlib.Z_SYNC_FLUSH))[:-4])


@step("websocket", connections=8, name=3, lines=11, parts=14)
def handshakes(connections, name, lines, parts):
    key = [b"Origin", b"Cookie", b"Connection", b"Sec-WebSocket-Protocol"][name.bit_length() - 1]
    head = REQUEST + (key + b": " + b";," * (parts // 2) + b"\r\n") * min(lines, 1 + 30_000 // (parts + 26))

    def perform(tenant):
        sockets = [tenant.dial(tenant.node.websocket) for _ in range(connections)]
        for data in head, b"\r\n":
            for connection in sockets:
                tenant.send(connection, data)

    return perform


@step("websocket", count=20, kind=2)
def frames(count, kind):
    one = [b"\x89\x80\0\0\0\0", frame(0x82, b""), compressed_frame(b"")][kind.bit_length() - 1]
    return lambda tenant: tenant.send(tenant.connection, one * count)


# Leaf nodes


@step("leaf", count=16, tokens=4, length=12, queues=12)
def announce(count, tokens, length, queues):
    def queue(number):
        return b" q%d 9" % (number % queues) if queues > 1 else b""

    return repeat(count, lambda n: b"LS+ %s%s\r\n" % (pattern(n, tokens, length), queue(n)))


@step("leaf", **STEPS["nats"]["publish"][1])
def send(**sizes):
    return publish(**sizes, server=True)


@step("leaf", **STEPS["nats"]["publish_with_feature"][1])
def send_with_feature(**sizes):
    return publish_with_feature(**sizes, server=True)


@step("leaf", count=12, queues=13)
def send_to_queues(count, queues):
    names = b" ".join(b"q%d" % number for number in range(queues))
    return repeat(count, lambda _: b"LMSG s.a | %s 0\r\n\r\n" % names)


@step("leaf", "mqtt", **STEPS["nats"]["subscribe"][1])
def client_subscribes(**sizes):
    data = subscribe(**sizes)
    return lambda tenant: tenant.request(data)


# MQTT 5


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def text(data):
    return struct.pack("!H", len(data)) + data


def packet(first, body):
    return bytes([first]) + varint(len(body)) + body


@step("mqtt", packets=6, count=12, tokens=4, length=12, qos=1, shares=1)
def mqtt_subscribe(packets, count, tokens, length, qos, shares):
    def one(number):
        share = b"$share/%d/" % number if shares > 1 else b""
        return text(share + pattern(number, tokens, length, b"+", b"/")) + bytes([qos - 1])

    return repeat(packets, lambda p: packet(0x82, b"\0\1\0" + b"".join(one(p * count + n) for n in range(count))))


@step("mqtt", count=14, tokens=4, length=12, size=19, properties=13, qos=2, retains=1, topics=14)
def mqtt_publish(count, tokens, length, size, properties, qos, retains, topics):
    level, listed = qos.bit_length() - 1, (b"\x26" + text(b"k") + text(b"v")) * (properties - 1)

    def one(number):
        topic = subject(tokens, length, b"%d" % (number % topics) if topics > 1 else b"a").replace(b".", b"/")
        head = text(topic) + (struct.pack("!H", number + 1) if level else b"") + varint(len(listed)) + listed
        return packet(0x30 | level << 1 | retains - 1, head + bytes(size))

    return repeat(count, one)


# Restores

CRC_TABLE = [functools.reduce(lambda n, _: n >> 1 ^ 0x82F63B78 * (n & 1), range(8), byte) for byte in range(256)]


@functools.lru_cache(maxsize=1_024)
def s2_frame(data):
    total = 0xFFFFFFFF
    for byte in data:
        total = CRC_TABLE[(total ^ byte) & 255] ^ total >> 8
    total ^= 0xFFFFFFFF
    return struct.pack("<II", len(data) + 4 << 8 | 1, ((total >> 15 | total << 17) + 0xA282EAD8) & 0xFFFFFFFF) + data


def entry(name, payload, sequence=0, headers=b""):
    numbers = len(name), 2 * (1 << 60) + 2 * sequence, sequence, len(headers), len(payload)
    return b"".join(map(varint, numbers)) + name + headers + payload


@step("restore", messages=16, gap=30, length=12, lines=13, consumers=12, pending=19, filters=12, subjects=12)
def restore(messages, gap, length, lines, consumers, pending, filters, subjects):
    times = {str(number): {"Sequence": number, "Timestamp": 1} for number in range(1, min(pending, 300_000))}
    config = {"ack_policy": "explicit", "filter_subjects": [f"r.{number}.*" for number in range(filters - 1)]}
    position = {"consumer_seq": pending, "stream_seq": pending}
    consumer = {"config": config, "state": {"delivered": position, "pending": times}}
    consumer = json.dumps(consumer, separators=(",", ":")).encode()
    consumers = min(consumers, 1 + (4 << 20) // len(consumer))
    state = {"first_seq": 1, "last_seq": max(pending, messages * gap), "consumer_count": consumers}
    headers = b"NATS/1.0\r\n" + b"k: v\r\n" * (lines - 1) + b"\r\n"
    messages = min(messages, (4 << 20) // (len(headers) + length))
    plain = b"NATSARC1" + entry(b"state.json", json.dumps(state).encode())
    plain += b"".join(entry(b"consumers/c%d" % number, consumer) for number in range(consumers))
    plain += b"".join(entry(b"x%d." % n + word(length), b"", 1 + n * gap, headers) for n in range(messages)) + bytes(5)
    chunks = [b"\xff\6\0\0S2sTwO"] + [s2_frame(plain[at : at + 65_536]) for at in range(0, len(plain), 65_536)]
    config = {"name": "R", "subjects": ["r.>"] + [f"o.{number}.*" for number in range(subjects - 1)]}

    def perform(tenant):
        inbox = json.loads(tenant.request(api("STREAM.RESTORE.R", config=config, state=state)) or "{}")
        for chunk in chunks + [b""] if "deliver_subject" in inbox else []:
            if tenant.request(message(inbox["deliver_subject"].encode(), chunk)):
                break

    return perform
