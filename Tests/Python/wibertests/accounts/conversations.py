"""The conversations of differential.py, among the accounts of accounts.conf."""

import json
import re
import time

ALL = []
# The prefix under which APP imports the JetStream API of SHOP.
API = "JS.shop.API"


def conversation(function):
    ALL.append(function)
    return function


def fill(shop, names="ab"):
    shop.prepare("$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
    shop.store(names)


def until(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.02)


# Core messages


@conversation
def isolation(server):
    members = server.login("shop", "app", "edge", "other", None)
    subscriptions = [(member.listen(">"), member.listen("x", "q")) for member in members[:4]]
    for member in members:
        member.say("x", f"from {member.user}")
    for member, sids in zip(members, subscriptions):
        for sid in sids:
            member.heard(sid)


@conversation
def logins(server):
    for login in ("nobody", "SHOP"):
        (member,) = server.login(login)
        try:
            member.flush()
        except ConnectionError as error:
            member.note(str(error))


@conversation
def stream_imports(server):
    shop, app, edge, other = server.login("shop", "app", "edge", "other")
    listeners = [(member, member.listen(">")) for member in (shop, app, edge, other)]
    listeners.append((app, app.listen("shop.news.*", "q")))
    for subject in ("news.a", "news.a.b", "news", "pair.1.2", "for.APP.x.y", "for.EDGE.x"):
        shop.say(subject, "text")
    shop.say("news.b", "text", reply="answer", headers={"Color": "red"})
    # Nothing flows back, and an importer's own messages reach its own importers.
    app.say("shop.news.c", "text")
    app.say("answer", "text")
    for member, sid in listeners:
        member.heard(sid)


@conversation
def singleton_and_stream_replies(server):
    shop, app = server.login("shop", "app")
    for exported, local in (("price.*", "cost.tea"), ("price.*", "old.tea"), ("list", "list")):
        service = shop.listen(exported)
        inbox = app.ask(local, "question")
        (request,) = shop.read(service)
        for body in ("one", "two"):
            shop.publish(request.reply, body, headers={"Part": body})
        shop.unsubscribe(service)
        shop.flush()
        app.heard(inbox)


@conversation
def reply_subjects_belong_to_the_exporter(server):
    shop, app, other = server.login("shop", "app", "other")
    service = shop.listen("price.*")
    inbox = app.ask("cost.tea")
    (request,) = shop.read(service)
    other.say(request.reply, "forged")
    shop.say(f"inbox.{inbox}", "guessed")
    shop.say(request.reply, "real")
    app.heard(inbox)


@conversation
def chained_services(server):
    shop, edge = server.login("shop", "edge")
    service = shop.listen("price.*", "workers")
    inbox = edge.ask("far.tea", "question")
    shop.say(shop.read(service)[0].reply, "answer")
    edge.heard(inbox)


@conversation
def no_responders(server):
    shop, app, edge, other = server.login("shop", "app", "edge", "other")
    app.request("cost.tea")
    edge.request("far.tea")
    service = shop.listen("price.*")
    other.request("price.tea")
    app.request("price.tea")
    shop.heard(service)


@conversation
def request_info(server):
    shop, app = server.login("shop", "app")
    services = [shop.listen("price.*"), shop.listen("who")]
    for subject in ("cost.tea", "who"):
        app.say(subject, "without a reply subject")
        app.say(subject, "with a header", "answer", {"Color": "red"})
        app.say(subject, "forged", "answer", {"Nats-Request-Info": '{"acc":"SYS"}'})
    for sid in services:
        shop.heard(sid)


# JetStream


@conversation
def streams_are_isolated(server):
    shop, app, other = server.login("shop", "app", "other")
    fill(shop)
    other.api("STREAM.NAMES")
    other.api("STREAM.INFO.S")
    other.api("STREAM.DELETE.S")
    other.request("s.a", "text")
    other.request(f"{API}.STREAM.NAMES")
    app.api("STREAM.NAMES")
    fill(other, "z")
    for member in (shop, other):
        member.api("STREAM.MSG.GET.S", {"last_by_subj": "s.*"})


@conversation
def jetstream_disabled(server):
    for member in server.login("edge", "sys"):
        member.api("INFO")
    (edge,) = server.login("edge")
    edge.api("STREAM.CREATE.S", {"name": "S"})
    edge.api("STREAM.NAMES")


@conversation
def streams_capture_imports(server):
    shop, app = server.login("shop", "app")
    shop.prepare("$JS.API.STREAM.CREATE.O", {"name": "O", "subjects": ["order.>"]})
    app.prepare("$JS.API.STREAM.CREATE.N", {"name": "N", "subjects": ["shop.news.>"]})
    app.request("buy.tea", "one")
    for _ in range(2):
        app.request("buy.tea", "two", {"Nats-Msg-Id": "2"})
    for sequence in (1, 2):
        shop.api("STREAM.MSG.GET.O", {"seq": sequence})
    shop.say("news.a", "text")
    until(lambda: app.quietly("$JS.API.STREAM.INFO.N")["state"]["messages"])
    app.api("STREAM.MSG.GET.N", {"seq": 1})


@conversation
def imported_api(server):
    shop, app = server.login("shop", "app")
    app.request(f"{API}.STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
    shop.store("ab")
    app.request(f"{API}.STREAM.NAMES")
    app.request(f"{API}.STREAM.MSG.GET.S", {"seq": 2})
    app.request(f"{API}.STREAM.INFO.MISSING")
    app.api("STREAM.NAMES")
    app.request(f"{API}.STREAM.DELETE.S")
    shop.api("STREAM.NAMES")


@conversation
def imported_pull_consumer(server):
    shop, app = server.login("shop", "app")
    fill(shop)
    subject, body = app.creation("C", "", {})
    app.prepare(f"{API}.{subject}", body)
    inbox = app.ask(f"{API}.CONSUMER.MSG.NEXT.S.C", {"batch": 3, "expires": 200_000_000})
    first, _, _ = app.read(inbox, 3)
    app.ack(first)
    until(lambda: shop.quietly("$JS.API.CONSUMER.INFO.S.C")["num_ack_pending"] == 1)
    # A request that waits gets a later message.
    inbox = app.ask(f"{API}.CONSUMER.MSG.NEXT.S.C", {"batch": 1})
    until(lambda: shop.quietly("$JS.API.CONSUMER.INFO.S.C")["num_waiting"])
    shop.store("c")
    app.read(inbox)
    shop.state()


@conversation
def imported_push_consumer(server):
    shop, app = server.login("shop", "app")
    fill(shop)
    deliveries = app.listen("deliver.app")
    subject, body = app.creation("C", "", {"deliver_subject": "deliver.app"})
    app.prepare(f"{API}.{subject}", body)
    app.ack(app.read(deliveries, 2)[0])
    until(lambda: shop.quietly("$JS.API.CONSUMER.INFO.S.C")["num_ack_pending"] == 1)
    shop.store("c")
    app.read(deliveries)
    shop.state()


@conversation
def imported_bucket(server):
    (app,) = server.login("app")
    bucket = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1}
    app.prepare(f"{API}.STREAM.CREATE.KV_b", bucket | {"allow_direct": True})
    for expected in "001":
        app.request(f"{API}.$KV.b.k", "v", {"Nats-Expected-Last-Subject-Sequence": expected})
    app.request(f"{API}.DIRECT.GET.KV_b.$KV.b.missing")
    found = app.next(app.ask(f"{API}.DIRECT.GET.KV_b.$KV.b.k"))
    del found.headers["Nats-Time-Stamp"]
    app.note(f"{json.dumps(found.headers, sort_keys=True)} {found.payload}")


@conversation
def mirror_and_source(server):
    shop, app = server.login("shop", "app")
    fill(shop)
    origin = {"name": "S", "external": {"api": API, "deliver": "deliver.copies"}}
    app.prepare("$JS.API.STREAM.CREATE.M", {"name": "M", "mirror": origin})
    sources = [origin | {"filter_subject": "s.b"}]
    app.prepare("$JS.API.STREAM.CREATE.T", {"name": "T", "sources": sources})
    shop.store("b")
    for name, count in (("M", 3), ("T", 2)):
        until(lambda: app.quietly(f"$JS.API.STREAM.INFO.{name}")["state"]["messages"] == count)
        for sequence in range(1, count + 1):
            stored = app.prepare(f"$JS.API.STREAM.MSG.GET.{name}", {"seq": sequence})["message"]
            app.note(f"{name} {stored['seq']} {stored['subject']} {stored['data']}")


# This one comes last, because it changes the accounts.


@conversation
def reload(server):
    def change(text):
        user = re.search(r".*# Moved by the reload.\n", text)[0]
        text = re.sub(r".*# (Withdrawn|Moved) by the reload.\n", "", text)
        return re.sub(r"(?= *\{ user: other)", user, text, count=1)

    shop, app, other, mover = server.login("shop", "app", "other", "mover")
    listeners = [(app, app.listen(subject)) for subject in ("flash", "shop.>", "moved")]
    listeners += [(shop, shop.listen("quote")), (other, other.listen("moved"))]

    def talk():
        shop.say("flash", "text")
        shop.say("news.a", "text")
        mover.say("moved", "text")
        inbox = app.ask("quote")
        app.flush()
        for member, sid in listeners + [(app, inbox)]:
            member.heard(sid)

    def is_withdrawn():
        shop.publish("flash")
        shop.flush()
        app.flush()
        return not app.next(listeners[0][1], 0)

    talk()
    server.reload(change)
    try:
        mover.next(mover.subscribe())
    except ConnectionError as error:
        mover.note(str(error))
    until(is_withdrawn)
    (mover,) = server.login("mover")
    talk()
