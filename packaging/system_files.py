"""The files of the build machine that go into the container image."""

import re
import subprocess
import sys
from pathlib import Path

BUSYBOX = "/bin/busybox"
# Not the machine's bundle, which may contain private authorities.
AUTHORITIES = "/usr/share/ca-certificates/mozilla"
ZONES = Path("/usr/share/zoneinfo")


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def in_image(binary):
    """Returns the paths of BusyBox, and of the shared libraries that it and the binary load."""
    # The shell in busybox-static ignores the PATH, and so the image's own nc and wget.
    if not Path("/usr/share/doc/busybox").exists():
        sys.exit("The image needs BusyBox. Run: sudo apt-get install busybox")
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", binary, BUSYBOX))
    return sorted({BUSYBOX, *libraries})


def certificates():
    """Returns Mozilla's certificate authorities as one PEM file."""
    files = sorted(Path(AUTHORITIES).glob("*.crt"))
    if not files:
        sys.exit("The image needs CA certificates. Run: sudo apt-get install ca-certificates")
    return b"".join(file.read_bytes().rstrip() + b"\n" for file in files)


def time_zones():
    """Returns the paths of the zone files that a node reads, and of the file that names their version."""
    version = ZONES / "tzdata.zi"
    if not version.exists():
        sys.exit("The image needs time zone files. Run: sudo apt-get install tzdata")
    return [version, *sorted(x for x in ZONES.rglob("*") if x.is_file() and x.relative_to(ZONES).parts[0][0].isupper())]
