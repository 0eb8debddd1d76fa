"""Files with users: one ``name:secret`` per line, where the secret is a password or a token."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class UserLine:
    """One user in a file; ``line`` counts from 1."""

    line: int
    name: str
    secret: str = field(repr=False)


def parse_users(text: str, path: str, what: str = "password", instead: str = "") -> list[UserLine]:
    """``#`` starts a comment line.

    A space at either end of a name or secret is rejected: it is invisible, and a user who cannot
    log in because of it would not find the cause. ``instead`` says how to set such a value.

    Raises:
        ValueError: with the line number, but without any of the line's content.
    """
    found: dict[str, UserLine] = {}
    for number, line in enumerate(re.split(r"\r\n|\r|\n", text), 1):
        if not line.strip() or line.startswith("#"):
            continue
        name, colon, secret = line.partition(":")
        problem = "" if name and colon and secret else f"not user:{what}"
        problem = problem or next(_problems({"name": name, what: secret}, instead), "")
        if name in found and not problem:
            problem = "this user occurs twice"
        if problem:
            raise ValueError(f"{path}, line {number}: {problem}")
        found[name] = UserLine(number, name, secret)
    if not found:
        raise ValueError(f"{path} contains no users: write lines user:{what}")
    return list(found.values())


def _problems(values: dict[str, str], instead: str) -> Iterator[str]:
    for what, value in values.items():
        if value != value.strip():
            yield f"the {what} begins or ends with a space: remove it{instead}"
        if not value.isprintable():
            yield f"the {what} has an invisible character, such as a tab: remove it{instead}"
