"""Drives the guides of `wiber guide` in a real Chromium. See rig/browser.py for the environment."""

import collections
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import urllib.error

from playwright.sync_api import expect

from wibertests.rig.browser import PHONE, Browser, assert_no_horizontal_overflow
from wibertests.rig.checks import until
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import BINARY
from wibertests.rig.web import request

GUIDES = ["election", "replication", "storage", "topics", "consumers", "failures", "clocks", "event-time"]
SANDBOXES_MAX = 4
SMALL_LAPTOP = {"width": 1280, "height": 720}
LAPTOP = {"width": 1366, "height": 768}
TALLEST_GUIDES = ["clocks", "consumers", "event-time"]

# The panels that are not entirely above the controls. The clocks guide keeps its cluster and logs further down.
COVERED_PANELS = """() => {
    const controls = document.querySelector(".guide-transport").getBoundingClientRect();
    const picture = document.querySelector(".guide-picture")?.getBoundingClientRect();
    const limit = Math.min(controls.top, picture?.bottom ?? Infinity) + 1;
    return [...document.querySelectorAll(".guide-viewer .card:not(.clocks .guide-stage, .clocks .guide-logs)")]
        .filter((card) => card.getBoundingClientRect().bottom >
            (card.matches(".guide-transport") ? innerHeight : limit))
        .map((card) => card.className);
}"""


@contextlib.contextmanager
def guide_server():
    """Yields the process and its URL."""
    with spawn(BINARY, "guide", stdout=subprocess.PIPE, text=True) as server:
        try:
            yield server, re.search(r"http://[\d.]+:\d+", server.stdout.readline())[0]
        finally:
            server.kill()


def process_status(pid):
    """The fields of /proc/PID/stat from the state on, or None if the process has ended."""
    with contextlib.suppress(OSError):
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return None if fields[0] == "Z" else fields
    return None


def workers(server):
    pids = [int(name) for name in os.listdir("/proc") if name.isdigit()]
    return {pid for pid in pids if (process_status(pid) or [0, 0])[1] == str(server.pid)}


def status_of(url, body):
    try:
        request("POST", url, body)
    except urllib.error.HTTPError as error:
        return error.code
    return 200


def story_steps(page, base, guide):
    """Shows each step of a story, and yields its number."""
    page.goto(f"{base}#/guides/{guide}")
    caption = page.locator(f".guide-viewer.{guide} .guide-caption")
    expect(caption).to_contain_text("Step 1 of")
    count = int(re.search(r"Step 1 of (\d+)", caption.inner_text())[1])
    assert count >= 7, f"{guide} has only {count} steps"
    yield 1
    for step in range(2, count + 1):
        page.keyboard.press("ArrowRight")
        expect(caption).to_contain_text(f"Step {step} of")
        yield step


def walk_story(page, base, guide):
    list(story_steps(page, base, guide))
    expect(page.get_by_role("button", name="Next")).to_be_disabled()
    expect(page.locator(".guide-rule")).to_contain_text("Rule")
    assert_no_horizontal_overflow(page)


def move_slider(page):
    """Starts at the end of the event-time story."""
    delivered, slider = page.locator("[data-row=Delivered]"), page.get_by_label("Window")
    expect(delivered).to_have_text("ABCED lateFG")
    slider.press("End")
    expect(delivered).to_have_text("ABCDEFG")
    slider.press("Home")
    expect(page.locator(".guide-window output")).to_contain_text("3 late")


def assert_consumer_has_finished(page):
    """Starts at the end of the consumers story."""
    states = ["done"] * 3 + ["dead letter"] + ["done"] * 3 + ["in flight"]
    expect(page.locator("[data-job] .state")).to_contain_text(states)
    expect(page.locator(".guide-shelf li")).to_have_text("D ann, no attempts left")


def test_every_story_reaches_its_end(browser, url):
    page = browser.open(url, reduced_motion="reduce", viewport=PHONE)
    for guide in GUIDES:
        walk_story(page, url + "/", guide)
    move_slider(page)
    page.close()


