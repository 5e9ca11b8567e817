"""MQTT clients: one with paho, and one for raw packets."""

import contextlib
import queue
import socket

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from wibertests.rig.checks import PATIENCE, expect

VERSIONS = V311, V5 = paho.MQTTv311, paho.MQTTv5


def properties(packet, **values):
    result = Properties(getattr(PacketTypes, packet))
    for name, value in values.items():
        setattr(result, name, value)
    return result


class Device:
    """A paho client, each of whose calls waits for the server's answer.

    Options in upper case are the properties of version 5. `code` is the reason code of CONNACK.
    """

    def __init__(
        self,
        server,
        name="",
        version=V5,
        *,
        keeps=False,
        login=None,
        will=None,
        tls=None,
        websocket=False,
        patience=PATIENCE,
        **options,
    ):
        self.is_v5, self.patience = version == V5, patience
        self.answers, self.messages, self.ends = queue.Queue(), queue.Queue(), queue.Queue()
        self.client = client = paho.Client(
            paho.CallbackAPIVersion.VERSION2,
            name,
            clean_session=None if self.is_v5 else not keeps,
            protocol=version,
            transport="websockets" if websocket else "tcp",
            reconnect_on_failure=False,
        )
        client.connect_timeout = PATIENCE
        client.on_connect = client.on_subscribe = client.on_unsubscribe = client.on_publish = self.note_answer
        client.on_message = lambda _client, _data, message: self.messages.put(message)
        client.on_disconnect = lambda _client, _data, _flags, code, _properties: self.ends.put(code.value)
        if login:
            client.username_pw_set(*login)
        if will:
            client.will_set(*will)
        if tls:
            client.tls_set("certs/ca.pem", **tls)
        if keeps:
            options = {"SessionExpiryInterval": 3_600} | options
        extra = {"clean_start": not keeps, "properties": properties("CONNECT", **options)} if self.is_v5 else {}
        client.connect("127.0.0.1", server.websocket if websocket else server.mqtt, keepalive=600, **extra)
        if not websocket:
            client.socket().setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.loop_start()
        flags, code, self.welcome = self.answer()
        self.is_resumed, self.code = flags.session_present, code.value

    def note_answer(self, _client, _data, *answer):
        self.answers.put(answer)

    def answer(self):
        return self.answers.get(timeout=self.patience)

    def subscribe(self, topic, qos=1, identifier=None, **options):
        if self.is_v5:
            tag = identifier and properties("SUBSCRIBE", SubscriptionIdentifier=identifier)
            self.client.subscribe(topic, options=paho.SubscribeOptions(qos, **options), properties=tag)
        else:
            self.client.subscribe(topic, qos)
        return self.answer()[1][0].value

    def unsubscribe(self, topic):
        self.client.unsubscribe(topic)
        self.answer()

    def publish(self, topic, payload="", qos=1, retain=False, **options):
        """Returns whether the server has accepted the message, or else its reason code."""
        self.client.publish(topic, payload, qos, retain, properties("PUBLISH", **options) if options else None)
        code = self.answer()[1]
        return code.value if code.is_failure else True

    def next(self):
        return self.messages.get(timeout=PATIENCE)

    def expect(self, topic, payload, qos=1, retain=False):
        message = self.next()
        expect((message.topic, message.payload.decode(), message.qos, message.retain), (topic, payload, qos, retain))
        return message

    def end(self):
        """Waits until the connection is closed, and returns the reason code."""
        return self.ends.get(timeout=PATIENCE)

    def disconnect(self):
        # This round trip follows the acknowledgements of all messages that have arrived.
        self.unsubscribe("nothing")
        self.client.disconnect()
        self.end()


def string(text):
    return len(text.encode()).to_bytes(2, "big") + text.encode()


def packet(first, body=b""):
    assert len(body) < 128
    return bytes([first, len(body)]) + body


class Wire:
    """A connection for the packets that no library sends. With a version, it starts with CONNECT."""

    def __init__(self, server, version=None, name="", keep_alive=0):
        self.socket = socket.create_connection(("127.0.0.1", server.mqtt), PATIENCE)
        self.input = self.socket.makefile("rb")
        if version:
            head = string("MQTT") + bytes([version, 2, 0, keep_alive]) + b"\0" * (version == V5)
            self.socket.sendall(packet(0x10, head + string(name)))
            first, body = self.next()
            expect((first, body[:2]), (0x20, b"\0\0"))

    def next(self):
        """Returns the first byte and the body of a packet, or None at the end of the connection."""
        with contextlib.suppress(ConnectionResetError):
            if first := self.input.read(1):
                length, shift = 0, 0
                while (byte := self.input.read(1)[0]) > 127:
                    length, shift = length | (byte & 127) << shift, shift + 7
                return first[0], self.input.read(length | byte << shift)

    def refusal(self, data=b""):
        """Sends bytes, and returns the code in each CONNACK and DISCONNECT up to the end of the connection."""
        self.socket.sendall(data)
        return [body[{0x20: 1, 0xE0: 0}[first]] for first, body in iter(self.next, None)]
