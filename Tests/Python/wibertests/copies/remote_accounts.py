"""Moves two accounts of a nats-server, of which one copies a stream of the other."""

import subprocess

from wibertests.copies.remote_setup import (
    BINARY,
    PORTS,
    WIBER,
    add_to_configuration,
    api,
    connect,
    create,
    messages,
    until,
)
from wibertests.rig.nodes import NATSServer
from wibertests.rig.tasks import run_async

OLD = f"nats://127.0.0.1:{PORTS[0]}"
SETTINGS = f"""
    listen: 127.0.0.1:{PORTS[0]}
    jetstream {{ store_dir: old }}
    accounts {{
      shop {{
        jetstream: enabled, users: [{{ user: shop, password: pw }}]
        exports: [
          {{ service: "$JS.API.CONSUMER.>", response: stream }}, {{ stream: "deliver.>" }}
          {{ service: "$JS.FC.>" }}
        ]
      }}
      audit {{
        jetstream: enabled, users: [{{ user: audit, password: pw }}]
        imports: [
          {{ service: {{ account: shop, subject: "$JS.API.CONSUMER.>" }}, to: "shop.API.CONSUMER.>" }}
          {{ stream: {{ account: shop, subject: "deliver.>" }} }}
          {{ service: {{ account: shop, subject: "$JS.FC.>" }} }}
        ]
      }}
    }}
"""
ORIGIN = {"name": "ORDERS", "external": {"api": "shop.API", "deliver": "deliver.audit"}}


def migrate(step, remote, user, *options):
    command = [BINARY, "migrate", step, remote, "--config", "cluster.yaml", *options]
    return subprocess.run(command + ["--server", WIBER[0], "--token", user], capture_output=True, text=True)


async def await_copies(client, expected):
    for stream in ("MIRROR", "ALL"):

        async def is_complete():
            return [message["subject"] for message in await messages(client, stream)] == expected

        await until(f"the copies in {stream}", is_complete, 30)


async def main():
    NATSServer("old", SETTINGS, is_complete=True).start()
    add_to_configuration(
        "remotes:\n"
        + "".join(
            f"  - {{ name: old-{name}, account: {name}, urls: ['{OLD}'], user: {name}, password: pw }}\n"
            for name in ("shop", "audit")
        )
    )
    shop, audit = [await connect(OLD, user=name, password="pw") for name in ("shop", "audit")]
    await create(shop, "ORDERS", subjects=["orders.*"])
    await create(audit, "MIRROR", mirror=ORIGIN)
    await create(audit, "ALL", sources=[ORIGIN])
    for subject in ("orders.1", "orders.2"):
        await shop.request(subject, b"x", timeout=10)
    await await_copies(audit, ["orders.1", "orders.2"])

    assert "belongs to the account shop" in migrate("plan", "old-shop", "audit").stderr
    assert "--keep-import 'shop.API'" in migrate("plan", "old-audit", "audit").stdout
    for name in ("shop", "audit"):
        result = migrate("finish", f"old-{name}", name, "--keep-import", "shop.API")
        assert result.returncode == 0, result

    shop, audit = [await connect(WIBER, token=name) for name in ("shop", "audit")]
    assert (await api(shop, "STREAM.NAMES"))["streams"] == ["ORDERS"]
    await shop.request("orders.3", b"x", timeout=10)
    await await_copies(audit, ["orders.1", "orders.2", "orders.3"])


run_async(main())
