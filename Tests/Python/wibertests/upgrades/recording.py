"""The steps that the generators of fixtures share. All paths are relative."""

import json
import lzma
import os
import pathlib
import shutil
import subprocess
import tempfile

from wibertests.rig.checks import eventually
from wibertests.upgrades.fixtures import CENTURY, CLOCK_OFFSET_DAYS


def stream(client, name, **config):
    if "mirror" not in config and "sources" not in config:
        config.setdefault("subjects", [f"{name}.>"])
    client.api(f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3} | config)


def consumer(client, stream, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": CENTURY} | config
    client.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def take(client, stream, name, count, **request):
    return [eventually(lambda: client.pull(stream, name, **request))[1] for _ in range(count)]


def files(pattern):
    return sorted(pathlib.Path().glob(pattern))


def cause_checkpoint(client):
    for number in range(70):  # So many deletions cause a checkpoint.
        stream(client, f"brief{number}", num_replicas=1)
        client.api(f"STREAM.DELETE.brief{number}")


def pack(members, is_trial):
    for name in ["logs", "wiber.pid", "lock", "emergency-space"]:
        subprocess.run(["rm", "-rf", *files(f"data/*/{name}"), *files(f"store/**/{name}")], check=True)
    for path in files("data/**/*") + files("store/**/*"):
        if path.is_file() and path.stat().st_size:
            subprocess.run(["fallocate", "--dig-holes", path], check=True)
    options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"]
    packed = subprocess.run(["tar", "-c", *options, *members], check=True, capture_output=True).stdout
    return lzma.compress(packed, preset=0 if is_trial else 6)


def record(target, generate, members=(), is_trial=False):
    """Runs `generate` in a new folder with the clocks set back, packs its files, and returns its state."""
    assert not target.exists(), f"{target} exists. The fixtures of a release never change."
    os.environ["WIBER_CLOCK_OFFSET"] = f"-{CLOCK_OFFSET_DAYS}d"
    folder = tempfile.mkdtemp(prefix="wiber-fixture-", dir=target.parent if is_trial else None)
    print(f"Working in {folder}, which stays if a step fails.")
    os.chdir(folder)
    state = generate()
    pathlib.Path("state.json").write_text(json.dumps(state, indent=1))
    packed = pack(["cluster.yaml.in", "access.keys", "state.json", "data", "backup", *members], is_trial)
    target.parent.mkdir(exist_ok=True)
    target.write_bytes(packed)
    print(f"Wrote {target} ({len(packed):,} bytes).")
    os.chdir(target.parent)
    shutil.rmtree(folder)
    return state
