"""The MQTT clients of a rolling upgrade. All have persistent sessions, which paho resumes on any node."""

import random
import socket
import time

import paho.mqtt.client as paho

from wibertests.mqtt.peers import V5, V311, properties
from wibertests.rig.checks import until
from wibertests.upgrades.rolling.flows import LOGIN, REPLY_SECONDS, WINDOW, Flow, Unavailable
from wibertests.upgrades.rolling.ledger import Deliveries


class Session:
    """A paho client that runs only in `poll`, and that moves to a random node after each failure."""

    def __init__(self, name, version, nodes):
        self.name, self.nodes = name, nodes
        self.options = {}
        if version == V5:
            self.options = {"clean_start": False, "properties": properties("CONNECT", SessionExpiryInterval=86_400)}
        is_clean = None if version == V5 else False
        self.client = paho.Client(paho.CallbackAPIVersion.VERSION2, name, is_clean, protocol=version)
        self.client.username_pw_set(*LOGIN)
        self.client.on_connect = self.note_connection
        self.client.on_publish = self.client.on_subscribe = self.note_answer
        self.answers = []
        self.has_session = False

    def note_connection(self, _client, _data, flags, code, _properties):
        if not code.is_failure:
            assert flags.session_present == self.has_session, f"{self.name} has lost its session"
            self.has_session = True

    def note_answer(self, _client, _data, _identifier, code, _properties):
        self.answers.append(code[0] if isinstance(code, list) else code)

    def keep_releases(self):
        """After a failed attempt to connect, paho would repeat a PUBLISH whose PUBREL it has sent.

        MQTT forbids that, because the server must then take it for a new message.
        """
        for message in self.client._out_messages.values():
            if message.state == paho.mqtt_ms_resend_pubrel:
                message.state = paho.mqtt_ms_wait_for_pubcomp

    def poll(self):
        if not self.client.socket():
            self.keep_releases()
            self.client.connect("127.0.0.1", random.choice(self.nodes).mqtt, keepalive=600, **self.options)
            self.client.socket().setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if status := self.client.loop(0.05):
            raise Unavailable(paho.error_string(status))

    def connect(self):
        until(lambda: self.poll() or self.client.is_connected(), f"the connection of {self.name}")

    def answer(self):
        """Returns the reason code with which the server has answered the last publish or subscription."""
        deadline = time.monotonic() + REPLY_SECONDS
        while not self.answers:
            if time.monotonic() > deadline:
                raise Unavailable("no answer")
            self.poll()
        return self.answers.pop()


class Subscriber(Session):
    def __init__(self, name, version, nodes, qos):
        super().__init__(name, version, nodes)
        self.qos = qos
        self.deliveries = Deliveries(is_ordered=True)
        self.client.on_message = self.note_message

    def subscribe(self, topic):
        self.connect()
        self.client.subscribe(topic, self.qos)
        assert self.answer().value == self.qos

    def note_message(self, _client, _data, message):
        self.deliveries.note(int(message.payload))
        if self.qos == 2:  # With QoS 1, any message may come again.
            self.deliveries.confirm(int(message.payload))


class MQTTFlow(Flow):
    """A topic captures the messages. One subscriber is always connected, and one returns only at the end.

    QoS 1 uses version 5, whose user property `Nats-Msg-Id` makes a repetition safe. QoS 2 uses version 3.1.1.
    """

    repeats_old_messages = False

    def __init__(self, name, nodes, qos):
        super().__init__(name, nodes)
        self.qos = qos
        version = V5 if qos == 1 else V311
        self.sender = Session(f"{name}-sender", version, nodes)
        self.present, self.absent = (Subscriber(f"{name}-{kind}", version, nodes, qos) for kind in ["on", "off"])
        self.deliveries = self.present.deliveries
        self.is_in_flight = False

    def setup(self):
        return [["topic", "add", self.name, "--subjects", f"{self.name}.>", "--replicas", 3, *WINDOW]]

    def connect(self):
        self.sender.connect()
        for subscriber in [self.present, self.absent]:
            subscriber.subscribe(f"{self.name}/#")
        self.absent.client.disconnect()

    def send(self, number, identifier):
        # Until it has an answer, paho repeats the message on each new connection.
        if not self.is_in_flight:
            tag = properties("PUBLISH", UserProperty=("Nats-Msg-Id", identifier)) if self.qos == 1 else None
            self.sender.client.publish(f"{self.name}/acme", str(number), self.qos, properties=tag)
            self.is_in_flight = True
        code = self.sender.answer()
        self.is_in_flight = False
        if code.is_failure:
            raise Unavailable(str(code))

    def consume(self, is_draining=False):
        is_complete = self.sent - 1 in self.present.deliveries.numbers[-1:]
        (self.absent if is_draining and is_complete else self.present).poll()
        return True

    def receivers(self):
        return {"subscriber": self.present.deliveries, "absent subscriber": self.absent.deliveries}
