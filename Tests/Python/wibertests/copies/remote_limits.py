"""Plans the move of streams into an account that has no room for them."""

import subprocess

from wibertests.copies.remote_setup import BINARY, PORTS, WIBER, add_to_configuration, api, connect, create
from wibertests.rig.nodes import NATSServer
from wibertests.rig.tasks import run_async

OLD = f"nats://127.0.0.1:{PORTS[0]}"


def plan(*streams):
    command = [BINARY, "migrate", "plan", "old", "--config", "cluster.yaml", "--server", WIBER[0], "--token", "shop"]
    result = subprocess.run(command + [f"--stream={name}" for name in streams], capture_output=True, text=True)
    return result.returncode, " ".join((result.stdout + result.stderr).split())


async def main():
    NATSServer("old", f"listen: 127.0.0.1:{PORTS[0]}\njetstream {{ store_dir: old }}", is_complete=True).start()
    add_to_configuration(f"remotes: [{{ name: old, account: shop, urls: ['{OLD}'] }}]\n")
    old = await connect(OLD)
    for name in ["A", "B", "C", "LARGE", "BUSY", "EAGER"]:
        await create(old, name)
    await create(old, "TAGGED", placement={"tags": ["ssd"]})
    for _ in range(3):
        await old.request("LARGE", bytes(500_000), timeout=10)
    for stream, name, pending in [("BUSY", "x", 10), ("BUSY", "y", 10), ("EAGER", "x", 5000)]:
        config = {"durable_name": name, "ack_policy": "explicit", "max_ack_pending": pending}
        await api(old, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})

    assert plan("A", "B")[0] == 0, plan("A", "B")
    for streams, reason in [
        (["A", "B", "C"], "allows 2 topics"),
        (["LARGE"], "bytes on disk"),
        (["BUSY"], "allows 1 consumers"),
        (["EAGER"], "allows 500 unacknowledged"),
        (["TAGGED"], "Too few nodes have the tags"),
    ]:
        status, text = plan(*streams)
        assert status == 1 and reason in text, (streams, text)
    assert not (await api(await connect(WIBER, token="shop"), "STREAM.NAMES"))["streams"]


run_async(main())
