"""The rows of docs/reference/feature-table.md: each kind of state, and how to tell that it works.

`fill` creates the state. After a move, feature_table.py compares the settings, messages and consumers, and then calls
`use`. `covers` names the settings of topics and consumers in the Swift code that belong to the row. FeatureRowTests
fails for a setting that no row covers.
"""

import asyncio

from wibertests.mqtt.peers import V311, Device
from wibertests.recovery.sites import HOUR, add_consumer, api, messages, publish, pull, until
from wibertests.rig.checks import expect

FEATURES = []


class Feature:
    covers = None
    # The settings of each stream by its name. A stream without `subjects` or an origin gets `<name>.>`.
    streams = {}
    # The settings of each consumer by its stream and its name.
    consumers = {}
    # The streams that a client library or the server creates.
    others = ()
    is_in_nats = True

    def __init_subclass__(cls):
        FEATURES.append(cls())

    @property
    def names(self):
        return [*self.streams, *self.others]

    @property
    def subject(self):
        """A subject on which the feature takes messages."""
        return f"{self.names[0]}.device"

    async def declare(self, client, **metadata):
        """Creates the streams and consumers, as an application does at each start."""
        for name, settings in self.streams.items():
            subjects = {} if {"mirror", "sources"} & set(settings) else {"subjects": [f"{name}.>"]}
            config = {"name": name, **subjects, **settings}
            if metadata:
                config["metadata"] = config.get("metadata", {}) | metadata
            await api(client, f"STREAM.CREATE.{name}", config)
        for (stream, name), settings in self.consumers.items():
            await add_consumer(client, stream, name, **settings)

    async def fill(self, client):
        for number in range(1, 6):
            await publish(client, f"{self.names[0]}.{number % 2}", str(number), Color="grün")

    async def use(self, client):
        last = (await api(client, f"STREAM.INFO.{self.names[0]}"))["state"]["last_seq"]
        expect((await publish(client, self.subject, "next")).seq, last + 1)


async def await_count(client, stream, count):
    async def is_reached():
        return len(await messages(client, stream)) == count

    await until(f"{count} messages in {stream}", is_reached)


class Messages(Feature):
    """Messages and limits"""

    covers = """account name description subjects replicas replicaGoal placement quota retention maxAge maxBytes
        maxMessages ownSubject stream discardsNew messageSizeMax sendsNoAcks deniesDelete deniesPurge firstSequence
        metadata overhead storesSubjects consumersMax consumerInactiveThreshold consumerAckPendingMax allowsDirectGet
        inheritedSubjects isAsynchronous raisedMaxBytes statedMaxBytes compression"""
    streams = {
        "plain": {
            "description": "orders", "max_age": 24 * HOUR, "max_bytes": 10**6, "max_msgs": 100, "discard": "new",
            "max_msg_size": 10**4, "deny_purge": True, "deny_delete": True, "first_seq": 1000, "max_consumers": 5,
            "metadata": {"team": "a"}, "allow_direct": True, "compression": "s2",
            "consumer_limits": {"max_ack_pending": 50},
        }
    }  # fmt: skip


class Deletions(Feature):
    """Deleted and purged messages"""

    streams = {"gaps": {}}

    async def fill(self, client):
        await super().fill(client)
        await api(client, "STREAM.PURGE.gaps", {"seq": 2})
        for sequence in 3, 5:
            await api(client, "STREAM.MSG.DELETE.gaps", {"seq": sequence, "no_erase": sequence == 3})


class Memory(Feature):
    """Memory storage"""

    covers = "isMemory"
    streams = {"memory": {"storage": "memory"}}


class Sealed(Feature):
    """Sealed topics"""

    covers = "isSealed"
    others = ("sealed",)

    async def fill(self, client):
        await api(client, "STREAM.CREATE.sealed", {"name": "sealed", "subjects": ["sealed.>"]})
        await super().fill(client)
        await api(client, "STREAM.UPDATE.sealed", {"name": "sealed", "subjects": ["sealed.>"], "sealed": True})

    async def use(self, client):
        assert b"sealed" in (await client.request("sealed.1", b"", timeout=20)).data


