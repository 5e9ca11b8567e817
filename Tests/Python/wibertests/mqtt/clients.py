"""Starts nodes, checks them with paho-mqtt and mosquitto's clients, and exits with status 1 if a check fails.

Usage: python -m wibertests.mqtt.clients CHECK

With the path of mosquitto in REFERENCE, the check `protocol` runs its rules of the specifications on that broker.
To show that a message does not arrive, a check expects a later one in its place.
"""

import json
import os
import socket
import subprocess
import sys

from wibertests.mqtt.peers import V5, V311, VERSIONS, Device, Wire, packet, string
from wibertests.rig.checks import PATIENCE, eventually, expect
from wibertests.rig.connection import admitted
from wibertests.rig.nodes import Cluster, Node, spawn
from wibertests.rig.ports import free_port
from wibertests.rig.scratch import scratch_directory
from wibertests.rig.tokens import Key, claims_of

NOT_AUTHORIZED = 0x87
EVERY_PROPERTY = {
    "PayloadFormatIndicator": 1,
    "ContentType": "text/plain; charset=utf-8",
    "ResponseTopic": "answers/a b",
    "CorrelationData": b"\0\r\n\xff",
    "UserProperty": [("unit", "°C"), ("Nats-Rollup", "all"), ("unit", ""), ("a:\u00a0b", " c ")],
}

# The rules of the specifications


def broker(settings=""):
    """Returns a cluster of one node with ports for MQTT and WebSocket, and with a new data directory."""
    timeouts = "auth_timeout: 1m\nwebsocket: { handshake_timeout: 1m }"
    return Cluster(settings, keys=("mqtt_port", "websocket_port"), name=f"mqtt-{os.urandom(4).hex()}", fixed=timeouts)


def check_qos(server, version):
    sender = Device(server, version=version)
    for granted in range(3):
        reader = Device(server, version=version)
        expect(reader.subscribe(f"qos/{granted}/+", granted), granted)
        for qos in range(3):
            expect(sender.publish(f"qos/{granted}/{qos}", "x", qos), True)
            reader.expect(f"qos/{granted}/{qos}", "x", min(qos, granted))
        reader.disconnect()


def check_filters(server, version):
    device = Device(server, version=version)
    topics = ["f", "f/", "/f", "f/a.b", "f//c", "f/a b", "f/*", "f/>", "$f/a"]
    for qos in 0, 1:
        for pattern, wanted in {
            "#": topics[:-1],
            "f/#": ["f", "f/", "f/a.b", "f//c", "f/a b", "f/*", "f/>"],
            "+/+": ["f/", "/f", "f/a.b", "f/a b", "f/*", "f/>"],
            "f/*": ["f/*"],
            "$f/+": ["$f/a"],
        }.items():
            device.subscribe(pattern, qos)
            for topic in topics:
                device.publish(topic, qos=qos)
            device.publish(wanted[0], "end", qos)
            for topic in wanted:
                device.expect(topic, "", qos)
            device.expect(wanted[0], "end", qos)
            device.unsubscribe(pattern)


def check_retained(server, version):
    device = Device(server, version=version)
    for topic, payload in ("kept/a", "old"), ("kept/a", "new"), ("kept/b", "gone"), ("kept/b", ""):
        device.publish(topic, payload, retain=True)
    device.subscribe("kept/#", 2)
    device.expect("kept/a", "new", retain=True)
    device.publish("kept/a", "", retain=True)
    device.expect("kept/a", "")


def check_session(server, version):
    name, sender = f"meter{version}", Device(server)
    device = Device(server, name, version, keeps=True)
    expect(device.is_resumed, False)
    device.subscribe(name, 2)
    device.disconnect()
    for qos in 1, 2:
        sender.publish(name, f"queued {qos}", qos)
    device = Device(server, name, version, keeps=True)
    expect(device.is_resumed, True)
    for qos in 1, 2:
        device.expect(name, f"queued {qos}", qos)
    expect(Device(server, name, version).is_resumed, False)
    device.end()


def check_will(server, version):
    watcher = Device(server)
    watcher.subscribe("will/+")
    Device(server, version=version, will=("will/polite", "bye", 1)).disconnect()
    Device(server, version=version, will=("will/lost", "bye", 1)).client.socket().shutdown(2)
    watcher.expect("will/lost", "bye")


