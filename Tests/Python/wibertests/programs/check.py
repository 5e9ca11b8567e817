"""Checks WIBER_BINARY against the documents of release 0.4.0. See docs/testing.md#programs-of-a-release.

Usage: python -m wibertests.programs.check CHECK

The checks are `options`, `configurations`, `fields`, `quick`, and `pages` with any number of names of pages.
`record` writes the recordings, and accepts only the binary of that release.
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from wibertests.programs import configurations, fields, options
from wibertests.programs.fixture import FIXTURE, expect_none, lines, unpack
from wibertests.programs.pages import QUICK, SLOW
from wibertests.programs.reader import Reader, agrees
from wibertests.rig.checks import expect, run_check
from wibertests.rig.paths import BINARY
from wibertests.rig.scratch import kill_descendants

PAGES = QUICK | SLOW


def prepare():
    """Keeps the developer's own servers, logins and proxies away from the programs."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signal.valid_signals())
    for name in list(os.environ):
        if re.match(r"WIBER_(?!TEST_|IO_THREADS)|NATS_|AWS_|CELERY_|\w+_(proxy|PROXY)$", name):
            del os.environ[name]
    os.environ.update(XDG_STATE_HOME=os.getcwd(), XDG_CONFIG_HOME=os.getcwd(), PYTHONUNBUFFERED="1")
    os.environ.update(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    os.environ.update(AWS_EC2_METADATA_DISABLED="true")


def follow(release, page):
    """Yields the label, the stable output and the errors of each step."""
    folder, start = Path(page), time.monotonic()
    folder.mkdir()
    with contextlib.chdir(folder):
        try:
            reader = Reader(release, page)
            for step in PAGES[page]:
                yield str(step), *reader.perform(step)
        finally:
            kill_descendants()
    print(f"{page}: {time.monotonic() - start:.1f} s", flush=True)


def page_problems(release, page):
    """Stops at the first difference, because the later steps depend on it."""
    recorded = json.loads((release / "outputs.json").read_text())[page]
    with contextlib.closing(follow(release, page)) as steps:
        try:
            for label, output, errors in steps:
                if not agrees(output, wanted := recorded.get(label, [])):
                    return [f"{page}, step {label}: expected {wanted}, found {output}\n{errors}"]
        except AssertionError as error:
            return [f"{page}: {error}"]
    return []


def check_pages(*pages):
    release = unpack()
    expect_none([problem for page in pages or PAGES for problem in page_problems(release, page)])


def check_quick():
    check_pages(*QUICK)


def check_options():
    expect_none(list(options.problems(lines(unpack() / "options.txt"))))


def check_configurations():
    release = unpack()
    expect_none(configurations.problems(release, lines(release / "configurations.txt")))


def check_fields():
    expect_none(fields.problems(lines(unpack() / "fields.txt")))


def check_record():
    expect(subprocess.check_output([BINARY, "--version"], text=True).split()[-1], "0.4.0")
    release = unpack()
    commands = fields.commands_of(lines(release / "fields.txt"))
    recordings = {
        "options.txt": options.record(release),
        "configurations.txt": configurations.record(release),
        "fields.txt": fields.describe(commands),
    }
    for name, facts in recordings.items():
        (FIXTURE / name).write_text("".join(f"{fact}\n" for fact in facts))
    outputs = {page: {label: output for label, output, _ in follow(release, page) if output} for page in PAGES}
    (FIXTURE / "outputs.json").write_text(json.dumps(outputs, indent=2) + "\n")


if __name__ == "__main__":
    run_check(globals(), prepare)
