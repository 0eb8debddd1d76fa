"""Turns docstrings and help texts into Markdown."""

from __future__ import annotations

import inspect
import re
import textwrap

_CODE = re.compile(r"(``.+?``|`[^`]+`)")
_SECTION = re.compile(r"(Args|Attributes|Returns|Yields|Raises):\n")


def inline(text: str) -> str:
    """One line, on which only the code spans are markup."""
    parts = _CODE.split(" ".join(text.split()))
    parts[::2] = (re.sub(r"[\\*\[\]]|\b_", r"\\\g<0>", part) for part in parts[::2])
    parts[::2] = (part.replace("<", "&lt;") for part in parts[::2])
    return "".join(parts)


def fenced(text: str) -> str:
    return f"```text\n{textwrap.dedent(text)}\n```"


def paragraphs(docstring: str | None) -> list[str]:
    r"""Indented paragraphs, and those that Click's ``\b`` marks, are shown as they are."""
    found = []
    for paragraph in filter(None, inspect.cleandoc(docstring or "").split("\n\n")):
        if paragraph.startswith(" ") and found and found[-1].startswith("```"):
            found[-1] = f"{found[-1].removesuffix('```')}\n{textwrap.dedent(paragraph)}\n```"
        elif paragraph.startswith((" ", "\b\n")):
            found.append(fenced(paragraph.removeprefix("\b\n")))
        elif section := _SECTION.match(paragraph):
            title, items = f"*{section[1]}:*", _list(textwrap.dedent(paragraph[section.end() :]))
            found += [title, items] if "\n" in items else [f"{title} {items.removeprefix('- ')}"]
        elif paragraph.startswith("- "):
            found.append(_list(paragraph))
        elif paragraph != "::":
            found.append(re.sub("::$", ":", inline(paragraph)))
    return found


def _list(text: str) -> str:
    """An item for each line that is not indented, unless it continues a sentence."""
    items = re.split(r"\n(?=- |[\w*, ]*\w: )(?! )", text)
    return "\n".join(f"- {inline(item.removeprefix('- '))}" for item in items)
