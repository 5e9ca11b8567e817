"""Moves a consumer with a paused key to another account, as a user who may take no snapshot."""

import subprocess

from wibertests.copies.remote_setup import BINARY, WIBER, add_to_configuration, api, connect, create, until
from wibertests.rig.tasks import run_async


def finish():
    command = [BINARY, "migrate", "finish", "old", "--config", "cluster.yaml"]
    return subprocess.run(command + ["--server", WIBER[0], "--token", "new"], capture_output=True, text=True)


async def is_refused():
    result = finish()
    assert result.returncode == 1 and "paused keys" in result.stderr, result
    return True


async def main():
    add_to_configuration(f"\nremotes: [{{ name: old, account: new, urls: ['{WIBER[0]}'], token: old }}]\n")
    old = await connect(WIBER, token="old")
    await create(old, "S", subjects=["s.>"])
    config = {"durable_name": "C", "ack_policy": "explicit", "metadata": {"wiber.key": "subject:2"}}
    await api(old, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
    await until("the pause", lambda: api(old, "CONSUMER.KEY.PAUSE.S.C", {"key": "a"}))
    await until("the refusal", is_refused)
    await api(old, "CONSUMER.KEY.RESUME.S.C", {"key": "a"})
    result = finish()
    assert result.returncode == 0, result
    await old.close()


run_async(main())
