"""The steps with which the tests follow each page of the release. A number is a block of the page, counted from 0.

To see the blocks, unpack Tests/Fixtures/0.4.0-programs/documents.tar.xz. Today's pages have other blocks.
"""

from wibertests.programs.reader import Server, Stop, Worker

# `./dev up` without the build.
UP = Server("wiber cluster up --config examples/cluster.yaml --data wiber-data")


def wait_for(condition):
    return f"until {condition}; do sleep 0.1; done >&2"


def from_json(command, expression):
    """A command that prints a Python expression, in which `it` is the JSON output of `command`."""
    return f"{command} --json | python3 -c 'import json; it = json.load(open(0)); print({expression})'"


def wait_until(command, expression):
    return wait_for(f"{from_json(command, expression)} | grep -x True")


def acknowledged(topic, consumer, sequence):
    return wait_until(f"wiber consumer info {topic} {consumer}", f'it["ack_floor"]["stream_seq"] == {sequence}')


def emptied(queue):
    return wait_until(f"wiber queue info {queue}", 'not any(it["jobs"].values())')


LEADER = from_json("wiber topic info jobs", 'it["leader"]')
MAILER = "python3 examples/jobs/mailer.py"
SCRIPT_WORKER = "wiber work mail -- examples/jobs/send-mail.sh"
BOTO3 = """(echo 'import boto3, json'
echo 'sqs = boto3.client("sqs", "us-east-1", endpoint_url="http://127.0.0.1:8101")'
cat block-7) | AWS_ACCESS_KEY_ID=any AWS_SECRET_ACCESS_KEY=any python3"""

# `./dev check --all` follows these pages.
QUICK = {
    "README": [UP, 1, "wiber history notifications --raw"],
    "publish-and-read": [UP, 0, 2, 3, 5, 6, 8, 9, 11],
    "run-a-job-queue": [UP, 0, 1, 3, 5, 6, 7, 8, 10, 12, 13, 14, 15, 17],
    "run-a-job-queue-with-curl": [Server(0), 1, 2, 3, 5, 7],
    "store-keys-and-values": [UP, 0, 2, 4, 6, 8],
    "use-a-dead-letter-queue": [
        UP, 0, 2, wait_until("wiber queue info mail-dead", 'it["jobs"]["waiting"] == 1'), 3, 5,
        "wiber apply -f block-1", BOTO3, "python3 examples/sqs/hello.py",
    ],
}  # fmt: skip

# `./dev soak programs` adds these.
SLOW = {
    "tutorial": [UP, 2, 4, 6, Worker(8, "notifications.mail you have mail\nnotifications n1 is gone\n"), 10],
    "first-programs": [
        UP, 0,
        Worker(2, "Job 1: hello\n"), acknowledged("jobs", "worker", 1), Stop(2),
        "export GO111MODULE=off GOPATH=/usr/share/gocode",
        Worker(5, "Job 2: hello\n"), acknowledged("jobs", "worker", 2), Stop(5),
        10, acknowledged("jobs", "worker", 3),
    ],
    "time": [UP, 4, 5, 7, 8, 10],
    "security": [1, 2, Server(3), 4, 6, 7, 8, 9, 11, 12],
    "copies": [UP, 1, 2, 4],
    "sharing-a-consumer": [UP, 0, 1, 3, 4, 5],
    "back-up-and-restore": [
        UP, "wiber topic add orders; wiber pub orders boots", 0, 3, "wiber history orders-old --raw",
    ],
    "connect-mqtt-devices": [0, Server(1), 2, 3, 4, 5, 6, 7, 9],
    "consume-messages": [
        UP, 0, Worker(1, "billing order 2\n"), acknowledged("orders", "billing", 2), Stop(1), 2, 3, 5, 6, 8, 9, 10,
    ],
    "declare-topics": [UP, 0, 1, 3, 5, 7],
    "delay-messages": [UP, 0, 1, 3, 5],
    "delete-messages": [UP, 0, 1, 3, 5, 7, "wiber history orders --all --raw | xargs"],
    "elect-a-leader": [UP, 0, 1],
    "handle-dead-letters": [UP, 0, 1, 3, 5],
    "manage-topics": [UP, 0, 1, 3, 4, 5],
    "manage-users": [0, Server(1), 2, 3, 5, 6, 7, 8, 9, 10, 11, 12],
    "run-an-edge-node": [
        0, Server(1, (13101,)), Server(2, (13201,)), 3, 4, Stop(1), 6, Server(8, (13101,)), 9, 11,
    ],
    "run-celery": [
        UP, 2, Worker(3, "2 + 3 = 5"), emptied("celery"), Stop(3), 6,
        Worker(8, "Hello, Ada"), emptied("default"), Stop(8), 11, Stop(UP.step),
        13, Server(14), 15, Worker(16, "4 + 5 = 9"), emptied("celery"),
    ],
    "run-jobs-in-any-language": [
        UP, 0, 1,
        # Block 4 starts the web handler, which must finish the block's job before the script gets one.
        ". ./block-4 >&2; echo $! >worker.pid", emptied("mail"),
        'kill "$(cat worker.pid)"', wait_for("! grep -qs '^State:.[^Z]' /proc/$(cat worker.pid)/status"),
        Worker(SCRIPT_WORKER),
        """wiber job add mail '{"to":"bob@example.com"}' --id script; wiber job wait mail script""",
    ],
    "run-jobs-on-a-schedule": [UP, 0, 1, 2, 3, "wiber apply -f block-4"],
    "run-jobs-through-a-failover": [UP, 0, f"kill -9 $(cat wiber-data/$({LEADER})/wiber.pid)", 2, 4],
    "share-a-cluster": [0, Server(1), 2, 3, 5, wait_for("grep -q . service.log"), 6, 8, 9],
    "start-a-node-in-a-test": [1],
    "store-objects": [UP, 0, 2, 3, 5, 7],
    "use-a-nats-client": [UP, 0, 1, 3, Worker(6, "time.now"), 7],
    "write-atomically": [UP, 0, 2, 4],
    # The steps are those of the program's docstring.
    "mailer": [
        UP, "wiber queue add mail --key subject:2 --retry 200ms..10s --ack-wait 5s",
        Worker(f"{MAILER} work"), f"{MAILER} submit", f"{MAILER} manage",
    ],
}  # fmt: skip
