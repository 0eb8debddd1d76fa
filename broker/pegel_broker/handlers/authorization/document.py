"""Generates ``docs/reference/acl-operations.md``, the table of APIs; run by ``make docs``."""

from __future__ import annotations

import sys

from pegel.protocol.api_keys import APIS
from pegel.security.acl.rules import words
from pegel_broker.handlers.authorization.needs import (
    NEEDS,
    NOT_OFFERED,
    Need,
    NoRightNeeded,
)

_HEAD = """\
# ACLs that each API requires

This page is generated from the table that brokers use. [ACLs](../operations/acls.md) explains how
to grant them.

| API | required right |
|---|---|
"""


def document() -> str:
    apis: dict[str, list[str]] = {}  # by the rights that they require
    for key, needs in sorted(NEEDS.items()):
        if not isinstance(needs, NoRightNeeded):
            apis.setdefault("<br>".join(map(_said, needs)), []).append(APIS[key].name)
    rows = [f"| {', '.join(names)} | {rights} |\n" for rights, names in apis.items()]
    free = [APIS[key].name for key, needs in sorted(NEEDS.items()) if needs == NOT_OFFERED]
    first = [
        APIS[key].name
        for key, needs in sorted(NEEDS.items())
        if isinstance(needs, NoRightNeeded) and needs != NOT_OFFERED
    ]
    return (
        f"{_HEAD}{''.join(rows)}\n{', '.join(first)} require neither rights nor authentication. "
        f"These APIs are not supported, and always rejected: {', '.join(free)}.\n"
    )


def _said(need: Need) -> str:
    what = f"{words(need.operation)} on {words(need.resource)}"
    return f"{what} ({need.when})" if need.when else what


if __name__ == "__main__":
    sys.stdout.write(document())
