"""The rows of docs/reference/feature-table.md for the state of job queues."""

from wibertests.recovery.features import Feature, await_count
from wibertests.recovery.sites import add_consumer, api, publish, pull, until
from wibertests.rig.checks import expect


class Queues(Feature):
    """Job queues, with their delayed and dead jobs"""

    covers, is_in_nats = "queue", False
    name = "q_forms"

    def __init__(self):
        self.others = (self.name,)
        self.consumers = {(self.name, "workers"): {}}

    async def declare(self, client):
        options = ["--key", "subject:2", "--ack-wait", "1h", "--retry", "1h..2h"]
        await client.site.run("queue", "add", self.name, *options, user=client.login[0])
        await add_consumer(client, self.name, "workers")

    async def add(self, client, job, **headers):
        await publish(client, f"{self.name}.acme.send", job, Nats_Msg_Id=job, **headers)

    async def take(self, client):
        return (await pull(client, self.name, "workers", 1))[0]

    async def ask(self, client, verb, job):
        return await api(client, f"JOB.{verb}.{self.name}.acme", {"id": job})

    async def await_state(self, client, job, state):
        async def is_reached():
            expect((await self.ask(client, "INFO", job))["state"], state)
            return True

        await until(f"the state {state} of {job}", is_reached)

    async def fill(self, client):
        await self.add(client, "later", Wiber_Delay="24h")
        await self.add(client, "bad")
        await (await self.take(client)).term()
        await self.await_state(client, "bad", "dead")

    async def use(self, client):
        for job, state in ("later", "delayed"), ("bad", "dead"):
            await self.await_state(client, job, state)
            await self.ask(client, "RETRY", job)
            expect((await self.take(client)).data.decode(), job)


class Retries(Queues):
    """Waiting retries, with their last errors"""

    name = "q_retries"

    async def fill(self, client):
        await self.add(client, "one")
        await client.request((await self.take(client)).reply, b'-NAK {"reason":"busy"}', timeout=20)
        await self.await_state(client, "one", "retrying")

    async def use(self, client):
        status = await self.ask(client, "INFO", "one")
        expect((status["state"], status["attempts"], status["last_error"]), ("retrying", 1, "busy"))
        await self.ask(client, "RETRY", "one")
        expect((await self.take(client)).metadata.num_delivered, 2)


class Outcomes(Queues):
    """Cancels, and the outcomes of finished jobs"""

    name = "q_outcomes"
    # Each job has the name of the state in which it ends.
    jobs = ("done", "canceling", "canceled")

    async def fill(self, client):
        await self.add(client, "done")
        await (await self.take(client)).ack_sync(timeout=20)
        await self.add(client, "canceling")
        await self.take(client)
        await self.add(client, "canceled")
        for job in self.jobs[1:]:
            await self.ask(client, "CANCEL", job)
        await await_count(client, self.name, 1)

    async def use(self, client):
        for job in self.jobs:
            await self.await_state(client, job, job)


class KeyRecords(Queues):
    """Pauses and limits of single keys"""

    name = "q_keys"

    async def key(self, client, verb, **fields):
        return await api(client, f"CONSUMER.KEY.{verb}.{self.name}.workers", {"key": "acme", **fields})

    async def fill(self, client):
        await self.key(client, "PAUSE")
        await self.key(client, "LIMIT", in_flight="7")
        await self.add(client, "one")

    async def use(self, client):
        status = await self.key(client, "INFO")
        expect((status["paused"], status["in_flight"]), (True, "7"))
        await self.key(client, "RESUME")
        expect((await self.take(client)).data, b"one")


class NamedSchedules(Queues):
    """The schedules of job queues"""

    name = "q_schedules"

    async def fill(self, client):
        schedule = {"cron": "@every 24h", "subject": f"{self.name}.acme.report"}
        await api(client, f"SCHEDULE.CREATE.{self.name}.daily", schedule)

    async def use(self, client):
        [schedule] = (await api(client, f"SCHEDULE.LIST.{self.name}", {}))["schedules"]
        expect((schedule["name"], schedule["paused"], "next_run" in schedule), ("daily", False, True))


