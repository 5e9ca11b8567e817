"""The changes that may break a program of release 0.4.0. docs/reference/stability.md says when that is allowed."""

from typing import NamedTuple


class Break(NamedTuple):
    """An upgrade step, and the same step as an edit of the unpacked fixture.

    `upgrade_step` is text under "Upgrade steps" in CHANGELOG.md, for a version after 0.4.0. `file` is a document,
    such as `docs/tutorial.md`, or a recording, such as `options.txt`. Each `old` in that file becomes `new`.
    """

    upgrade_step: str
    file: str
    old: str
    new: str


ALLOWED: list[Break] = [
    Break(
        "Add `--yes` to each script that lowers a limit with `wiber topic edit`",
        "docs/how-to/manage-topics.md",
        "--max-messages 1000000 --max-age none",
        "--max-messages 1000000 --max-age none --yes",
    ),
    Break(
        "A job that `wiber queue purge` has removed is `canceled`, and no longer `unknown`.",
        "outputs.json",
        "hooli spam: unknown",
        "hooli spam: canceled",
    ),
]
