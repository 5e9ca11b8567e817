"""A Celery application for `frameworks`, whose tasks are in a few groups of a FIFO queue."""

import os

from celery import Celery

GROUPS = 3
QUEUE = "celery.fifo"
# A receive can return several tasks of one group, which only a worker with one process runs in order.
WORKER = ["celery", "--app", __name__, "worker", "--concurrency", "1", "--loglevel", "WARNING"]

app = Celery(broker="sqs://{AWS_ACCESS_KEY_ID}:{AWS_SECRET_ACCESS_KEY}@{SQS_ADDRESS}".format(**os.environ))
app.conf.update(task_acks_late=True, task_publish_retry=False, worker_enable_remote_control=False)
app.conf.update(task_default_queue=QUEUE, broker_transport_options={"polling_interval": 0, "wait_time_seconds": 1})


@app.task
def record(number):
    with open("done.txt", "a") as file:
        file.write(f"{number}\n")


def send(number):
    record.apply_async([number], MessageGroupId=f"group-{number % GROUPS}")
