"""Runs a real Chromium.

    with LaunchedCluster() as cluster, Browser() as browser:
        page = browser.open(cluster.console + "/#/topics")

Environment:
    WIBER_CONSOLE_DIST  A directory with console.js and console.css, to use instead of the bundle
                        that the executable embeds.
    WIBER_CHROMIUM      The browser. The default is /usr/bin/chromium-headless-shell, which needs
                        less processor time than the full browser.
"""

import os
import pathlib
import urllib.error
import urllib.parse
import urllib.request

from playwright.sync_api import expect, sync_playwright

from wibertests.rig.checks import DEADLINE_SECONDS

DESKTOP = {"width": 1280, "height": 800}
PHONE = {"width": 375, "height": 740}

expect.set_options(timeout=DEADLINE_SECONDS * 1000)


class Browser:
    """Runs Chromium. Leaving the `with` block fails if any page had a problem.

    Problems are uncaught exceptions, violations of the content security policy, JavaScript
    dialogs, and requests to an origin other than the page's own.
    """

    def __enter__(self):
        self.problems = []
        self._playwright = sync_playwright().start()
        self._chromium = self._playwright.chromium.launch(
            executable_path=os.environ.get("WIBER_CHROMIUM", "/usr/bin/chromium-headless-shell"),
            # Without a GPU, Chromium would emulate one on the processor.
            args=["--no-sandbox", "--disable-gpu", "--disable-software-rasterizer"],
        )
        return self

    def __exit__(self, error_type, error, traceback):
        self._chromium.close()
        self._playwright.stop()
        if problems := "\n".join(dict.fromkeys(self.problems)):
            raise AssertionError("Problems in the browser:\n" + problems)

    def open(self, url, **options):
        """Opens `url` in a new window. `options` are those of Playwright's `new_context`."""
        context = self._chromium.new_context(**({"viewport": DESKTOP, "locale": "en-US"} | options))
        context.set_default_timeout(DEADLINE_SECONDS * 1000)
        if dist := os.environ.get("WIBER_CONSOLE_DIST"):
            for name in ("console.js", "console.css"):
                context.route(f"**/{name}", self._serve(pathlib.Path(dist, name)))
        page = context.new_page()
        page.on("pageerror", lambda error: self.problems.append(f"Exception: {error.stack}"))
        page.on("console", self._check_message)
        page.on("dialog", self._refuse_dialog)
        page.on("request", lambda sent: self._check_origin(sent.url, url))
        page.goto(url)
        return page

    def log_in(self, url, token):
        """Opens `url` in a new window, and logs in with a token."""
        page = self.open(url)
        button(page, "Token").click()
        page.get_by_label("Token", exact=True).fill(token)
        button(page, "Log in").click()
        return page

    @staticmethod
    def _serve(path):
        return lambda route: route.fulfill(path=path)

    def _check_message(self, message):
        # Chromium also logs each failed request, and those are expected while nodes are down.
        if message.type == "error" and not message.text.startswith("Failed to load resource"):
            self.problems.append(f"Console error: {message.text}")

    def _refuse_dialog(self, dialog):
        self.problems.append(f"JavaScript dialog: {dialog.message}")
        dialog.dismiss()

    def _check_origin(self, url, page_url):
        target, own = urllib.parse.urlsplit(url), urllib.parse.urlsplit(page_url)
        if target.scheme not in ("data", "blob") and target[:2] != own[:2]:
            self.problems.append(f"Request to another origin: {url}")


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def figure(scope, label):
    return scope.locator(f"dt:text-is('{label}') + dd").first


def assert_no_horizontal_overflow(page):
    overflow = page.evaluate("() => document.documentElement.scrollWidth - document.documentElement.clientWidth")
    assert overflow <= 0, f"{page.url} is {overflow} px wider than the window"
