"""A Celery application for the cluster of `./dev up`. See docs/how-to/run-celery.md."""

import json
import time
from typing import Any

from celery import Celery, Task, bootsteps


class DelayedTask(Task):
    """Lets the queue keep a task until it is due. A worker that kept it would use up its lease."""

    def apply_async(self, *args: Any, **options: Any) -> Any:
        eta = options.get("eta")
        seconds = options.get("countdown") or (eta.timestamp() - time.time() if eta else 0)
        if seconds > 15 * 60:
            raise ValueError("Celery cannot delay a message of SQS for more than 15 minutes.")
        if seconds >= 1:
            options["DelaySeconds"] = int(seconds)
        return super().apply_async(*args, **options)


class DeadLetterQueues(bootsteps.StartStopStep):
    """Gives each queue of a worker a dead-letter queue. Without one, Celery deletes a task that has failed."""

    requires = ("celery.worker.consumer.connection:Connection",)

    def start(self, worker: Any) -> None:
        channel = worker.connection.default_channel
        sqs = channel.sqs()

        def describe(queue: str) -> tuple[str, dict[str, str]]:
            channel.queue_declare(queue)
            url = sqs.get_queue_url(QueueName=channel.canonical_queue_name(queue))["QueueUrl"]
            return url, sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]

        for queue in app.amqp.queues.consume_from:
            url, attributes = describe(queue)
            if "RedrivePolicy" not in attributes:
                _, dead = describe(f"dead-{queue}")
                policy = {"deadLetterTargetArn": dead["QueueArn"], "maxReceiveCount": 3}
                sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": json.dumps(policy)})


# The variable CELERY_BROKER_URL overrides this address.
app = Celery("tasks", broker="sqs://any:any@127.0.0.1:8101", task_cls=DelayedTask)
app.conf.update(
    broker_transport_options={
        # The lease of a job, in seconds. It applies when Celery creates the queue.
        "visibility_timeout": 30 * 60,
        # By default, a worker sleeps for a second whenever all its processes are busy.
        "polling_interval": 0.002,
    },
    # Delete a job only after its task has succeeded.
    task_acks_late=True,
    task_acks_on_failure=False,
    task_acks_on_timeout=False,
    # A task must end within its lease, or a second worker starts it. So a job must not wait in a worker either.
    task_time_limit=25 * 60,
    worker_prefetch_multiplier=1,
    # Remote control needs broadcasts, which the SQS API lacks.
    worker_enable_remote_control=False,
)
app.steps["consumer"].add(DeadLetterQueues)


@app.task
def add(x: int, y: int) -> None:
    print(f"{x} + {y} = {x + y}")


@app.task
def report(tenant: str, number: int) -> None:
    print(f"Report {number} for {tenant}")