def check_properties(server):
    device = Device(server)
    assert device.welcome.AssignedClientIdentifier
    device.subscribe("props/+", identifier=7, retainAsPublished=True)
    for qos in 0, 1:
        device.publish("props/a", "x", qos, True, MessageExpiryInterval=600, **EVERY_PROPERTY)
        found = device.expect("props/a", "x", qos, True).properties
        expect({name: getattr(found, name) for name in EVERY_PROPERTY}, EVERY_PROPERTY)
        assert 500 < found.MessageExpiryInterval <= 600 and found.SubscriptionIdentifier == [7], found
    device.unsubscribe("props/+")
    device.subscribe("props/+")
    expect(device.expect("props/a", "x", retain=True).properties.UserProperty, EVERY_PROPERTY["UserProperty"])
    device.publish("props/a", "", retain=True)
    device.expect("props/a", "")
    device.publish("props/alias", "1", TopicAlias=1)
    device.publish("", "2", TopicAlias=1)
    for payload in "12":
        device.expect("props/alias", payload)


def check_options(server):
    device, other = Device(server, MaximumPacketSize=100), Device(server)
    other.publish("options", "retained", retain=True)
    device.subscribe("options", noLocal=True, retainHandling=2)
    device.publish("options", "own")
    other.publish("options", "x" * 100)
    other.publish("options", "", retain=True)
    device.expect("options", "")


def check_shared(server):
    members, sender = [Device(server), Device(server)], Device(server)
    members[1].messages = members[0].messages
    for member in members:
        expect(member.subscribe("$share/night shift/jobs/#"), 1)
    for number in range(10):
        sender.publish("jobs/a", str(number))
    expect(sorted(int(members[0].next().payload) for _ in range(10)), list(range(10)))


def check_specifications(server):
    for version in VERSIONS:
        for check in check_qos, check_filters, check_retained, check_session, check_will:
            check(server, version)
    for check in check_properties, check_options, check_shared:
        check(server)


# Malformed packets, and NATS


def check_malformed(node):
    bystander = Device(node)
    bystander.subscribe("alive")
    silent = Wire(node, V5, keep_alive=1)
    for data, code in [
        (packet(0x00), 0x81),
        (packet(0x36, string("a") + b"\0\1\0"), 0x81),  # QoS 3
        (packet(0x30, b"\0\1\xff\0"), 0x81),  # Not UTF-8
        (b"\x30\xff\xff\xff\xff", 0x81),
        (packet(0x82, b"\0\1\0" + string("a/#/b") + b"\0"), 0x81),
        (packet(0x10, string("MQTT") + b"\5\2\0\0\0\0\0"), 0x82),  # A second CONNECT
        (packet(0x32, string("a") + b"\0\0\0"), 0x82),  # The packet identifier 0
        (packet(0x30, string("") + b"\3\x23\0\1"), 0x82),  # An alias that is not set
        (packet(0x30, string("a/+") + b"\0"), 0x90),
        (packet(0x30, string("a") + b"\3\x23\xff\xff"), 0x94),
        (b"\x30\xff\xff\xff\x7f", 0x95),
    ]:
        expect(Wire(node, V5).refusal(data), [code])
    expect(Wire(node, V311).refusal(packet(0x30, string("a/+"))), [])
    for body, codes in [
        (b"\6\2\0\0" + string("a"), [1]),  # An unknown version
        (b"\4\0\0\0" + string(""), [2]),  # A persistent session without a client ID
        (b"\4\3\0\0" + string("a"), []),  # The reserved flag
        (b"\5\3\0\0\0" + string("a"), [0x81]),
        (b"\5\2\0\0\4\x15" + string("x") + string("a"), [0x8C]),  # Enhanced authentication
    ]:
        expect(Wire(node).refusal(packet(0x10, string("MQTT") + body)), codes)
    expect(Wire(node).refusal(b"CONNECT {}\r\n"), [])
    replaced = Wire(node, V5, "twice")
    Device(node, "twice")
    expect(replaced.refusal(), [0x8E])
    expect(silent.refusal(), [0x8D])
    expect(bystander.publish("alive", b"\xff", PayloadFormatIndicator=1), 0x99)
    bystander.publish("alive", "yes")
    bystander.expect("alive", "yes")


def header_lines(message):
    return message[2].split("\r\n")[1:-2]


