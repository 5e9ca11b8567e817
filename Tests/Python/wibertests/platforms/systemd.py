"""Runs the Debian package under real systemd. Needs root.

Usage: python -m wibertests.platforms.systemd PACKAGES
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from wibertests.platforms.isolation import INSTALLED, SYSTEM_PATH, attempt, isolated, passed, run, wait_for, workspace
from wibertests.rig.checks import expect
from wibertests.rig.nodes import spawn
from wibertests.rig.scratch import kill_descendants

# These would ask questions, or change the kernel's settings.
MASKED = """systemd-firstboot.service systemd-sysctl.service systemd-binfmt.service systemd-remount-fs.service
    systemd-pstore.service getty.target console-getty.service timers.target proc-sys-fs-binfmt_misc.automount
    proc-sys-fs-binfmt_misc.mount dev-hugepages.mount sys-kernel-config.mount sys-kernel-debug.mount
    sys-kernel-tracing.mount sys-fs-fuse-connections.mount""".split()
ROOT = Path("root")
CONFIGURATION = ROOT / "etc/wiber/wiber.yaml"


class System:
    """Runs commands in the namespaces of a booted systemd."""

    def __init__(self, pid):
        self.shell = ["nsenter", "--target", pid, "--all", "env", "-i", f"PATH={SYSTEM_PATH}", "sh", "-ec"]
        self.published = []

    def run(self, command):
        return run(*self.shell, command)

    def attempt(self, command):
        return attempt(*self.shell, command)

    def show(self, *names):
        """Returns properties of the service, separated by spaces."""
        properties = dict(line.split("=", 1) for line in self.run("systemctl show wiber").splitlines())
        return " ".join(properties[name] for name in names)

    def journal(self):
        lines = self.run("journalctl --sync; journalctl --all --output=json SYSLOG_IDENTIFIER=wiber").splitlines()
        return [(int(entry["PRIORITY"]), entry["MESSAGE"]) for entry in map(json.loads, lines)]

    def publish_and_verify(self):
        """Stores one more message, and checks that all earlier ones are still there."""
        wait_for("the node", lambda: self.attempt("wiber cluster ready").returncode == 0, 60)
        self.published.append(f"order-{len(self.published)}")
        self.run(f"wiber pub orders {self.published[-1]}")
        page = json.loads(self.run("wiber history orders --json"))
        expect([message["data"] for message in page["messages"]], self.published)


def prepare_root(package):
    run("cp", "-a", INSTALLED / "systemd/root", ROOT)
    shutil.copy(package, ROOT / "wiber.deb")
    for name in ("passwd", "group"):
        shutil.copy(ROOT / f"usr/share/base-passwd/{name}.master", ROOT / "etc" / name)
    for name in ("etc/machine-id", "var/lib/dpkg/status"):
        (ROOT / name).touch()
    for unit in MASKED:
        (ROOT / "etc/systemd/system" / unit).symlink_to("/dev/null")


@contextlib.contextmanager
def booted(name):
    """Boots systemd in a new cgroup, which it sees as the root of the hierarchy."""
    cgroup = Path(run("findmnt", "--types=cgroup2", "--first-only", "--noheadings", "--output=TARGET")) / name
    cgroup.mkdir()
    try:
        enter = ["sh", "-ec", 'echo $$ >"$0"; exec "$@"', cgroup / "cgroup.procs"]
        options = {"env": {"PATH": SYSTEM_PATH}, "stdin": subprocess.DEVNULL, "start_new_session": True}
        process = spawn(*enter, *isolated("systemd.sh", ROOT.absolute()), **options)

        def find():
            assert process.poll() is None, "systemd has exited"
            return attempt("pgrep", "--parent", process.pid, "--exact", "systemd").stdout.strip()

        system = System(wait_for("systemd", find, 60))
        states = ("running\n", "degraded\n")
        wait_for("the boot", lambda: system.attempt("systemctl is-system-running").stdout in states, 120)
        yield system
    finally:
        kill_descendants()
        for folder, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(folder)


@contextlib.contextmanager
def configured(addition):
    original = CONFIGURATION.read_text()
    CONFIGURATION.write_text(f"{original}{addition}\n")
    yield
    CONFIGURATION.write_text(original)


def check_install(system):
    # The dependencies are unpacked, but dpkg has no record of them.
    system.run("dpkg --force-depends --install /wiber.deb")
    expect(system.show("ActiveState"), "inactive")
    system.run("systemctl enable --now wiber")
    # Type=notify promises that the node listens by now.
    system.run("bash -c ': </dev/tcp/127.0.0.1/4222'")
    pid = system.show("MainPID")
    expect(system.run(f"ps -o user= {pid}"), "wiber")
    status = system.run(f"cat /proc/{pid}/status").splitlines()
    assert {"Seccomp:\t2", "NoNewPrivs:\t1", f"CapBnd:\t{0:016}"} <= set(status), status
    expect(system.run(f"findmnt --task {pid} --noheadings --output VFS-OPTIONS /")[:2], "ro")
    wait_for("the topic", lambda: system.attempt("wiber topic add orders").returncode == 0, 60)
    system.publish_and_verify()
    passed("the package installs, and the service stores a message in its sandbox")


def check_reload(system):
    pid = system.show("MainPID")
    with configured("max_payload: 12345"):
        system.run("systemctl reload wiber")
        greeting = "bash -c 'head -n 1 </dev/tcp/127.0.0.1/4222'"
        wait_for("the new limit", lambda: '"max_payload":12345' in system.run(greeting), 60)
    with configured("mistake: true"):
        assert system.attempt("systemctl reload wiber").returncode != 0
    expect(system.show("ActiveState", "MainPID"), f"active {pid}")
    passed("a reload applies a change, and refuses an invalid file")


def check_restarts(system):
    system.run("systemctl kill --signal=KILL wiber")
    wait_for("the restart", lambda: system.show("ActiveState", "NRestarts") == "active 1", 60)
    system.publish_and_verify()
    passed("a killed node restarts with its messages")
    pid = system.show("MainPID")
    system.run("dpkg --force-depends --install /wiber.deb")
    expect(system.show("MainPID"), pid)
    system.run("systemctl stop wiber")
    expect(system.show("ActiveState", "Result", "ExecMainStatus"), "inactive success 0")
    passed("an upgrade of the package leaves the node running, and a stop is orderly")
    with configured("mistake: true"):
        assert system.attempt("systemctl start wiber").returncode != 0
        expect(system.show("ActiveState", "ExecMainStatus"), "failed 78")
    system.run("systemctl start wiber")
    system.publish_and_verify()
    passed("an invalid configuration fails the start, and causes no restarts")


def check_priorities(system):
    with configured("authorization: { users: [{ user: alice, password: plain }] }"):
        system.run("systemctl restart wiber")
        assert system.attempt("WIBER_TOKEN=wrong wiber pub orders refused").returncode != 0
        system.run("systemctl stop wiber")
    entries = system.journal()
    for level, priority in (("info", 6), ("warning", 4)):
        expect({found for found, text in entries if re.match(rf"(\S+ )?{level}\b", text, re.I)}, {priority})
    passed("warnings have their priority in the journal")


def check_stop_during_start(system):
    """Holds the node in its start, by letting it read a token from a pipe."""
    pipe = ROOT / "etc/wiber/token"
    os.mkfifo(pipe)

    def open_if_read():
        with contextlib.suppress(OSError):
            return os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)

    with configured("authorization: { users: [{ user: alice, token_file: /etc/wiber/token }] }"):
        system.run("systemctl start --no-block wiber")
        writer = wait_for("the node to read its configuration", open_if_read, 60)
        expect(system.show("ActiveState"), "activating")
        system.run("systemctl stop --no-block wiber")
        wait_for("the signal", lambda: system.show("ActiveState") != "activating", 60)
        pipe.unlink()
        pipe.write_text("token\n")
        with contextlib.suppress(BrokenPipeError):
            os.write(writer, b"token\n")
        os.close(writer)
        wait_for("the stop", lambda: system.show("ActiveState") != "deactivating", 60)
    expect(system.show("ActiveState", "Result", "ExecMainStatus"), "inactive success 0")
    passed("a stop during the start is orderly")


def check_purge(system):
    system.run("systemctl start wiber")
    system.publish_and_verify()
    system.run("dpkg --purge wiber")
    expect(system.show("LoadState", "ActiveState"), "not-found inactive")
    assert any((ROOT / "var/lib/wiber").iterdir())
    passed("no message was lost, and a purge stops the service and keeps the data")


def main(packages):
    [package] = packages.glob("*.deb")
    with workspace() as folder:
        prepare_root(package)
        with booted(folder.name) as system:
            passed(f"{system.run('systemctl --version').splitlines()[0]} has booted")
            try:
                check_install(system)
                check_reload(system)
                check_restarts(system)
                check_priorities(system)
                check_stop_during_start(system)
                check_purge(system)
            except Exception:
                print(system.attempt("journalctl --lines=60").stdout, flush=True)
                raise


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