class Holds(Feature):
    """Retention holds and idle deletion"""

    covers, is_in_nats = "keepFrom deleteAfterIdle", False
    streams = {"held": {"max_msgs": 2, "metadata": {"wiber.keep_from": "2", "wiber.delete_after_idle": "24h0m0s"}}}

    async def fill(self, client):
        await super().fill(client)
        await await_count(client, "held", 4)


class IDs(Feature):
    """Message IDs"""

    covers = "dedupKey dedupWindow"
    streams = {"ids": {"duplicate_window": HOUR}}

    async def fill(self, client):
        await publish(client, "ids.a", Nats_Msg_Id="first")

    async def use(self, client):
        assert (await publish(client, "ids.a", Nats_Msg_Id="first")).duplicate


class Consumers(Feature):
    """Consumers and their acknowledgements"""

    covers = """isDurable deliverPolicy startSequence startTime ackPolicy ackWait deliveriesMax backoff ackPendingMax
        filterSubject filterSubjects replayPolicy sampleFrequency sendsHeadersOnly pull priority push
        inactiveThreshold usesMemoryStorage pauseUntil"""
    streams = {"read": {}}
    consumers = {
        ("read", "gap"): {"max_deliver": 5},
        ("read", "even"): {"filter_subjects": ["read.0"], "deliver_policy": "by_start_sequence", "opt_start_seq": 2},
        ("read", "push"): {"deliver_subject": "out", "deliver_group": "g", "pause_until": "2200-01-01T00:00:00Z"},
        ("read", "pinned"): {"priority_groups": ["a"], "priority_policy": "overflow", "inactive_threshold": HOUR},
    }

    async def fill(self, client):
        await super().fill(client)
        first, _, third = await pull(client, "read", "gap", 3)
        for message in first, third:
            await message.ack_sync(timeout=20)

    async def use(self, client):
        expect([message.data for message in await pull(client, "read", "gap", 2)], [b"4", b"5"])
        expect([message.data for message in await pull(client, "read", "even", 2)], [b"2", b"4"])


class Jobs(Feature):
    """Work queues, with the IDs of finished jobs"""

    covers = "retentionPolicy"
    streams = {"jobs": {"retention": "workqueue", "duplicate_window": HOUR}}
    consumers = {("jobs", "workers"): {}}

    async def fill(self, client):
        for text in "123":
            await publish(client, "jobs.run", text, Nats_Msg_Id=text)
        await (await pull(client, "jobs", "workers", 1))[0].ack_sync(timeout=20)
        await await_count(client, "jobs", 2)

    async def use(self, client):
        await (await pull(client, "jobs", "workers", 1))[0].ack_sync(timeout=20)
        await await_count(client, "jobs", 1)
        if not (await publish(client, "jobs.run", "1", Nats_Msg_Id="1")).duplicate:
            return "does not reveal the IDs"


class Interest(Feature):
    """Interest retention"""

    streams = {"news": {"retention": "interest"}}
    consumers = {("news", "fast"): {}, ("news", "slow"): {}}

    async def fill(self, client):
        await super().fill(client)
        for message in await pull(client, "news", "fast", 5):
            await message.ack_sync(timeout=20)

    async def use(self, client):
        await (await pull(client, "news", "slow", 1))[0].ack_sync(timeout=20)
        await await_count(client, "news", 4)


class Order(Feature):
    """Order by key and by event time"""

    covers, is_in_nats = "reorderWindow", False
    streams = {"keyed": {}}
    consumers = {
        ("keyed", "keys"): {"metadata": {"wiber.key": "subject"}},
        ("keyed", "times"): {"metadata": {"wiber.order": "event-time"}},
    }

    async def fill(self, client):
        await super().fill(client)
        await (await pull(client, "keyed", "keys", 1))[0].ack_sync(timeout=20)

    async def use(self, client):
        expect(sorted(message.data for message in await pull(client, "keyed", "keys", 2)), [b"2", b"3"])
        expect((await pull(client, "keyed", "times", 1))[0].data, b"1")


