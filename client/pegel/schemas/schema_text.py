"""Turns the text of a schema file, as people save it, into plain JSON. Pure."""

from __future__ import annotations

import re

# A string or comment that is never closed extends to the end, so that the search takes linear time.
_STRING_OR_COMMENT = re.compile(r'"(?:[^"\\]++|\\.)*+"?|//[^\r\n]*+|/\*.*?(?:(\*/)|\Z)', re.DOTALL)


def without_mark(text: str) -> str:
    """Remove the byte order mark that editors on Windows put at the start of a file."""
    return text.removeprefix("\ufeff")


def avro_json(text: str) -> str:
    """Blank out the comments that Avro's parser for Java allows; lines and columns stay."""

    def blanked(token: re.Match[str]) -> str:
        is_comment = token[0].startswith("//") or token[1] is not None
        return re.sub(r"[^\r\n]", " ", token[0]) if is_comment else token[0]

    text = without_mark(text)
    return _STRING_OR_COMMENT.sub(blanked, text) if "//" in text or "/*" in text else text
