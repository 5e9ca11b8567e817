"""A Dramatiq application for the cluster of `./dev up`. See docs/how-to/run-celery.md."""

import dramatiq
from dramatiq_sqs import SQSBroker

dramatiq.set_broker(
    SQSBroker(
        endpoint_url="http://127.0.0.1:8101",
        region_name="us-east-1",
        aws_access_key_id="any",
        aws_secret_access_key="any",
    )
)


@dramatiq.actor
def greet(name):
    print(f"Hello, {name}", flush=True)


if __name__ == "__main__":
    greet.send("Ada")