def test_the_controls_cover_nothing_on_a_laptop(browser, server, url):
    page = browser.open(url, reduced_motion="reduce")
    for viewport, guide in [(LAPTOP, one) for one in TALLEST_GUIDES] + [(SMALL_LAPTOP, one) for one in GUIDES]:
        page.set_viewport_size(viewport)
        for step in story_steps(page, url + "/", guide):
            covered = page.evaluate(COVERED_PANELS)
            assert not covered, f"step {step} of {guide} hides {covered} at {viewport}"
    for guide in TALLEST_GUIDES:
        page.goto(f"{url}/#/guides/{guide}/sandbox")
        expect(page.locator(f".guide-viewer.{guide} .guide-controls")).to_be_visible()
        covered = page.evaluate(COVERED_PANELS)
        assert not covered, f"the sandbox of {guide} hides {covered}"
    page.get_by_role("link", name="Story").click()
    until(lambda: not workers(server), "the sandbox to end with its page")
    page.close()


def test_heartbeats_are_hidden_until_the_reader_asks(browser, url):
    page = browser.open(url, reduced_motion="reduce")
    assert 4 in story_steps(page, url + "/", "clocks")  # Stops at that step.
    heartbeats = page.locator(".guide-point:not(.topic)")
    expect(page.locator(".guide-point.stamp .name")).to_have_text(["A"])
    assert heartbeats.count() == 0, f"{heartbeats.count()} points belong to heartbeats"
    page.get_by_label("Show heartbeats").press("Space")
    expect(heartbeats).not_to_have_count(0)
    page.keyboard.press("ArrowRight")
    expect(page.locator(".guide-caption")).to_contain_text("Step 5 of")
    # Before this step, it depends on the faster follower whether two events are concurrent.
    expect(page.locator(".guide-point.concurrent")).to_have_count(2)
    page.close()


def effects(points, start):
    """The indexes of the points that a chain of messages reaches from the point at `start`."""
    nodes, flights, reached = {points[start]["node"]}, set(), set()
    for index, point in enumerate(points[start:], start):
        if point["node"] in nodes or (point["kind"] == "receive" and point["flight"] in flights):
            nodes.add(point["node"])
            flights.add(point.get("flight"))
            reached.add(index)
    return reached


def topic_points(points):
    """The indexes of the points that are not background traffic, by node, kind and Lamport value."""
    flights = {point.get("flight") for point in points if "label" in point}
    indexes = collections.defaultdict(list)
    for index, point in enumerate(points):
        if "label" in point or (point["kind"] == "receive" and point["flight"] in flights):
            indexes[point["node"], point["kind"], point["lamport"]].append(index)
    return indexes


def test_no_chain_of_messages_links_the_marked_events(browser, url):
    points = request("GET", url + "/api/guides/clocks")["points"]
    indexes = topic_points(points)
    kinds = {"stamps": "stamp", "sends": "send", "receives": "receive"}
    page = browser.open(url, reduced_motion="reduce", viewport=PHONE)
    for step in story_steps(page, url + "/", "clocks"):
        titles = page.locator(".guide-point.concurrent title").all_text_contents()
        # If the leader's second copy of A arrives first, all events up to that receipt form one chain.
        if step < 4 or (step == 4 and not titles):
            continue
        assert len(titles) == 2, f"step {step} marks {titles}"
        marked = [re.fullmatch(r"(\w+) (\w+) .* has (\d+)\.", title).groups() for title in titles]
        first, second = (indexes[node, kinds[verb], int(value)][-1] for node, verb, value in marked)
        assert first < second and second not in effects(points, first), f"step {step} marks {titles}"
        values = sorted({value for _, _, value in marked}, key=int)
        expect(page.locator(".guide-concurrency mark")).to_have_text(values)
    page.close()


def test_a_chain_through_the_client_links_two_events(browser, url):
    story = request("GET", url + "/api/guides/clocks")
    story["points"] = [
        {"t": 1, "kind": "stamp", "node": "n1", "lamport": 1, "label": "A"},
        {"t": 40, "kind": "stamp", "node": "n2", "lamport": 2, "label": "B"},
    ]
    reply = {"t": 1, "arrives": 12, "from": "n1", "to": "client", "kind": "yes"}
    page = browser.open(url, reduced_motion="reduce")
    page.route("**/api/guides/clocks", lambda route: route.fulfill(json=story))
    # The client publishes B either before or after it gets the reply for A.
    for sent, marked in [(11, 2), (13, 0)]:
        story["messages"] = [reply, {"t": sent, "arrives": 40, "from": "client", "to": "n2", "kind": "client"}]
        page.goto(url)
        assert 2 in story_steps(page, url + "/", "clocks")
        expect(page.locator(".guide-point")).to_have_count(2)
        assert page.locator(".guide-point.concurrent").count() == marked
    page.close()