def check_nats(node):
    client, device = admitted(node), Device(node)
    expect(client.perform("SUB up.> 1"), "PONG")
    device.subscribe("down/#")
    device.publish("up/a.b/", "ask", ResponseTopic="down/answer", UserProperty=[("unit", "C"), ("Nats-TTL", "1")])
    message = client.next()
    expect((message[0], message[1], message[3]), ("up.a//b./", "down.answer", b"ask"))
    assert {"Nmqtt-Pub: 1", "unit: C", "Mqtt-User-Property: =Nats-TTL 1"} <= set(header_lines(message)), message
    client.publish(message[1], b"answer")
    device.expect("down/answer", "answer", qos=0)

    client.publish("down.not/a/topic")
    block = "NATS/1.0\r\ntrace: 7\r\nContent-Type: text/plain\r\nNmqtt-Pub: 2\r\n\r\n"
    client.send(f"HPUB down.ask up.answer {len(block)} {len(block) + 3}\r\n{block}ask\r\n")
    found = device.expect("down/ask", "ask", qos=0).properties
    expect((found.UserProperty, found.ContentType), ([("trace", "7")], "text/plain"))
    device.publish(found.ResponseTopic, "answer", 0)
    expect(client.next()[::3], ("up.answer", b"answer"))

    # A message ID removes duplicates from the capturing topic, and from nothing else.
    client.request("$JS.API.STREAM.CREATE.stored", json.dumps({"name": "stored", "subjects": ["stored.>"]}))
    device.subscribe("stored/#")
    for payload in "12":
        device.publish("stored/a", payload, retain=True, UserProperty=("Nats-Msg-Id", "same"))
        device.expect("stored/a", payload)
    device.subscribe("stored/#")
    device.expect("stored/a", "2", retain=True)
    device.publish("stored/b", "3", 2)
    expect(json.loads(client.request("$JS.API.STREAM.INFO.stored"))["state"]["messages"], 2)


def check_private_subjects(node):
    spy = Device(node)
    for pattern in "_W_/#", "$JS/#", "+/msgs/#", "after":
        spy.subscribe(pattern, 0)
    expect(spy.subscribe("$MQTT/#", 0), NOT_AUTHORIZED)
    for topic in "$MQTT/msgs/a", "$MQTT/sessions/client/a", "_W_/a/0":
        expect(spy.publish(topic), NOT_AUTHORIZED)
    device = Device(node)
    device.subscribe("private")
    device.publish("private", "x")
    device.expect("private", "x")
    device.publish("after", "x")
    while (topic := spy.next().topic) != "after":
        assert topic.startswith("$JS/EVENT/"), topic


def protocol():
    if reference := os.environ.get("REFERENCE"):
        port = free_port()
        with Node("mosquitto", [reference, "-p", port], {"mqtt_port": port}) as server:
            eventually(lambda: socket.create_connection(("127.0.0.1", port)))
            return check_specifications(server)
    with broker() as cluster:
        node = cluster.first
        for check in check_specifications, check_malformed, check_private_subjects, check_nats:
            check(node)


# Transports


def check_tools(node, version, *options):
    """Sends a retained message from mosquitto_pub to mosquitto_sub."""
    shared = ["-h", "127.0.0.1", "-p", str(node.mqtt), "-V", version, "-t", "tools/" + version, "-q", "2", *options]
    subprocess.run(["mosquitto_pub", *shared, "-r", "-m", "hello"], check=True, timeout=PATIENCE)
    reader = spawn("mosquitto_sub", *shared, "-C", 1, "-F", "%q %r %p", stdout=subprocess.PIPE)
    expect(reader.communicate(timeout=PATIENCE)[0], b"2 1 hello\n")


def check_transports(node, **options):
    large = "x" * 100_000
    for version in VERSIONS:
        devices = [Device(node, version=version, websocket=choice, **options) for choice in (False, True)]
        for sender, reader in devices, devices[::-1]:
            reader.subscribe("large")
            sender.publish("large", large)
            assert reader.next().payload.decode() == large
            reader.unsubscribe("large")


def transports():
    with broker() as cluster:
        node = cluster.first
        check_transports(node)
        for version in "31", "311", "5":
            check_tools(node, version)
    alice = {"certfile": "certs/alice.pem", "keyfile": "certs/alice.key"}
    files = "ca_file: certs/ca.pem, cert_file: certs/n1.pem, key_file: certs/n1.key"
    users = '{ user: alice, certificate: "CN=alice" }, { user: bob, password: p }'
    with broker(f"tls: {{ {files}, timeout: 1m, http: false }}\nauthorization: {{ users: [{users}] }}\n") as cluster:
        node = cluster.first
        check_transports(node, tls=alice)
        anonymous = {"certfile": None}
        expect(Device(node, tls=anonymous, login=("bob", "p")).code, 0)
        expect(Device(node, tls=anonymous).code, 0x86)
        trust = ["--cafile", "certs/ca.pem"]
        check_tools(node, "311", *trust, "-u", "bob", "-P", "p")
        check_tools(node, "5", *trust, "--cert", alice["certfile"], "--key", alice["keyfile"])


