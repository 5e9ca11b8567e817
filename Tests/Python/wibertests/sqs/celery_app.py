"""A Celery application for `frameworks`. It has the defaults of the SQS transport, and acknowledges after a task."""

import os

from celery import Celery

WORKER = ["celery", "--app", __name__, "worker", "--concurrency", "2", "--loglevel", "WARNING"]

app = Celery(broker="sqs://{AWS_ACCESS_KEY_ID}:{AWS_SECRET_ACCESS_KEY}@{SQS_ADDRESS}".format(**os.environ))
app.conf.update(task_acks_late=True, task_publish_retry=False, worker_enable_remote_control=False)
app.conf.update(broker_transport_options={"polling_interval": 0})


@app.task(bind=True)
def record(task, number):
    if number % 25 == 0 and not task.request.retries:
        raise task.retry(countdown=1)
    with open("done.txt", "a") as file:
        file.write(f"{number}\n")


def send(number):
    record.delay(number)
