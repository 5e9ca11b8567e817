"""Runs a flow of each protocol in threads, and checks what the flows have stored and delivered."""

import contextlib
import threading

from wibertests.rig.checks import until
from wibertests.upgrades.fixtures import Client
from wibertests.upgrades.rolling.flows import (
    FAILURES,
    PASSWORD,
    USER,
    FIFOQueue,
    HTTPTopic,
    NATSQueue,
    NATSTopic,
    SQSQueue,
)
from wibertests.upgrades.rolling.mqtt_flows import MQTTFlow

# The seconds between two messages of a flow, and before another attempt.
PACE = 0.05
DRAIN_SECONDS = 600


def connect(node):
    return Client(node, **{"user": USER, "pass": PASSWORD})


class Traffic:
    """The clients use the nodes in the list `nodes`, which may grow while they run."""

    def __init__(self, nodes, wiber):
        self.nodes = list(nodes)
        devices = [MQTTFlow(f"qos{qos}", self.nodes, qos) for qos in [1, 2]]
        kinds = {"orders": NATSTopic, "mail": NATSQueue, "hooks": HTTPTopic, "tasks": SQSQueue, "steps.fifo": FIFOQueue}
        self.flows = [kind(name, self.nodes) for name, kind in kinds.items()] + devices
        self.errors = []
        for flow in self.flows:
            for command in flow.setup():
                wiber(*command)
        for flow in devices:
            flow.connect()

    @contextlib.contextmanager
    def running(self, is_draining=False):
        """Runs the clients during a block. At its end, every request has its answer."""
        stopping, aborted = threading.Event(), threading.Event()

        def repeat(flow, step, is_busy):
            while not aborted.is_set() and (not stopping.is_set() or is_busy()):
                try:
                    if step():
                        continue
                except FAILURES as failure:
                    flow.failures[f"{type(failure).__name__}: {failure}"] += 1
                except Exception as error:
                    return self.errors.append(error)
                aborted.wait(PACE)

        threads = []
        for flow in self.flows:
            steps = [(lambda flow=flow: flow.consume(is_draining), lambda flow=flow: flow.current)]
            if not is_draining:
                steps.append((flow.produce, lambda flow=flow: flow.is_sending))
            threads += [threading.Thread(target=repeat, args=(flow, *step), daemon=True) for step in steps]
        for thread in threads:
            thread.start()
        try:
            yield
            stopping.set()
            self.wait(lambda _: not any(thread.is_alive() for thread in threads), "the last answers")
        finally:
            aborted.set()

    def wait(self, is_done, description, **options):
        def condition():
            if self.errors:
                raise self.errors[0]
            return all(map(is_done, self.flows))

        try:
            until(condition, description, **options)
        except AssertionError as error:
            error.add_note(f"Not done: {[flow.name for flow in self.flows if not is_done(flow)]}\n{self.summary()}")
            raise

    def await_progress(self, phase):
        """Waits until every flow has stored and delivered further messages."""
        start = {flow: (flow.sent, len(flow.deliveries.numbers)) for flow in self.flows}

        def has_advanced(flow):
            return flow.sent >= start[flow][0] + 6 and len(flow.deliveries.numbers) >= start[flow][1] + 3

        self.wait(has_advanced, f"progress {phase}")

    def storage_problems(self, node):
        client = connect(node)
        return [f"{flow.name}, topic: {problem}" for flow in self.flows for problem in flow.storage_problems(client)]

    def delivery_problems(self, node):
        """Lets the receivers take all remaining messages, and compares what they got with what was sent."""
        client = connect(node)

        def is_drained(flow):
            if flow.is_queue:
                return not any(client.api(f"QUEUE.INFO.{flow.topic}")["jobs"].values())
            return all(flow.sent - 1 in deliveries.numbers for deliveries in flow.receivers().values())

        with self.running(is_draining=True):
            self.wait(is_drained, "the last deliveries", seconds=DRAIN_SECONDS)
        return [
            f"{flow.name}, {receiver}: {problem}"
            for flow in self.flows
            for receiver, deliveries in flow.receivers().items()
            for problem in deliveries.problems(flow.sent)
        ]

    def summary(self):
        return "\n".join(
            f"{flow.name}: {flow.sent} sent, {len(flow.deliveries.numbers)} received, retries: {dict(flow.failures)}"
            for flow in self.flows
        )
