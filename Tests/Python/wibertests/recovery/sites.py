"""The clusters and requests that the tests of backups, migrations and standbys share."""

import asyncio
import json
import os
import subprocess
import time
import types

import nats

from wibertests.rig.checks import PATIENCE
from wibertests.rig.nodes import Cluster, NATSServer
from wibertests.rig.paths import BINARY

HOUR = 3600 * 10**9
ACCOUNTS = ["shop", "audit"]
SWITCHING = ["$JS.API.STANDBY.CLOSE", "$JS.API.STANDBY.USERS"]


class Site:
    """A Wiber cluster. Each account has a user of its name, and `ops` oversees the cluster.

    `follows` is another site, and the prefix of the users' names with which this site logs in there. The users
    `standby-` may copy their accounts, and the users `switch-` may also close them, and copy their users.
    """

    # Further keys of each remote.
    remote_keys = ()

    def __init__(self, name, nodes=1, follows=None, settings="", keys=()):
        self.name = name
        self.settings = settings
        self.cluster = Cluster(self.configuration(follows), nodes, keys=["mqtt_port", *keys], name=name).start()
        self.urls = self.cluster.urls
        self.mqtt = self.cluster.first.mqtt

    def follow(self, site, prefix=""):
        """Replaces the remotes of the running nodes, or removes them if `site` is `None`."""
        self.cluster.reload(self.configuration(site and (site, prefix)))

    def configuration(self, follows):
        users = [{"user": name, "password": "pw", "role": "operator", "account": name} for name in ACCOUNTS]
        copying = ["$JS.API.STREAM.NAMES", "$JS.API.STREAM.EXPORT.*"]
        for prefix, subjects in ("standby-", copying), ("switch-", [*copying, *SWITCHING]):
            permissions = {"subscribe": "_INBOX.>", "publish": subjects}
            users += [
                {"user": prefix + name, "password": "pw", "account": name, "permissions": permissions}
                for name in ACCOUNTS
            ]
        users.append({"user": "limited", "password": "pw", "account": "shop", "permissions": {"publish": "$JS.API.>"}})
        sections = {
            "auth_timeout": "1m",
            "accounts": [{"name": name} for name in ACCOUNTS],
            "authorization": {"users": users + [{"user": "ops", "password": "pw", "role": "admin"}]},
        }
        if follows:
            site, prefix = follows
            sections["remotes"] = [
                {
                    "name": f"{site.name}-{name}",
                    "account": name,
                    "urls": site.urls,
                    "user": prefix + name,
                    "password": "pw",
                    **dict(self.remote_keys),
                }
                for name in ACCOUNTS
            ]
        lines = [f"{key}: {json.dumps(value)}\n" for key, value in sections.items()]
        return "".join(lines) + self.settings

    async def run(self, *words, user="ops", status=0, data=None):
        """Runs `wiber` against this cluster, and returns its output and its errors."""
        login = {"WIBER_SERVER": ",".join(self.urls), "WIBER_USER": user, "WIBER_PASSWORD": "pw"}
        source = None if data is None else subprocess.PIPE
        process = await asyncio.create_subprocess_exec(
            BINARY, *words, env=os.environ | login, stdin=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        output = (await process.communicate(data))[0].decode()
        print(f"{self.name}$ wiber {' '.join(words)}\n{output}", flush=True)
        assert status in (None, process.returncode), output
        return output

    async def connect(self, account, **options):
        async def ignore(_):
            pass

        client = await nats.connect(
            self.urls,
            user=account,
            password="pw",
            error_cb=ignore,
            max_reconnect_attempts=-1,
            reconnect_time_wait=0.1,
            **options,
        )
        client.site, client.login = self, (account, "pw")
        return client


class ReferenceSite(Site):
    """A nats-server with the same accounts and users, and with MQTT."""

    def __init__(self, name):
        accounts = "".join(
            f"{name} {{ jetstream: enabled, users: [{{ user: {name}, password: pw }}] }}\n" for name in ACCOUNTS
        )
        settings = f"jetstream {{ store_dir: {name} }}\nmqtt {{ listen: 127.0.0.1:<mqtt_port> }}\n"
        server = NATSServer(name, settings + f"accounts {{ {accounts} }}\n").start().await_ready()
        self.name = name
        self.urls = [server.url]
        self.mqtt = server.mqtt


async def until(what, probe):
    """Polls until `probe` returns a true value, and returns that."""
    deadline, last = time.monotonic() + PATIENCE, None
    while time.monotonic() < deadline:
        try:
            if last := await probe():
                return last
        except (TimeoutError, nats.errors.Error, AssertionError) as error:
            last = error
        await asyncio.sleep(0.05)
    raise AssertionError(f"{what} did not happen: {last!r}")


async def ask(client, endpoint, query=None):
    body = b"" if query is None else json.dumps(query).encode()
    return json.loads((await client.request(f"$JS.API.{endpoint}", body, timeout=20)).data)


async def api(client, endpoint, query=None):
    response = await ask(client, endpoint, query)
    assert "error" not in response, (endpoint, response)
    return response


async def publish(client, subject, text="", **headers):
    """Returns the acknowledgement. An underscore in the name of a header stands for a hyphen."""
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    reply = json.loads((await client.request(subject, text.encode(), timeout=20, headers=headers or None)).data)
    assert "error" not in reply, (subject, reply)
    return types.SimpleNamespace(**{"duplicate": False} | reply)


async def messages(client, stream):
    """Returns all stored fields of a stream's messages."""
    found = []
    while True:
        query = {"seq": found[-1]["seq"] + 1 if found else 1, "next_by_subj": ">"}
        response = await ask(client, f"STREAM.MSG.GET.{stream}", query)
        if "message" not in response:
            assert response["error"]["err_code"] == 10037, (stream, response)
            return found
        found.append(response["message"])


async def add_consumer(client, stream, name, **settings):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR, **settings}
    await api(client, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config, "action": "create"})


async def pull(client, stream, consumer, count):
    subscription = await client.subscribe(client.new_inbox())
    await client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", b"%d" % count, reply=subscription.subject)
    found = [await subscription.next_msg(timeout=PATIENCE) for _ in range(count)]
    await subscription.unsubscribe()
    return found
