"""The mail application as a web handler. It needs `pip install flask standardwebhooks`, and no client of Wiber.

Start a cluster with `wiber cluster up`, and then run:

    wiber queue add mail
    export WIBER_WEBHOOK_SECRET=whsec_$(openssl rand -base64 32)
    flask --app examples/jobs/mail_handler.py run --port 8000 &
    wiber work mail --concurrency 8 --url http://127.0.0.1:8000/mail &
    wiber job add mail '{"to":"ada@example.com"}'
"""

import os
import time

from flask import Flask, request
from standardwebhooks import Webhook, WebhookVerificationError

app = Flask(__name__)
webhook = Webhook(os.environ["WIBER_WEBHOOK_SECRET"])


@app.post("/mail")
def send_mail():
    try:
        mail = webhook.verify(request.get_data(), request.headers)
    except WebhookVerificationError as error:
        return str(error), 401
    if "@" not in mail["to"]:
        return f"Invalid address: {mail['to']}", 422  # A retry cannot help, so the job is dead at once.
    time.sleep(1)  # This stands for the real work, which must be safe to repeat. An exception fails the attempt.
    return {"sent": mail["to"]}