class Turns(Feature):
    """Turns among keys, with limits for each key"""

    is_in_nats = False
    streams = {"tenants": {}}
    limits = {"wiber.key.in_flight": "2", "wiber.key.rate": "100/s", "wiber.rate": "1000/s"}
    consumers = {("tenants", "fair"): {"metadata": {"wiber.key": "subject:2"} | limits}}

    async def fill(self, client):
        for tenant, text in zip("aaaabb", "123456"):
            await publish(client, f"tenants.{tenant}", text)
        for message in await pull(client, "tenants", "fair", 2):
            await message.ack_sync(timeout=20)

    async def use(self, client):
        expect([message.data for message in await pull(client, "tenants", "fair", 3)], [b"2", b"6", b"3"])


class Priorities(Feature):
    """Message priorities"""

    is_in_nats = False
    streams = {"ranked": {}}
    consumers = {("ranked", "urgent"): {"metadata": {"wiber.priorities": "true"}}}

    async def fill(self, client):
        for level in "low", "normal", "high":
            await publish(client, "ranked.a", level, Wiber_Priority=level)

    async def use(self, client):
        expect([message.data for message in await pull(client, "ranked", "urgent", 3)], [b"high", b"normal", b"low"])


class DeadLetters(Feature):
    """Dead letters"""

    is_in_nats = False
    streams = {"risky": {}, "dead": {}}
    consumers = {("risky", "work"): {"metadata": {"wiber.dlq": "dead"}}}

    async def fill(self, client):
        await super().fill(client)
        await self.terminate(client, 1)

    async def use(self, client):
        await self.terminate(client, 2)

    async def terminate(self, client, count):
        await (await pull(client, "risky", "work", 1))[0].term()
        await await_count(client, "dead", count)

        async def is_settled():
            return (await api(client, "CONSUMER.INFO.risky.work"))["num_ack_pending"] == 0

        await until("the end of the dead message", is_settled)


class Delays(Feature):
    """Delayed messages"""

    covers, is_in_nats = "isDelayQueue hasDelayQueue", False
    streams = {"later": {}}

    async def fill(self, client):
        await publish(client, "later.a", "now")
        expect((await publish(client, "later.a", "waiting", Wiber_Delay="24h")).seq, 1)

    async def use(self, client):
        await client.site.run("delayed", "reschedule", "later", "1", "1ms", user=client.login[0])
        await await_count(client, "later", 2)
        expect((await messages(client, "later"))[1]["data"], "d2FpdGluZw==")


class Schedules(Feature):
    """Schedules"""

    covers = "allowsSchedules"
    streams = {"cron": {"allow_msg_schedules": True}}

    async def fill(self, client):
        await publish(client, "cron.alarm", Nats_Schedule="@at 2200-01-01T00:00:00Z", Nats_Schedule_Target="cron.ring")

    async def use(self, client):
        await publish(client, "cron.ring", Nats_Schedule_Next="purge", Nats_Scheduler="cron.alarm")
        expect([message["subject"] for message in await messages(client, "cron")], ["cron.ring"])


class TimeToLive(Feature):
    """TTLs, and `Nats-TTL: never`"""

    covers = "allowsTimeToLive timeToLiveDefault deleteMarkerTimeToLive"
    streams = {"ttl": {"allow_msg_ttl": True, "max_age": 10**9, "duplicate_window": 10**9}}

    async def fill(self, client):
        await publish(client, "ttl.permanent", Nats_TTL="never")
        await self.use(client)

    async def use(self, client):
        await publish(client, "ttl.brief")
        await await_count(client, "ttl", 1)
        expect((await messages(client, "ttl"))[0]["subject"], "ttl.permanent")


class Counters(Feature):
    """Counters"""

    covers = "isCounter"
    streams = {"sums": {"allow_msg_counter": True}}

    async def fill(self, client):
        await publish(client, "sums.a", Nats_Incr="+41")

    async def use(self, client):
        expect((await publish(client, "sums.a", Nats_Incr="+1")).val, "42")


