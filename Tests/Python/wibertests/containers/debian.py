"""Installs, upgrades and purges the Debian package in an overlay of this machine, which stays unchanged.

Usage: python -m wibertests.containers.debian PACKAGE FOLDER
"""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from wibertests.containers.container import BIND, RECURSIVE, TOOLS, eventually, mount, run

CONFIGURATION, DATA = Path("/etc/wiber/wiber.yaml"), Path("/var/lib/wiber")


def enter_overlay(package, folder):
    mount("tmpfs", folder, "tmpfs")
    for name in ("upper", "work", "root"):
        (folder / name).mkdir()
    root = folder / "root"
    mount("overlay", root, "overlay", options=f"lowerdir=/,upperdir={folder}/upper,workdir={folder}/work")
    mount("proc", root / "proc", "proc")
    mount("/dev", root / "dev", flags=BIND | RECURSIVE)
    # An empty /run hides this machine's systemd from the maintainer scripts.
    for name in ("run", "tmp"):
        mount("tmpfs", root / name, "tmpfs")
    run("cp", package, root / "tmp/old.deb")
    os.chroot(root)
    os.chdir("/tmp")
    run("ip", "link", "set", "lo", "up")
    # A developer may have installed the package.
    dpkg("--purge", "wiber")
    run("rm", "-rf", DATA)


def dpkg(*arguments):
    return run("dpkg", "--no-triggers", *arguments)


def start_service():
    """Runs the unit's command as its user, without systemd."""
    unit = dict(re.findall(r"^(\w+)=(.*)", Path("/lib/systemd/system/wiber.service").read_text(), re.M))
    return subprocess.Popen(
        unit["ExecStart"].replace("$WIBER_OPTIONS", "").split(),
        user=unit["User"],
        group=unit["Group"],
        cwd=unit["WorkingDirectory"],
        env=TOOLS,
        stderr=sys.stdout,
    )


def wiber(*arguments):
    def attempt():
        result = subprocess.run(["wiber", *arguments], env=TOOLS, capture_output=True, text=True)
        return result.returncode == 0 and result.stdout

    return eventually(arguments, attempt)


def newer_package():
    run("dpkg-deb", "--raw-extract", "old.deb", "new")
    run("sed", "-i", "s/^Version: .*/&+1/", "new/DEBIAN/control")
    run("dpkg-deb", "-Znone", "--build", "new", "new.deb")
    return "new.deb"


def main():
    assert "systemctl enable --now wiber" in dpkg("--install", "old.deb")
    assert DATA.owner() == "wiber" and DATA.stat().st_mode & 0o777 == 0o700
    service = start_service()
    wiber("pub", "news", "before")

    edited = CONFIGURATION.read_text() + "# An edit.\n"
    CONFIGURATION.write_text(edited)
    assert "restart one node at a time" in dpkg("--install", newer_package())
    assert CONFIGURATION.read_text() == edited
    assert service.poll() is None, "an upgrade must not stop the node"
    service.send_signal(signal.SIGUSR2)
    assert service.wait(120) == 0

    dpkg("--remove", "wiber")
    assert CONFIGURATION.exists() and not Path("/usr/bin/wiber").exists()
    assert "was kept" in dpkg("--purge", "wiber")
    assert not CONFIGURATION.exists()

    dpkg("--install", "old.deb")
    start_service()
    assert "before" in wiber("topic", "view", "news")


if os.getpid() != 1:
    isolate = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"]
    os.execvp("unshare", [*isolate, sys.executable, *sys.orig_argv[1:]])
enter_overlay(sys.argv[1], Path(sys.argv[2]))
main()
