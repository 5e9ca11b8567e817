"""Upgrades a cluster and its standby from a released binary to WIBER_BINARY, as docs/how-to/upgrade.md describes it.

Usage: python -m wibertests.upgrades.rolling.guide upgrade /path/to/old/wiber
       python -m wibertests.upgrades.rolling.guide checker    (shows that a lost and a doubled message fail the run)
"""

import json
import subprocess
import time

from wibertests.rig.checks import PATIENCE, STACK, eventually, expect, run_check, until
from wibertests.rig.nodes import Cluster
from wibertests.rig.paths import BINARY
from wibertests.upgrades.comparison import checksums
from wibertests.upgrades.rolling.flows import ACCESS_KEY, PASSWORD, USER
from wibertests.upgrades.rolling.traffic import Traffic

ADMIN = "token-of-ops"
# The feature levels of the old binary and of the new one.
OLD_LEVEL, NEW_LEVEL = 1, 2
BALANCE_SECONDS = 300
STARTED = time.monotonic()


def report(text):
    print(f"{time.monotonic() - STARTED:4.0f} s  {text}", flush=True)


def execute(binary, *words):
    return subprocess.run([binary, *map(str, words)], capture_output=True, text=True, timeout=5 * PATIENCE)


def version(binary):
    return execute(binary, "--version").stdout.split()[-1]


class Site(Cluster):
    """Three nodes with all ports, which can follow and close another site."""

    def __init__(self, name, binary):
        keys = ["mqtt_port", "app_port"]
        super().__init__(nodes=3, keys=keys, name=name, fixed=f"cluster: {name}", binary=binary, admin=ADMIN)

    def write_settings(self, other=None, **settings):
        copying = ["$JS.API.STREAM.NAMES", "$JS.API.STREAM.EXPORT.*", "$JS.API.STANDBY.CLOSE"]
        users = [
            {"user": "ops", "token": ADMIN, "role": "admin"},
            {"user": USER, "password": PASSWORD},
            {"user": "sdk", "access_key": ACCESS_KEY._asdict()},
            {"user": "standby", "password": "s3cret", "permissions": {"subscribe": "_INBOX.>", "publish": copying}},
        ]
        settings |= {"auth_timeout": "1m", "authorization": {"users": users}}
        if other:
            settings["remotes"] = [{"name": other.name, "urls": other.urls, "user": "standby", "password": "s3cret"}]
        self.configure("".join(f"{key}: {json.dumps(value)}\n" for key, value in settings.items()))

    def attempt(self, binary, *words):
        return execute(binary, *words, "--server", ",".join(self.urls), "--token", ADMIN)

    def wiber(self, binary, *words):
        done = self.attempt(binary, *words)
        assert done.returncode == 0, (self.name, words, done.stdout, done.stderr)
        return done.stdout

    def await_success(self, binary, *words):
        """Repeats a command until it succeeds, and returns its output in one line."""
        runs = []
        try:
            until(lambda: runs.append(self.attempt(binary, *words)) or runs[-1].returncode == 0, words, PATIENCE)
        except AssertionError as error:
            error.add_note(f"{self.name}: {runs[-1].stdout}{runs[-1].stderr}")
            raise
        return " ".join(runs[-1].stdout.split())

    def levels(self):
        return {node.get("/api/cluster")["feature_level"] for node in self.nodes}

    def versions(self):
        return {node["version"] for node in self.first.get("/api/cluster")["nodes"]}

    def has_idle_node(self):
        return any(node["leaders"] == 0 for node in self.first.get("/api/cluster")["nodes"])