class Batches(Feature):
    """Atomic batches"""

    covers = "allowsAtomicBatches allowsFastIngest"
    streams = {"batches": {"allow_atomic": True}}

    async def fill(self, client):
        await client.publish("batches.a", b"1", headers={"Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1"})
        done = await publish(client, "batches.b", Nats_Batch_Id="b", Nats_Batch_Sequence="2", Nats_Batch_Commit="1")
        expect(done.count, 2)

    use = fill


class KeyValue(Feature):
    """Key-value buckets"""

    covers = "maxPerSubject discardsNewPerSubject allowsRollup"
    others, subject = ("KV_config",), "$KV.config.device"

    async def fill(self, client):
        bucket = await client.jetstream(timeout=20).create_key_value(bucket="config", history=2)
        for key, value in ("a", b"1"), ("a", b"2"), ("a", b"3"), ("b", b"1"):
            await bucket.put(key, value)
        await bucket.purge("b")

    async def use(self, client):
        bucket = await client.jetstream(timeout=20).key_value("config")
        await bucket.update("a", b"4", last=(await bucket.get("a")).revision)
        await await_count(client, "KV_config", 3)


class Objects(Feature):
    """Object stores"""

    others, subject = ("OBJ_files",), "$O.files.C.device"
    data = bytes(range(256)) * 1200

    async def fill(self, client):
        await (await client.jetstream(timeout=20).create_object_store("files")).put("file", self.data)

    async def use(self, client):
        store = await client.jetstream(timeout=20).object_store("files")
        assert (await store.get("file")).data == self.data


class Copies(Feature):
    """Mirrors and sources"""

    covers = "copying mirror sources isMirrorDirect"
    streams = {
        "origin": {"allow_direct": True},
        "mirror": {"mirror": {"name": "origin"}, "mirror_direct": True, "allow_direct": True},
        "merged": {"sources": [{"name": "origin"}]},
    }

    async def fill(self, client):
        await super().fill(client)
        await asyncio.gather(await_count(client, "mirror", 5), await_count(client, "merged", 5))

    async def use(self, client):
        await super().use(client)
        await asyncio.gather(await_count(client, "mirror", 6), await_count(client, "merged", 6))


class Republishing(Feature):
    """Subject transforms and republishing"""

    covers = "transform republish"
    streams = {
        "in": {"subject_transform": {"src": "in.>", "dest": "kept.>"}, "republish": {"src": ">", "dest": "echo.>"}}
    }

    async def use(self, client):
        echoes = await client.subscribe("echo.>")
        await super().use(client)
        expect((await echoes.next_msg(timeout=20)).subject, "echo.kept.device")


class Retained(Feature):
    """Retained MQTT messages"""

    others, subject = ("$MQTT_rmsgs",), None

    async def fill(self, client):
        device = Device(client.site, "sensor", V311, login=client.login)
        assert device.publish("room/1", "21", retain=True) is True
        device.disconnect()

    async def use(self, client):
        device = Device(client.site, "display", V311, login=client.login)
        device.subscribe("room/+")
        device.expect("room/1", "21", retain=True)
        device.disconnect()


class Sessions(Feature):
    """Persistent MQTT sessions"""

    others, subject = ("$MQTT_sessions", "$MQTT_msgs"), None

    async def fill(self, client):
        device = Device(client.site, "lamp", V311, keeps=True, login=client.login)
        device.subscribe("lamp/set")
        device.disconnect()
        switch = Device(client.site, "switch", V311, login=client.login)
        assert switch.publish("lamp/set", "on") is True
        switch.disconnect()

    async def use(self, client):
        device = Device(client.site, "lamp", V311, keeps=True, login=client.login)
        assert device.is_resumed
        device.expect("lamp/set", "on")
        device.disconnect()


# These settings are the state of the moves themselves, which the columns test.
MOVES = "restoredFrom phase localRetention borrowed startsParked fork saved"
