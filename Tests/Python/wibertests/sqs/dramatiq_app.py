"""A Dramatiq application for `frameworks`. By default, its leases last 12 hours, and its messages 14 days."""

import os

import dramatiq
from dramatiq.middleware import CurrentMessage, Retries
from dramatiq_sqs import SQSBroker

WORKER = ["dramatiq", __name__, "--processes", "1", "--threads", "8"]

endpoint = f"http://{os.environ['SQS_ADDRESS']}"
dramatiq.set_broker(SQSBroker(endpoint_url=endpoint, region_name="us-east-1", middleware=[Retries(), CurrentMessage()]))


@dramatiq.actor
def record(number):
    if number % 25 == 0 and not CurrentMessage.get_current_message().options.get("retries"):
        raise dramatiq.Retry(delay=1_000)
    with open("done.txt", "a") as file:
        file.write(f"{number}\n")


def send(number):
    record.send(number)
