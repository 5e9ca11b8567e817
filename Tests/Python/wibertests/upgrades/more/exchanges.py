"""Unfinished exchanges of MQTT with QoS 2: one from a publisher, and two to a subscriber."""

from wibertests.mqtt.peers import V311, Wire, packet, string
from wibertests.rig.checks import eventually, expect
from wibertests.upgrades.fixtures import CENTURY
from wibertests.upgrades.more.standbys import payloads
from wibertests.upgrades.recording import stream

# The first byte of each packet. PUBLISH has QoS 2.
CONNECT, CONNACK, SUBSCRIBE, SUBACK = 0x10, 0x20, 0x82, 0x90
PUBLISH, PUBREC, PUBREL, PUBCOMP = 0x34, 0x50, 0x62, 0x70
DUPLICATE = 0x08
TOPIC = string("meters/a")


class Peer(Wire):
    """A client of MQTT 3.1.1, whose session never expires."""

    def __init__(self, node, name, is_resumed):
        super().__init__(node)
        self.send(CONNECT, string("MQTT") + bytes([V311, 0, 0, 0]) + string(name))
        expect(self.next(), (CONNACK, bytes([is_resumed, 0])))

    def send(self, first, body):
        self.socket.sendall(packet(first, body))

    def exchange(self, first, number, answer, payload=b""):
        identifier = number.to_bytes(2, "big")
        self.send(first, TOPIC + identifier + payload if payload else identifier)
        expect(self.next(), (answer, identifier))

    def receive(self):
        """Returns the first byte, the packet identifier and the payload of the next PUBLISH or PUBREL."""
        first, body = self.next()
        body = body if first == PUBREL else body.removeprefix(TOPIC)
        return first, int.from_bytes(body[:2], "big"), body[2:]

    def finish_through(self, last):
        """Completes each delivery until the payload `last`, and returns the packets that did not answer a PUBREC."""
        found, answered = [], set()
        while answered or not found or found[-1][2] != last:
            first, number, _ = item = self.receive()
            self.send(PUBCOMP if first == PUBREL else PUBREC, number.to_bytes(2, "big"))
            if first == PUBREL and number in answered:
                answered.remove(number)
                continue
            found.append(item)
            if first != PUBREL:
                answered.add(number)
        return found


def add(cluster, client):
    """Returns the open connections, and the packet identifiers that the subscriber knows."""
    stream(client, "meters", duplicate_window=CENTURY)
    subscriber, publisher = (Peer(cluster.first, name, False) for name in ["subscriber", "publisher"])
    subscriber.send(SUBSCRIBE, b"\0\1" + TOPIC + b"\2")
    expect(subscriber.next(), (SUBACK, b"\0\1\2"))
    for number, payload in enumerate([b"received", b"unreleased"], 1):
        publisher.exchange(PUBLISH, number, PUBREC, payload)
    received, unanswered = (subscriber.receive()[1] for _ in range(2))
    # Each answer to the first message writes the record of its session, which then lists the second one too.
    publisher.exchange(PUBREL, 1, PUBCOMP)
    subscriber.exchange(PUBREC, received, PUBREL)
    return [subscriber, publisher], {"received": received, "unanswered": unanswered}


def use(cluster, client, is_restored, received, unanswered):
    publisher = Peer(cluster.first, "publisher", True)
    # The publisher acts as if PUBREC had been lost.
    publisher.exchange(PUBLISH | DUPLICATE, 2, PUBREC, b"unreleased")
    publisher.exchange(PUBREL, 2, PUBCOMP)
    publisher.exchange(PUBLISH, 2, PUBREC, b"new")
    publisher.exchange(PUBREL, 2, PUBCOMP)
    expect(payloads(client, "meters"), ["received", "unreleased", "new"])

    subscriber = Peer(cluster.first, "subscriber", True)
    found = subscriber.finish_through(b"new")
    if is_restored:
        # A restored session forgets its sequences. It ends both open deliveries, and may repeat the second message.
        expect(found[:2], [(PUBREL, received, b""), (PUBREL, unanswered, b"")])
        expect(list(dict.fromkeys(payload for _, _, payload in found[2:])), [b"unreleased", b"new"])
    else:
        expect(found[:-1], [(PUBREL, received, b""), (PUBLISH | DUPLICATE, unanswered, b"unreleased")])
    eventually(lambda: not client.messages("$MQTT_msgs"))
