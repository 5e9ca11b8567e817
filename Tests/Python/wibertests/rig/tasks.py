"""Runs and stops asyncio tasks.

A task can miss its cancellation. In Python 3.11, `wait_for` drops one that arrives together with the result, and
nats-py catches it in several places. `asyncio.run` cancels each task only once, and then waits for it without a limit.
"""

import asyncio
import time

from wibertests.rig.checks import PATIENCE


async def cancel_all(tasks):
    """Cancels the tasks until all of them have ended."""
    deadline = time.monotonic() + PATIENCE
    while running := [task for task in tasks if not task.done()]:
        assert time.monotonic() < deadline, f"These tasks ignore their cancellation: {running}"
        for task in running:
            task.cancel()
        await asyncio.wait(running, timeout=0.1)


def run_async(coroutine):
    """Returns the coroutine's result, and stops the tasks that it leaves behind."""
    loop = asyncio.new_event_loop()
    try:
        return loop.run_until_complete(coroutine)
    finally:
        while tasks := asyncio.all_tasks(loop):
            loop.run_until_complete(cancel_all(tasks))
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.close()
