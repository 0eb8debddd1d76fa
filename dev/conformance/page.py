"""Generates docs/reference/differences.md: ``page.md`` with the accepted differences filled in."""

from __future__ import annotations

import textwrap

from dev.conformance import kept
from dev.conformance.compare import Reason, reasons
from dev.conformance.script import FOLDER, OLD_KAFKA, conversations

PATH = FOLDER.parents[1] / "docs/reference/differences.md"
GROUPS = ("missing", "otherwise", "rare")


def text() -> str:
    """The text of the page, up to date."""
    page = (FOLDER / "page.md").read_text()
    page = page.replace("<count>", str(len(conversations())))
    page = page.replace("<version>", kept.kafka_version())
    page = page.replace("<old>", OLD_KAFKA)
    for group in GROUPS:
        entries = [_entry(reason) for reason in reasons() if reason.group == group]
        page = page.replace(f"<{group}>", "\n".join(entries))
    return page


def _entry(reason: Reason) -> str:
    return textwrap.fill(
        f"- **{reason.title}.** {reason.text}",
        120,
        subsequent_indent="  ",
        break_long_words=False,
        break_on_hyphens=False,
    )