# Users and accounts

USERS = """
accounts:
  - { name: shop, exports: [{ stream: "orders.>" }] }
  - { name: billing, imports: [{ stream: { account: shop, subject: "orders.>" }, prefix: shop }] }
  - { name: plain, jetstream: false }
authorization:
  users:
    - { user: ann, password: p }
    - { user: robot, token: t0ken }
    - user: guest
      password: p
      permissions: { publish: { deny: "in.secret.>" }, subscribe: { deny: "in.secret.>" } }
    - { user: sensor, password: p, permissions: { publish: "in.open.*", subscribe: "in.open.>" } }
    - { user: later, password: p, permissions: { subscribe: { deny: [DENIED] } } }
    - { user: shop, password: p, account: shop }
    - { user: billing, password: p, account: billing }
    - { user: plain, password: p, account: plain }
"""


def user(node, name, client_id="", **options):
    return Device(node, client_id, login=(name, "p"), **options)


def check_logins(node):
    for version, refused in (V311, NOT_AUTHORIZED), (V5, 0x86):
        for login, code in (("ann", "p"), 0), (("any", "t0ken"), 0), (("ann", "t0ken"), refused), (None, refused):
            for websocket in False, True:
                expect(Device(node, version=version, login=login, websocket=websocket).code, code)
    expect(user(node, "plain").code, 0x88)


def check_publish_rules(node):
    ann = user(node, "ann")
    ann.subscribe("in/#")
    for name in "guest", "sensor":
        device = user(node, name)
        device.publish("in/secret/a", "x", 0)
        for topic in "in/secret/a", "$MQTT/msgs/in/secret/a", "$MQTT/rmsgs/in/secret/a":
            expect(device.publish(topic, "x", retain=True), NOT_AUTHORIZED)
        expect(user(node, name, will=("in/secret/a", "x")).code, NOT_AUTHORIZED)
        old = user(node, name, version=V311)
        old.client.publish("in/secret/a", "x", 1)
        old.end()
        client = admitted(node, user=name, **{"pass": "p"})
        for subject in "$MQTT.msgs.in.secret.a", "$MQTT.rmsgs.in.secret.a", "$MQTT.sessions.client.a":
            expect(client.perform(f"PUB {subject} 0\r\n"), f'Permissions Violation for Publish to "{subject}"')
            client.ready()
        client.perform("PUB in.secret/a 0\r\n")
        device.publish("in/open/a", name)
        ann.expect("in/open/a", name)
    ann.disconnect()


def check_subscribe_rules(node):
    ann = user(node, "ann", "same", keeps=True)
    for topic in "in/secret/kept", "in/open/kept":
        ann.publish(topic, "x", retain=True)
    sensor, guest = user(node, "sensor"), user(node, "guest", "same", keeps=True)
    expect(guest.is_resumed, False)
    expect([sensor.subscribe(pattern) for pattern in ("in/#", "in/secret/a")], [NOT_AUTHORIZED] * 2)
    expect([guest.subscribe(pattern) for pattern in ("in/secret/#", "$share/g/in/secret/a")], [NOT_AUTHORIZED] * 2)
    expect(user(node, "guest", version=V311).subscribe("in/secret/a"), 0x80)
    member, client = user(node, "guest"), admitted(node, user="guest", **{"pass": "p"})
    member.subscribe("$share/g/in/#")
    expect(client.perform("SUB $MQTT.> 1\r\nSUB *.*.in.> 2"), "PONG")
    guest.subscribe("in/#")
    guest.expect("in/open/kept", "x", retain=True)
    for qos in 0, 1:
        for topic in "in/secret/a", "in/open/a":
            ann.publish(topic, "live", qos)
        for device in guest, member:
            device.expect("in/open/a", "live", qos)
    guest.disconnect()
    for topic in "in/secret/a", "in/open/a":
        ann.publish(topic, "queued")
    assert not client.has_message()
    for topic in "$MQTT_msgs", "$MQTT_rmsgs", "$MQTT_sessions":
        consumer = {"stream_name": topic, "config": {"ack_policy": "explicit"}}
        for endpoint, body in ("STREAM.MSG.GET", {"seq": 1}), ("CONSUMER.CREATE", consumer):
            expect(json.loads(client.request(f"$JS.API.{endpoint}.{topic}", json.dumps(body)))["error"]["code"], 403)
    expect(client.request("$JS.API.DIRECT.GET.$MQTT_rmsgs.$MQTT.rmsgs.in.secret.kept"), "")
    user(node, "guest", "same", keeps=True).expect("in/open/a", "queued")


