"""A Celery application for the cluster of `./dev up`. See docs/how-to/run-celery.md."""

from celery import Celery

# The variable CELERY_BROKER_URL overrides this address.
app = Celery("tasks", broker="sqs://any:any@127.0.0.1:8101")
# Delete a job only after its task has run, so that the crash of a worker loses no task.
app.conf.task_acks_late = True
# Remote control needs broadcasts, which the SQS API lacks.
app.conf.worker_enable_remote_control = False


@app.task
def add(x, y):
    print(f"{x} + {y} = {x + y}")
