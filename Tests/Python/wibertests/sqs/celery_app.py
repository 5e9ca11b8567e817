"""The example application of the guide to Celery, with further tasks for the tests."""

import os
import runpy

from wibertests.rig.paths import ROOT

WORKER = ["celery", "--app", __name__, "worker", "--concurrency", "2", "--loglevel", "WARNING"]

os.environ["CELERY_BROKER_URL"] = "sqs://{AWS_ACCESS_KEY_ID}:{AWS_SECRET_ACCESS_KEY}@{SQS_ADDRESS}".format(**os.environ)
app = runpy.run_path(str(ROOT / "examples/sqs/tasks.py"), run_name="tasks")["app"]
# No retry may hide a failure of the node.
app.conf.update(task_publish_retry=False)


def note(number):
    with open("done.txt", "a") as file:
        file.write(f"{number}\n")


@app.task(bind=True)
def record(task, number):
    if number % 25 == 0 and not task.request.retries:
        raise task.retry(countdown=1)
    note(number)


@app.task
def fail(number):
    note(number)
    raise RuntimeError("The task has failed.")


def send(number):
    record.delay(number)