class Moves(Queues):
    """Dead-letter queues and move tasks"""

    name, dead = "q_moves", "q_moves_dead"

    def __init__(self):
        self.others = (self.name, self.dead)
        self.consumers = {(name, "workers"): {} for name in self.others}

    async def declare(self, client):
        options = ["--key", "subject:2", "--ids", "uuid", "--ack-wait", "1h"]
        link = ["--dead-queue", self.dead, "--quota-messages", "1"]
        for name, own in (self.dead, ["--dead-sources", self.name]), (self.name, link):
            await client.site.run("queue", "add", name, *options, *own, user=client.login[0])

    async def await_task(self, client, state, problem=""):
        async def is_reached():
            [task] = (await api(client, f"QUEUE.MOVE.LIST.{self.dead}"))["tasks"]
            return task["state"] == state and problem in task.get("problem", "")

        await until(f"a move task that is {state}", is_reached)

    async def fill(self, client):
        """Leaves a task whose job waits for space in its source."""
        await self.add(client, "bad")
        await (await self.take(client)).term()
        await await_count(client, self.dead, 1)
        await await_count(client, self.name, 0)
        await self.add(client, "filler")
        await api(client, f"QUEUE.MOVE.START.{self.dead}", {})
        await self.await_task(client, "running", "is full")

    async def use(self, client):
        await self.await_task(client, "running", "is full")
        await (await self.take(client)).ack_sync(timeout=20)
        await self.await_task(client, "completed")
        await (await self.take(client)).term()
        expect((await pull(client, self.dead, "workers", 1))[0].data, b"bad")
        await await_count(client, self.name, 0)


class Workflows(Queues):
    """Workflows, with their blocked jobs and results"""

    name = "q_workflows"

    async def add_step(self, client, step, job):
        headers = {"Nats_Msg_Id": job, "Wiber_Workflow": "order", "Wiber_Step": str(step)}
        return await publish(client, f"{self.name}.acme.send", job, **headers)

    async def workflow(self, client, verb, **fields):
        return await api(client, f"JOB.{verb}.{self.name}.acme", {"workflow": "order", **fields})

    async def fill(self, client):
        for step, job in enumerate(["charge", "mail", "close"], 1):
            await self.add_step(client, step, job)
        await client.request((await self.take(client)).reply, b'+ACK {"result":{"paid":7}}', timeout=20)
        await (await self.take(client)).term()
        await self.await_state(client, "mail", "dead")

    async def use(self, client):
        status = await self.workflow(client, "INFO")
        counts = {state: count for state, count in status["jobs"].items() if count}
        expect((status["state"], counts), ("stuck", {"done": 1, "dead": 1, "blocked": 1}))
        [charge] = (await self.workflow(client, "INFO", results=True))["jobs"]
        expect((charge["id"], charge["result"]), ("charge", {"paid": 7}))
        expect((await self.add_step(client, 1, "charge")).duplicate, True)
        await self.workflow(client, "RETRY")
        for job in b"mail", b"close":
            message = await self.take(client)
            expect(message.data, job)
            await message.ack_sync(timeout=20)
        expect((await self.workflow(client, "INFO", wait=10 * 10**9))["state"], "done")


class Successors(Queues):
    """Jobs that wait to replace a running job"""

    name = "q_successors"

    async def replace(self, client, payload):
        return await publish(client, f"{self.name}.acme.send", payload, Wiber_Replace_Id="sync")

    async def fill(self, client):
        await self.replace(client, "running")
        self.receipt = (await self.take(client)).reply
        await self.replace(client, "successor")

    async def use(self, client):
        jobs = (await api(client, f"QUEUE.INFO.{self.name}"))["jobs"]
        expect((jobs["running"], jobs["blocked"], jobs["waiting"]), (1, 1, 0))
        await self.replace(client, "newest")
        await client.request(self.receipt, b"+ACK", timeout=20)
        expect((await self.take(client)).data, b"newest")


class History(Queues):
    """The history of finished jobs"""

    name = "q_history"

    async def declare(self, client):
        options = ["--key", "subject:2", "--ack-wait", "1h", "--history", "2"]
        await client.site.run("queue", "add", self.name, *options, user=client.login[0])

    async def finish(self, client, job, listed):
        async def is_listed():
            jobs = (await api(client, f"JOB.LIST.{self.name}", {"state": "done"}))["jobs"]
            return [status["id"] for status in jobs] == listed

        await self.add(client, job)
        await (await self.take(client)).ack_sync(timeout=20)
        await until(f"the history {listed}", is_listed)

    async def fill(self, client):
        await self.finish(client, "first", ["first"])
        await self.finish(client, "second", ["second", "first"])

    async def use(self, client):
        await self.finish(client, "third", ["third", "second"])