def test_a_new_leader_replaces_one_that_crashed(browser, server, url):
    page = browser.open(url + "/#/guides/election/sandbox")
    leader = page.locator(".guide-node[data-role=leader]")
    old = leader.get_attribute("data-node")
    page.get_by_label("Speed").select_option("4")
    page.get_by_role("button", name="Crash").click()
    expect(page.locator(f".guide-node[data-node={old}]")).to_have_attribute("data-role", "down")
    new = leader.get_attribute("data-node")
    assert new != old
    page.get_by_role("button", name=new, exact=True).click()
    page.get_by_role("button", name=f"Publish through {new}").click()
    expect(page.locator(".guide-feed")).to_contain_text("The client gets OK 1 for A")
    page.get_by_role("link", name="Story").click()
    until(lambda: not workers(server), "the sandbox to end with its page")
    page.close()


def test_a_terminated_message_becomes_a_dead_letter(browser, server, url):
    page = browser.open(url + "/#/guides/consumers/sandbox")
    page.get_by_label("Speed").select_option("4")
    page.get_by_role("button", name="Order from ann").click()
    # A worker keeps its message until it answers, so this also works after the ack wait has ended.
    page.locator("button:enabled", has_text="Terminate").first.click()
    expect(page.locator(".guide-shelf li")).to_contain_text("A ann")
    expect(page.locator("[data-job=A] .state")).to_have_text("dead letter")
    page.get_by_role("link", name="Guides").first.click()
    until(lambda: not workers(server), "the sandbox to end with its page")
    page.close()


def test_sandboxes_are_limited_and_end_with_the_server(server, url):
    def open_sandbox():
        return request("POST", url + "/api/sandboxes", {"guide": "topics"})["sandbox"]

    first = f"{url}/api/sandboxes/{open_sandbox()}"
    (pid,) = workers(server)
    assert os.getpriority(os.PRIO_PROCESS, pid) == 19
    assert re.search(r"Max cpu time +60 ", pathlib.Path(f"/proc/{pid}/limits").read_text())
    assert status_of(first, {"action": "explode"}) == 400
    os.kill(pid, signal.SIGKILL)
    assert status_of(first, {"action": "advance", "ms": 1}) == 410

    for _ in range(SANDBOXES_MAX):
        open_sandbox()
    assert status_of(url + "/api/sandboxes", {"guide": "topics"}) == 429
    pids = workers(server)
    server.kill()
    until(lambda: not any(map(process_status, pids)), "the workers to end")


def test_the_export_works_without_a_server(browser):
    with tempfile.TemporaryDirectory(prefix="wiber-guides-") as directory:
        subprocess.run([BINARY, "guide", "--export", directory], check=True)
        index = pathlib.Path(directory, "index.html").as_uri()
        page = browser.open(index, reduced_motion="reduce")
        expect(page.get_by_role("link", name="Start the story")).to_have_count(len(GUIDES))
        expect(page.get_by_text("Wiber is a messaging server")).to_be_visible()
        expect(page.get_by_role("link", name="Sandbox")).to_have_count(0)
        walk_story(page, index, "consumers")
        assert_consumer_has_finished(page)
        walk_story(page, index, "clocks")
        expect(page.locator(".guide-point.stamp .name")).to_have_text(["A", "B", "C"])
        walk_story(page, index, "event-time")
        move_slider(page)
        page.get_by_role("link", name="Sandbox", exact=True).click()
        expect(page.get_by_role("alert")).to_contain_text("wiber guide")


def main():
    with Browser() as browser, guide_server() as (server, url):
        test_every_story_reaches_its_end(browser, url)
        test_the_controls_cover_nothing_on_a_laptop(browser, server, url)
        test_heartbeats_are_hidden_until_the_reader_asks(browser, url)
        test_no_chain_of_messages_links_the_marked_events(browser, url)
        test_a_chain_through_the_client_links_two_events(browser, url)
        test_a_new_leader_replaces_one_that_crashed(browser, server, url)
        test_a_terminated_message_becomes_a_dead_letter(browser, server, url)
        test_sandboxes_are_limited_and_end_with_the_server(server, url)
        test_the_export_works_without_a_server(browser)


if __name__ == "__main__":
    main()
