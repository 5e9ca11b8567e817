"""Unpacks the documents of release 0.4.0, and the recordings of its binary."""

import re
import shutil
import subprocess
from pathlib import Path

from wibertests.programs.breaks import ALLOWED
from wibertests.rig.paths import ROOT

FIXTURE = ROOT / "Tests/Fixtures/0.4.0-programs"


def unpack():
    """Returns a new folder with the files of the fixture, to which the allowed breaks have been applied."""
    folder = Path("release").absolute()
    shutil.copytree(FIXTURE, folder)
    subprocess.run(["tar", "-xf", "documents.tar.xz", "--no-same-owner"], cwd=folder, check=True)
    newer, _ = re.split(r"\n## 0\.4\.0\b", (ROOT / "CHANGELOG.md").read_text())
    steps = " ".join("".join(re.findall(r"(?s)\n### Upgrade steps\n(.*?)(?=\n##|\Z)", newer)).split())
    for entry in ALLOWED:
        step, file = " ".join(entry.upgrade_step.split()), folder / entry.file
        assert step and step in steps, f"CHANGELOG.md lacks the upgrade step of {entry}"
        assert entry.old and entry.old in file.read_text(), f"The fixture lacks the old text of {entry}"
        file.write_text(file.read_text().replace(entry.old, entry.new))
    return folder


def lines(file):
    return file.read_text().splitlines()


def blocks(page):
    """The language and the text of each code block in a file."""
    return re.findall(r"(?s)```(\w+)\n(.*?)```", page.read_text())


def expect_none(problems):
    advice = "Restore the behavior, or add an upgrade step to CHANGELOG.md and to wibertests/programs/breaks.py."
    assert not problems, "\n".join(["Programs for release 0.4.0 would break:", *problems, advice])
