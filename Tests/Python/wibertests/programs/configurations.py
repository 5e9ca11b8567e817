"""Passes each YAML example of the release to `wiber config check`. `configurations.txt` lists the valid ones."""

import re
import subprocess
from pathlib import Path

from wibertests.programs.fixture import blocks
from wibertests.rig.paths import BINARY

# Most excerpts leave out the nodes.
NODES = "nodes: [{ id: n1, host: 127.0.0.1, port: 4222 }]\n"


def examples(release):
    for file in sorted(release.glob("examples/**/*.yaml")):
        yield str(file.relative_to(release)), file.read_text()
    for page in sorted(release.rglob("*.md")):
        for number, (language, text) in enumerate(blocks(page)):
            if language == "yaml":
                yield f"{page.relative_to(release)}, block {number}", text


def refusal(text):
    Path("example.yaml").write_text(text if re.search(r"(?m)^nodes:", text) else NODES + text)
    done = subprocess.run([BINARY, "config", "check", "example.yaml"], capture_output=True, text=True, timeout=60)
    return f"exit status {done.returncode}: {done.stderr}" if done.returncode else None


def record(release):
    return [name for name, text in examples(release) if not refusal(text)]


def problems(release, recorded):
    texts = dict(examples(release))
    return [f"{name}: {reason}" for name in recorded if (reason := refusal(texts[name]))]
