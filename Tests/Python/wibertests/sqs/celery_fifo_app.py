"""The same application as `celery_app`, with its tasks in a few groups of a FIFO queue."""

from wibertests.sqs.celery_app import app, note

GROUPS = 3
QUEUE = "celery.fifo"
# A receive can return several tasks of one group, which only a worker with one process runs in order.
WORKER = ["celery", "--app", __name__, "worker", "--concurrency", "1", "--loglevel", "WARNING"]

app.conf.task_default_queue = QUEUE
app.conf.broker_transport_options["wait_time_seconds"] = 1


@app.task
def record(number):
    note(number)


def send(number):
    record.apply_async([number], MessageGroupId=f"group-{number % GROUPS}")