class Operator:
    """Follows the guide on the primary `east` and the standby `west`, while the clients work."""

    def __init__(self, old):
        self.old = old
        self.east, self.west = Site("east", old), Site("west", old)
        self.configure(feature_level_max=OLD_LEVEL)
        for site in [self.east, self.west]:
            STACK.enter_context(site)
        self.traffic = Traffic(self.east.nodes, lambda *words: self.east.wiber(old, *words))
        self.west.wiber(old, "standby", "start", "east")

    def configure(self, **settings):
        self.east.write_settings(self.west, **settings)
        self.west.write_settings(self.east, **settings)

    def restart(self, site, node, binary, meanwhile=lambda: None):
        node.stop()
        assert node.process.returncode == 0, node.log_tail()
        self.traffic.await_progress(f"without {node.name} of {site.name}")
        meanwhile()
        node.binary = binary
        node.start().await_ready()
        site.await_success(binary, "upgrade", "check")
        self.traffic.await_progress(f"after the start of {node.name} of {site.name}")

    def roll(self, phase, binary, level):
        """Restarts each node with this binary, and those of the standby first."""
        for site in [self.west, self.east]:
            site.await_success(binary, "upgrade", "check")
            for node in site.nodes:
                expect(site.levels(), {OLD_LEVEL})
                if node is site.nodes[-1] and binary != self.old and level == OLD_LEVEL:
                    check = site.await_success(binary, "upgrade", "check")
                    assert f"holds level {OLD_LEVEL}" in check, check
                self.restart(site, node, binary)
            until(lambda: site.versions() == {version(binary)}, f"the new version in {site.name}")
            until(lambda: site.levels() == {level}, f"level {level} in {site.name}")
            self.await_standby(binary)
            report(f"{phase}: {site.name} runs {version(binary)} at level {level}.")

    def await_standby(self, binary):
        """Waits until the standby has everything that the primary has acknowledged so far."""
        now = eventually(lambda: self.west.first.get("/api/standby"))["now"]
        until(lambda: (self.west.first.get("/api/standby").get("complete_until") or "") > now, "the standby", PATIENCE)
        self.west.await_success(binary, "standby", "status")

    def expect_refusal(self, site):
        """The old binary refuses the running cluster and the data of a node, and changes only the node's log."""
        node, data = site.first, site.folder / site.name / site.first.name

        def try_old_binary():
            before = checksums(data)
            for done in [
                execute(self.old, *node.arguments),
                execute(self.old, "data", "check", data),
                site.attempt(self.old, "upgrade", "check"),
            ]:
                output = " ".join((done.stdout + done.stderr).split())
                assert done.returncode > 0 and f"at feature level {NEW_LEVEL}, but this binary" in output, done
            after = checksums(data)
            changed = [path for path in before | after if before.get(path) != after.get(path)]
            expect([path for path in changed if path.parent != data / "logs"], [])

        self.restart(site, node, BINARY, try_old_binary)
        report(f"The old binary refuses the data of {site.name}, and leaves it unchanged.")

    def await_balance(self):
        until(lambda: not self.east.has_idle_node(), "a leader on every node", BALANCE_SECONDS)
        self.traffic.await_progress("after the leaders have spread")
        report("Every node of east leads topics again.")

    def promote(self):
        self.await_standby(BINARY)
        self.traffic.nodes += self.west.nodes
        output = self.west.wiber(BINARY, "standby", "promote", "--planned")
        assert "Nothing was lost." in output, output
        self.traffic.await_progress("on the promoted standby")
        report("west is promoted.")

    def verify_storage(self, site):
        expect(self.traffic.storage_problems(site.first), [])
        report(f"{site.name} has each acknowledged message once, and in order.")


def check_upgrade(old):
    operator = Operator(old)
    east, west, traffic = operator.east, operator.west, operator.traffic
    with traffic.running():
        traffic.await_progress("on the old binary")
        east.wiber(old, "backup", "--all", "--to", "backup")
        operator.roll("Upgrade", BINARY, OLD_LEVEL)
        operator.roll("Rollback", old, OLD_LEVEL)
        operator.roll("Second upgrade", BINARY, OLD_LEVEL)
        operator.configure()
        operator.roll("Without the hold", BINARY, NEW_LEVEL)
        for site in [west, east]:
            operator.expect_refusal(site)
        operator.await_balance()
    operator.verify_storage(east)
    with traffic.running():
        traffic.await_progress("before the promotion")
        operator.promote()
    operator.verify_storage(west)
    expect(traffic.delivery_problems(west.first), [])
    report(f"Each receiver got every message.\n{traffic.summary()}")


def check_checker():
    site = Site("east", BINARY)
    site.write_settings()
    STACK.enter_context(site)
    traffic = Traffic(site.nodes, lambda *words: site.wiber(BINARY, *words))
    with traffic.running():
        traffic.await_progress("before the faults")
    expect(traffic.storage_problems(site.first), [])
    stored, delivered = [], []
    for flow in traffic.flows:
        # The first of these counts as acknowledged, but is never sent. The second is sent with two IDs.
        lost, doubled = flow.sent, flow.sent + 1
        flow.send(doubled, "first")
        flow.send(doubled, "second")
        flow.send(doubled + 1, "last")
        flow.sent += 3
        faults = [f"lost: [{lost}]", f"doubled: [{doubled}]"]
        stored += [f"{flow.name}, topic: {fault}" for fault in faults]
        # A subscriber with QoS 1 may get any message twice.
        visible = faults[:1] if flow.name == "qos1" else faults
        delivered += [f"{flow.name}, {receiver}: {fault}" for receiver in flow.receivers() for fault in visible]
    expect(traffic.storage_problems(site.first), stored)
    expect(traffic.delivery_problems(site.first), delivered)
    report(f"The checker finds a lost and a doubled message in each of {len(traffic.flows)} flows.")


if __name__ == "__main__":
    run_check(globals())
