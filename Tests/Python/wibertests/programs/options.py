"""Compares the commands and their options with those of the release. `options.txt` has one fact in each line."""

import json
import re
import subprocess

from wibertests.rig.paths import BINARY

# docs/reference/stability.md promises nothing for these.
UNSTABLE = ("wiber sim", "wiber bench")


def describe(is_wanted=lambda name, item: True):
    """Lists the facts about the binary's commands. `is_wanted` selects among the commands and the options."""
    root = json.loads(subprocess.check_output([BINARY, "--experimental-dump-help"]))["command"]
    return list(describe_command(root, "wiber", is_wanted))


def describe_command(command, path, is_wanted):
    if path in UNSTABLE or not is_wanted(path, command):
        return
    yield f"{path}: exists"
    arguments = command.get("arguments", [])
    for position, argument in enumerate((one for one in arguments if one["kind"] == "positional"), 1):
        yield from describe_argument(argument, path, f"argument {position}")
    for argument in arguments:
        for name in argument.get("names", []):
            word = ("--" if name["kind"] == "long" else "-") + name["name"]
            if is_wanted(word, argument):
                yield from describe_argument(argument, path, f"{argument['kind']} {word}")
    for child in command.get("subcommands", []):
        for name in [child["commandName"], *child.get("aliases", [])]:
            facts = list(describe_command(child, f"{path} {name}", is_wanted))
            # An alias has the options of its command.
            yield from facts if name == child["commandName"] else [fact for fact in facts if fact.endswith(": exists")]


def describe_argument(argument, path, label):
    yield f"{path}: takes {label}"
    if argument["isRepeating"]:
        yield f"{path}: repeats {label}"
    if not argument["isOptional"]:
        yield f"{path}: requires {label}"
    for value in argument.get("allValues") or []:
        yield f"{path}: accepts {value} for {label}"


def record(release):
    """Leaves out the hidden commands and options that no document names."""
    text = " ".join(page.read_text() for page in sorted(release.rglob("*.md")))

    def is_documented(name, item):
        return item.get("shouldDisplay", True) or re.search(rf"(?<![\w-]){name}(?![\w-])", text)

    return describe(is_documented)


def problems(recorded):
    found = describe()
    yield from (f"No longer true: {fact}" for fact in sorted(set(recorded) - set(found)))
    for fact in sorted(set(found) - set(recorded)):
        path, _, rest = fact.partition(": ")
        if rest.startswith("requires ") and f"{path}: exists" in recorded:
            yield f"New: {fact}"
