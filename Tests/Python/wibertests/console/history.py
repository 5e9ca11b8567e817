"""Tests that the charts show what happened before the page opened."""

import re

from playwright.sync_api import expect

from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import until
from wibertests.rig.connection import Connection
from wibertests.rig.nodes import LaunchedCluster

TOPIC = "/api/topics/orders"
CONSUMER = TOPIC + "/consumers/billing"


def values(cluster, path, name):
    series = cluster.api("GET", path + "/series?range=1h")["series"][name]
    return [value for value in series if value is not None]


def acknowledge_one(cluster):
    """Publishes a message, and acknowledges the consumer's next one."""
    cluster.api("POST", TOPIC + "/messages", {"data": "x"})
    with Connection(cluster.first.port, headers=False, no_responders=False).ready() as client:
        client.send_request("$JS.API.CONSUMER.MSG.NEXT.orders.billing", "1")
        client.request(client.next().reply)


def record_activity(cluster):
    """Leaves 7 pending messages, after some publishes and acknowledgements that are over."""
    cluster.api("POST", TOPIC + "/consumers", {"name": "billing"})
    for _ in range(7):
        cluster.api("POST", TOPIC + "/messages", {"data": "x"})

    def is_recorded():
        acknowledge_one(cluster)
        rates = [(CONSUMER, "ack_rate"), (TOPIC, "publish_rate"), ("/api", "publish_latency_p99_ms")]
        return all(any(values(cluster, path, name)) for path, name in rates)

    until(is_recorded, "the rates")


def newest(page, chart, line):
    legend = page.get_by_role("region", name=chart, exact=True).locator("dl > div")
    return legend.filter(has_text=re.compile("^" + line)).locator("dd")


def test_the_overview_has_earlier_publishes(page):
    chart = page.get_by_role("region", name="Publish latency")
    for label, step in [("5 min", "2 s"), ("24 h", "10 min"), ("1 h", "20 s")]:
        page.get_by_role("group", name="Time range").get_by_role("button", name=label).click()
        expect(page.get_by_text(f"Each point covers {step}.")).to_be_visible()
        expect(chart).to_be_visible()
        expect(chart.locator(".chart-empty")).to_have_count(0)


def test_a_topic_and_a_consumer_have_charts(cluster, page):
    page.goto(cluster.console + "/#/topics/orders")
    page.get_by_role("link", name="History").click()
    expect(page.get_by_role("button", name="1 h")).to_have_attribute("aria-pressed", "true")
    page.get_by_role("button", name="5 min").click()
    stored = cluster.api("GET", TOPIC)["messages"]
    expect(newest(page, "Stored messages", "Count")).to_have_text(str(stored))

    page.goto(cluster.console + "/#/consumers/orders/billing")
    expect(newest(page, "Backlog", "Pending")).to_have_text("7")
    expect(newest(page, "Ack rate", "Acknowledged")).to_have_text(re.compile("/s$"))


def test_a_chart_fits_its_card_before_and_after_it_is_redrawn(page):
    # The browser cannot redraw the chart while this function runs.
    overflow = page.locator(".chart").first.evaluate("""card => {
        card.style.width = "300px";
        const overflow = card.scrollWidth - card.clientWidth;
        card.style.width = "";
        return overflow;
    }""")
    assert overflow == 0, f"The chart is {overflow} px wider than its card"
    page.set_viewport_size(PHONE)
    assert_no_horizontal_overflow(page)
    until(lambda: page.locator(".chart canvas").first.bounding_box()["width"] < 375, "the narrower chart")


def main():
    with LaunchedCluster(nodes=1, settings="topics:\n  - name: orders\n") as cluster, Browser() as browser:
        record_activity(cluster)
        page = browser.open(cluster.console)
        test_the_overview_has_earlier_publishes(page)
        test_a_topic_and_a_consumer_have_charts(cluster, page)
        test_a_chart_fits_its_card_before_and_after_it_is_redrawn(page)


if __name__ == "__main__":
    main()
