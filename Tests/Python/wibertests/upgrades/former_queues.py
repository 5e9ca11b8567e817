"""Restores the queue `mail` of commit c7260db3, whose backup has it as three topics, in each way that people do."""

import base64
import json
import os
import pathlib
import struct
import subprocess

from wibertests.rig.checks import PATIENCE, eventually, expect
from wibertests.rig.paths import BINARY
from wibertests.upgrades.fixtures import STORED_PASSWORD, Client

STATES = ["done", "dead", "running", "canceling", "canceled", "waiting", "delayed", "retrying"]


def take_former_queues(streams):
    """Removes the topics of these queues from the recorded streams, and returns them."""
    names = [name for name in streams if "wiber.queue" in streams[name]["config"]["metadata"]]
    return {name: streams.pop(name) for name in names}


def compare_former_queues(client, recorded, differences):
    """The queue has the recorded settings and jobs, although the jobs have new sequences."""
    names = client.api("STREAM.NAMES")["streams"]
    expect([name for name in names if name.endswith(("_mail", "_reports"))], [])
    found, old = client.describe("mail"), recorded["mail"]
    workers = old["consumers"]["workers"]
    workers["config"]["metadata"]["wiber.dlq"] = "mail"
    del workers["delivered"], workers["ack_floor"]
    expect(differences(found, {key: old[key] for key in ["config", "consumers"]}), [])
    # The fixture has recorded only the queue's first topic.
    moved = [base64.b64encode(payload).decode() for payload in [b"dead", b"delayed"]]
    jobs = [(job["time"], job["data"]) for job in found["messages"]]
    expect([job for job in jobs if job[1] not in moved], [(job["time"], job["data"]) for job in old["messages"]])
    expect(sorted(data for _, data in jobs if data in moved), sorted(moved))
    for job in STATES:
        expect(client.publish("mail.acme.send", "", {"Nats-Msg-Id": job}).get("duplicate"), True)
    assert "attempts" not in client.api("JOB.INFO.mail.acme", {"id": "done"})


def file_of(topic):
    name = "".join(letter if letter.islower() or letter == "_" else f"%{ord(letter):02X}" for letter in topic)
    return pathlib.Path(f"backup/topic-{name}.wbk")


def stream_of_backup():
    """Returns what `wiber backup --to -` would have written."""
    contents = pathlib.Path("backup/contents.wbk").read_bytes()
    files, offset = [], 28
    for _ in range(*struct.unpack_from("<I", contents, 24)):
        [length] = struct.unpack_from("<I", contents, offset)
        files.append(file_of(contents[offset + 4 : offset + 4 + length].decode()))
        offset += 4 + length + 24
    return b"".join(file.read_bytes() for file in files + [pathlib.Path("backup/users.wbk")]) + contents


def restore_former_queues(cluster):
    client = Client(cluster.first)

    def restore(*words, status=0, **options):
        command = [BINARY, "restore", *words, "--server", f"127.0.0.1:{cluster.first.port}"]
        done = subprocess.run(command, capture_output=True, timeout=5 * PATIENCE, **options)
        output = " ".join((done.stdout + done.stderr).decode().split())
        assert done.returncode == status, (words, output)
        return output

    def copy(source, name, *words, **options):
        return restore(source, "--topic", "mail", "--as", name, "--no-subjects", *words, **options)

    def states(queue):
        return [client.api(f"JOB.INFO.{queue}.acme", {"id": job})["state"] for job in STATES]

    copy("backup", "from-folder")
    assert "already restored" in copy("backup", "from-folder")
    cluster.wiber("topic", "activate", "from-folder", "--yes")
    expect(states("from-folder"), STATES)

    # The backup names the former topic of the dead jobs, which a restricted user cannot be allowed to write.
    pathlib.Path("careful").write_text(STORED_PASSWORD)
    rules = ["--allow-pub", ">", "--allow-sub", ">", "--deny-pub", "other"]
    cluster.wiber("user", "add", "careful", "--role", "operator", *rules, "--password-file", "careful")
    login = {**os.environ, "WIBER_USER": "careful", "WIBER_PASSWORD": STORED_PASSWORD}
    copy("backup", "by-operator", "--active", "--from-account", "$G", env=login)
    expect(states("by-operator"), STATES)

    stream = stream_of_backup()
    cut = stream.index(file_of("mail").read_bytes()) + 100
    assert "incomplete" in copy("-", "from-stream", "--active", input=stream[:cut], status=1)
    copy("-", "from-stream", "--active", input=stream)
    expect(states("from-stream"), STATES)

    refusal = copy(file_of("mail"), "from-file", "--active", status=1)
    assert "DELAYED_mail is not in the backup" in refusal and "DEAD_mail is not in the backup" in refusal
    assert "error" in client.ask("$JS.API.STREAM.INFO.from-file")
    report = copy(file_of("mail"), "from-file", "--active", "--without", "unavailable-topics")
    assert "lacks its delayed jobs and schedules" in report and "lacks its dead jobs" in report
    expect(states("from-file"), ["unknown" if state in ["dead", "delayed"] else state for state in STATES])

    assert "lacks its queue mail" in restore(file_of("DEAD_mail"), status=1)
    report = json.loads(cluster.wiber("restore", file_of("DEAD_mail"), "--topic", "DEAD_mail", "--json"))
    assert "ordinary topic" in report["lacks"][0]
    [letter] = eventually(lambda: client.messages("DEAD_mail"))
    expect(base64.b64decode(letter["data"]), b"dead")
