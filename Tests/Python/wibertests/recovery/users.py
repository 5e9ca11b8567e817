"""Stored users in a backup, and through a switchover and back."""

import json
import pathlib
import shutil

from wibertests.mqtt.peers import Device
from wibertests.recovery.sites import Site, api, until
from wibertests.rig.tasks import run_async
from wibertests.rig.web import HTTPClient

SHOP = ["--account", "shop"]
PASSWORD = "a-long-password"


class CopyingSite(Site):
    remote_keys = (("stored_users", "admin"),)

    async def names(self):
        listing = await self.run("user", "ls", *SHOP)
        return {name for name in ["anna", "boss", "evelyn"] if name in listing}


async def back_up_and_restore(site):
    assert "lacks 3 stored users" in await site.run("backup", "--all", "--to", "topics", user="shop")
    checklist = await site.run("doctor", "--production", status=None)
    assert "without a complete backup on record: shop" in " ".join(checklist.split()), checklist
    assert "Backed up 3 stored users" in await site.run("backup", "--all", "--to", "all")
    assert "Verified 3 stored users" in await site.run("backup", "--verify", "all")
    only_users = ["restore", "all", "--all-accounts", "--users", "--no-topics"]
    assert "Left 3 existing users" in await site.run(*only_users)
    other = CopyingSite("other")
    restore = ["restore", "all", "--all-accounts"]
    assert "Left out 3 stored users" in await other.run(*restore)
    await other.run("restore", "all", "--users", user="shop", status=1)
    assert "would get access" in await other.run("restore", "all", "--users", "--admins", status=1)
    assert not await other.names()
    assert "--admins" in await other.run(*restore, "--users", status=1)
    assert await other.names() == {"anna", "evelyn"}
    assert "Left 2 existing users" in await other.run(*restore, "--users", "--admins")
    assert await other.names() == {"anna", "boss", "evelyn"}
    other.cluster.kill()
    assert "--drop-users" in await other.run("data", "recover", "other/n1", "--yes", status=1)
    shutil.copytree("other/n1", "copy/n1")
    for folder, choice, count in ("other/n1", "--keep-users", 3), ("copy/n1", "--drop-users", None):
        await other.run("data", "recover", folder, "--yes", choice)
        assert json.loads(await other.run("data", "recover", folder, "--json")).get("stored_users") == count


async def interrupt_a_restore(site):
    """The topic of MQTT sessions stays closed until the end, because wills need their users."""

    async def connects():
        device = Device(site, "device", login=("shop", "pw"))
        device.client.disconnect()
        return device.code == 0

    await until("an MQTT session", connects)
    await site.run("backup", "--all", "--to", "parts")
    other = CopyingSite("interrupted")

    async def is_closed():
        return json.loads(await other.run("topic", "info", "$MQTT_sessions", "--json", *SHOP)).get("restoring")

    # A pipe cannot be verified in advance, and this one ends before the users.
    topics = b"".join(path.read_bytes() for path in sorted(pathlib.Path("parts").glob("topic-*")))
    await other.run("restore", "-", "--all-accounts", "--users", status=1, data=topics)
    assert await is_closed()
    await other.run("restore", "parts", "--all-accounts", "--users", "--admins")
    assert not await is_closed()
    other.cluster.kill()


async def refuse_a_copied_operator(site, remote):
    await site.run("standby", "start", remote)
    client = HTTPClient(site.cluster.first.http, ("evelyn", PASSWORD))
    client.ok("GET /api/standby/role")
    for line, body in [
        ("DELETE /api/standby", None),
        ("DELETE /api/topics/%24STANDBY", None),
        ("POST /api/standby/promote?keep_users=true", {}),
        ("POST /api/standby/role", {"action": "stop"}),
    ]:
        client.refused(line, 403, "FORBIDDEN", body)


async def switch_to(site, remote):
    # The command returns once the standby is complete, also if it already follows.
    await site.run("standby", "start", remote)
    await site.run("standby", "promote", "--planned", *SHOP)


async def fail_over_without_an_admin(east, west):
    await west.run("standby", "start", "east-shop")
    assert "can still log in" in " ".join((await west.run("standby", "stop", *SHOP)).split())
    await west.run("standby", "start", "east-shop")
    west.remote_keys = (("stored_users", "reader"),)
    west.follow(east, "switch-")

    async def prints(text, site, *words):
        return text in " ".join((await site.run(*words, status=None)).split())

    await until("a finding", lambda: prints("does not have the stored users", west, "doctor"))
    east.follow(None)
    assert "--keep-users" in await west.run("standby", "promote", "--force", *SHOP, status=1)
    client = HTTPClient(west.cluster.first.http, ("shop", "pw"))
    for path, body in ("promote", {}), ("role", {"action": "promote", "force": True}):
        assert "keep_users" in client.refused(f"POST /api/standby/{path}", 400, "BAD_STATE", body).json["error"]
    promotion = await west.run("standby", "promote", "--force", "--keep-users", *SHOP, status=None)
    assert "Promoted account" not in promotion or "repeat such changes" in promotion
    await until("a refusal", lambda: prints("has taken over", east, "user", "rm", "anna", *SHOP))
    assert "is blocked" in " ".join((await east.run("user", "rm", "boss", *SHOP, status=1)).split())
    assert not await east.names()


async def main():
    east = CopyingSite("east")
    await api(await east.connect("shop"), "STREAM.CREATE.orders", {"name": "orders"})
    pathlib.Path("password").write_text(PASSWORD)
    for name, role in ("anna", "reader"), ("boss", "admin"), ("evelyn", "operator"):
        await east.run("user", "add", name, "--role", role, "--password-file", "password", *SHOP)
    await back_up_and_restore(east)
    await interrupt_a_restore(east)

    west = CopyingSite("west", follows=(east, "switch-"))
    east.follow(west, "switch-")
    await refuse_a_copied_operator(west, "east-shop")
    await switch_to(west, "east-shop")
    assert await west.names() == {"anna", "boss", "evelyn"}
    await west.run("user", "rm", "evelyn", *SHOP)
    await switch_to(east, "west-shop")
    assert await east.names() == {"anna", "boss"}
    await fail_over_without_an_admin(east, west)


run_async(main())