def check_accounts(node):
    ann, shop, billing = (user(node, name, "till") for name in ("ann", "shop", "billing"))
    shop.publish("stock", "kept", retain=True)
    ann.subscribe("stock")
    billing.subscribe("#")
    shop.publish("stock", "live")
    shop.publish("orders/1", "imported")
    billing.expect("shop/orders/1", "imported", qos=0)
    for device in ann, billing:
        device.publish("stock", "own")
        device.expect("stock", "own")


def check_reload(cluster):
    node = cluster.first
    ann, away, connected = user(node, "ann"), user(node, "later", "away", keeps=True), user(node, "later")
    for device in away, connected:
        for topic in "news/a", "news/b":
            device.subscribe(topic)
    away.disconnect()
    ann.publish("news/a", "before")
    connected.expect("news/a", "before")
    removed = user(node, "sensor")
    cluster.reload(USERS.replace("DENIED", "news.a").replace("user: sensor", "user: other"))
    expect(removed.end(), NOT_AUTHORIZED)
    for topic in "news/a", "news/b":
        ann.publish(topic, "after")
    for device in connected, user(node, "later", "away", keeps=True):
        device.expect("news/b", "after")


def users():
    with broker(USERS) as cluster:
        node = cluster.first
        for check in check_logins, check_publish_rules, check_subscribe_rules, check_accounts:
            check(node)
        check_reload(cluster)


def check_bearer_tokens():
    operator, system, team = Key("operator"), Key("account"), Key("account")
    storage = {"mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}
    preloaded = {system.public: operator.account(system), team.public: operator.account(team, limits=storage)}
    trusted = operator.issue("operator", operator.public, {"system_account": system.public})
    with broker(f"operator: {trusted}\nresolver: memory\nresolver_preload: {json.dumps(preloaded)}\n") as cluster:
        node = cluster.first
        bearer = {"bearer_token": True}
        device = Device(node, login=("any", team.user(bearer | {"pub": {"allow": ["own"]}}).jwt))
        expect((device.publish("own"), device.publish("other")), (True, NOT_AUTHORIZED))
        for key, code in [
            (team.user(bearer | {"allowed_connection_types": ["MQTT"]}), 0),
            (team.user(bearer | {"allowed_connection_types": ["STANDARD"]}), 0x86),
            (team.user(), 0x86),
            (Key("account").user(bearer), 0x86),
        ]:
            expect(Device(node, login=("any", key.jwt)).code, code)


def check_callout():
    issuer = Key("account")
    callout = f"auth_callout: {{ issuer: {issuer.public}, auth_users: [auth] }}"
    with broker(f"authorization: {{ users: [{{ user: auth, password: p }}], {callout} }}\n") as cluster:
        node = cluster.first
        service = admitted(node, user="auth", **{"pass": "p"})
        expect(service.perform("SUB $SYS.REQ.USER.AUTH 1"), "PONG")
        # The second connection of the same user resumes the session, although its NKey is new.
        for is_resumed in 0, 1:
            wire = Wire(node)
            login = string("id") + string("ann") + string("s")
            wire.socket.sendall(packet(0x10, string("MQTT") + b"\4\xc0\0\0" + login))
            _, reply, _, payload = service.next()
            request = claims_of(payload.decode())
            options, key = request["nats"]["connect_opts"], request["nats"]["user_nkey"]
            expect((options["user"], options["pass"]), ("ann", "s"))
            verdict = {"jwt": issuer.user(subject=key, aud="$G", name="ann").jwt}
            service.publish(reply, issuer.issue("authorization_response", key, verdict, aud=request["iss"]).encode())
            expect(wire.next(), (0x20, bytes([is_resumed, 0])))


def tokens():
    check_bearer_tokens()
    check_callout()


if __name__ == "__main__":
    with scratch_directory("wiber-mqtt-"):
        {"protocol": protocol, "transports": transports, "users": users, "tokens": tokens}[sys.argv[1]]()
