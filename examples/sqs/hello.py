"""Sends and receives a message with boto3, on the cluster of `./dev up`. See docs/how-to/run-celery.md."""

import boto3

sqs = boto3.resource(
    "sqs",
    endpoint_url="http://127.0.0.1:8101",
    region_name="us-east-1",
    aws_access_key_id="any",
    aws_secret_access_key="any",
)
queue = sqs.create_queue(QueueName="greetings")
queue.send_message(MessageBody="Welcome, Ada")
for message in queue.receive_messages(WaitTimeSeconds=20):
    print(f"{queue.url}: {message.body}")
    message.delete()
