"""Sends many tasks for one tenant, and then one for another. See docs/how-to/run-celery.md."""

from tasks import report

for number in range(100):
    report.apply_async(["acme", number], MessageGroupId="acme")
report.apply_async(["globex", 0], MessageGroupId="globex")
