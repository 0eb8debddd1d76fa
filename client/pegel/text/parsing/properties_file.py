"""Reads and writes properties files like Java (``java.util.Properties``), as used by Kafka.

A line is ``key=value``, ``key: value`` or ``key value``; a backslash at its end continues it, and
before a character escapes it. Spaces around a value are ignored, as in all of Kafka's configs.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

_BLANKS = " \t\f"
_NAMED = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_KEY = re.compile(r"((?:\\.|[^\\=: \t\f])*)[ \t\f]*([=:]?)[ \t\f]*(.*)", re.DOTALL)
# Lines of a PEM key that was pasted without backslashes must not appear in errors.
_LIKE_A_KEY = re.compile(r"[A-Za-z0-9+/=]{16,}")
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)


class PropertiesError(ValueError):
    """A malformed line; the text quotes it."""


def parse(text: str) -> dict[str, str]:
    """The settings in a file; for a repeated key, the last one. Raises PropertiesError."""
    settings: dict[str, str] = {}
    lines = iter(enumerate(re.split(r"\r\n|\r|\n", text), 1))
    for number, first in lines:
        whole = first.lstrip(_BLANKS)
        if not whole or whole[0] in "#!":
            continue
        parts = [whole]
        while _continues(parts[-1]):
            _, more = next(lines, (0, ""))
            parts[-1] = parts[-1][:-1]
            parts.append(more.lstrip(_BLANKS))
        whole = "".join(parts)
        found = _KEY.fullmatch(whole)
        if found is None or not (found[2] or found[3]) or not found[1]:
            shown = "the text" if _LIKE_A_KEY.fullmatch(whole) else repr(whole)
            raise PropertiesError(f"line {number}: {shown} is not key=value")
        settings[_unescape(found[1])] = _unescape(found[3]).strip()
    return settings


def write(settings: Mapping[str, str]) -> str:
    """Write lines that ``parse`` reads as the same settings."""
    return "".join(f"{_escape(k, '=: ')}={_escape(v, '')}\n" for k, v in settings.items())


def _continues(line: str) -> bool:
    return (len(line) - len(line.rstrip("\\"))) % 2 == 1


def _unescape(text: str) -> str:
    def meant(found: re.Match[str]) -> str:
        escaped = found[1]
        return chr(int(escaped[1:], 16)) if len(escaped) == 5 else _NAMED.get(escaped, escaped)

    return _ESCAPE.sub(meant, text)


def _escape(text: str, separators: str) -> str:
    names = {character: name for name, character in _NAMED.items()}
    out = []
    for place, character in enumerate(text):
        if character in names:
            out.append("\\" + names[character])
        elif character in separators + "\\" or (place == 0 and character in "#!"):
            out.append("\\" + character)
        else:
            out.append(character)
    return "".join(out)
