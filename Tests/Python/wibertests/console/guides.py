"""Drives the guides of `wiber guide` in a real Chromium. See rig/browser.py for the environment."""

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


def walk_story(page, base, guide):
    page.goto(f"{base}#/guides/{guide}")
    caption = page.locator(f".guide-viewer.{guide} .guide-caption")
    expect(caption).to_contain_text("Step 1 of")
    count = int(re.search(r"Step 1 of (\d+)", caption.inner_text())[1])
    assert count >= 7, f"{guide} has only {count} steps"
    for step in range(2, count + 1):
        page.keyboard.press("ArrowRight")
        expect(caption).to_contain_text(f"Step {step} of")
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
        test_a_new_leader_replaces_one_that_crashed(browser, server, url)
        test_a_terminated_message_becomes_a_dead_letter(browser, server, url)
        test_sandboxes_are_limited_and_end_with_the_server(server, url)
        test_the_export_works_without_a_server(browser)


if __name__ == "__main__":
    main()
