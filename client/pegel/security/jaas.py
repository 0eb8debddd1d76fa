"""Options of login modules, as JAAS files and ``sasl.jaas.config`` have them."""

from __future__ import annotations

import re

# A comment, or an option. Values may be in either kind of quotes.
_OPTION = re.compile(
    r"""//[^\n]*|/\*.*?\*/"""
    r"""|([^\s="';{}]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s"';]+))""",
    re.DOTALL,
)
# Those of Java's StreamTokenizer: at most three octal digits, a name, or the character itself.
_ESCAPE = re.compile(r"\\([0-3][0-7]{0,2}|[4-7][0-7]?|.)", re.DOTALL)
_NAMED = dict(zip("abfnrtv", "\a\b\f\n\r\t\v", strict=True))
_USER = "user_"
# The beginning of a section in a file, such as ``KafkaServer {``.
_SECTION = re.compile(r"(?<![\w.])([\w.]+)\s*\{(?=\s|org\.)")


def options(text: str) -> dict[str, str]:
    """All options by name; of modules that have the same option, the last one counts."""
    return {
        name: bare or _ESCAPE.sub(_meant, double or single)
        for name, double, single, bare in _OPTION.findall(text)
        if name
    }


def users(text: str) -> dict[str, str]:
    """Those who may log in with PLAIN, with their passwords."""
    return {
        name.removeprefix(_USER): password
        for name, password in options(text).items()
        if name.startswith(_USER)
    }


def broker_logins(text: str) -> set[tuple[str, str]]:
    """The names and passwords with which a broker logs in to others, from a setting or a file."""
    head, *sections = _SECTION.split(text)
    named = zip(sections[::2], sections[1::2], strict=True)
    modules = map(options, [head, *(body for name, body in named if name.endswith("KafkaServer"))])
    return {
        (each.get("username", ""), each["password"]) for each in modules if each.get("password")
    }


def _meant(escape: re.Match[str]) -> str:
    escaped = escape[1]
    return chr(int(escaped, 8)) if escaped[0] in "01234567" else _NAMED.get(escaped, escaped)
