"""Matches clients' regular expressions in linear time.

Python's own engine backtracks: a pattern like ``(a+)+b`` could block a broker for hours. Here, all
alternatives are followed at the same time (Thompson's construction), and each step is cached.
Features that require backtracking are not supported: back references, look-ahead, possessive
quantifiers.
"""

from __future__ import annotations

import re
from typing import NamedTuple

# Maximum number of states in a compiled pattern, and of cached steps.
MAX_PLACES = 2_000
MAX_STEPS = 20_000
# States that compiling and matching may visit, at about a microsecond each. Usual patterns need a
# few thousand for any number of texts, as steps are cached.
MAX_VISITS = 400_000
# What it takes to compile a part of a pattern, in visits.
COMPILING = 4
_TIMES = re.compile(r"\{(\d{1,4})(?:(,)(\d{0,4}))?\}")
_CLASS = re.compile(r"\[\^?\]?(?:\\.|[^\]\\])*\]", re.DOTALL)
_ESCAPE = re.compile(r"\\(?:[dDwWsStn]|[^a-zA-Z0-9])", re.DOTALL)
# Text that stands for itself, as Java's Pattern.quote writes it.
_QUOTED = re.compile(r"\\Q(.*?)(?:\\E|$)", re.DOTALL)
_NAME = re.compile(r"P?<[A-Za-z]\w*>", re.ASCII)


class PatternError(ValueError):
    """An invalid regular expression, or one that cannot be matched in linear time."""


class _Character(NamedTuple):
    """A single character, as a pattern for Python's engine."""

    source: str


class _Anchor(NamedTuple):
    """The begin or the end of the text."""

    at_end: bool


class _Sequence(NamedTuple):
    """A sequence."""

    parts: tuple[_Part, ...]


class _Alternatives(NamedTuple):
    """Alternatives."""

    parts: tuple[_Part, ...]


class _Repetition(NamedTuple):
    """A repetition; ``most`` is None if it is unlimited."""

    part: _Part
    least: int
    most: int | None


_Part = _Character | _Anchor | _Sequence | _Alternatives | _Repetition


class _Parser:
    """Parses a pattern. Raises PatternError."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0

    def read(self) -> _Part:
        part = self._any()
        if self._at < len(self._text):
            raise PatternError(f"unmatched ) at {self._at}")
        return part

    def _take(self, text: str) -> bool:
        found = self._text.startswith(text, self._at)
        self._at += len(text) * found
        return found

    def _any(self) -> _Part:
        parts = [self._all()]
        while self._take("|"):
            parts.append(self._all())
        return parts[0] if len(parts) == 1 else _Alternatives(tuple(parts))

    def _all(self) -> _Part:
        parts: list[_Part] = []
        while self._at < len(self._text) and self._text[self._at] not in "|)":
            if self._text[self._at] in "^$":
                parts.append(_Anchor(self._take("$")))
                self._at += not parts[-1].at_end  # type: ignore[union-attr]
            else:
                parts.append(self._times(self._one()))
        return _Sequence(tuple(parts))

    def _one(self) -> _Part:
        text, at = self._text, self._at
        if self._take("("):
            if self._take("?") and not self._take(":"):
                name = _NAME.match(text, self._at)
                if name is None:
                    raise PatternError(f"no such group at {at}")
                self._at = name.end()
            part = self._any()
            if not self._take(")"):
                raise PatternError(f"missing ) for the group at {at}")
            return part
        quoted = _QUOTED.match(text, at)
        if quoted is not None:
            self._at = quoted.end()
            return _Sequence(tuple(_Character(re.escape(character)) for character in quoted[1]))
        form = {"[": _CLASS, "\\": _ESCAPE}.get(text[at])
        if form is not None:
            found = form.match(text, at)
            if found is None or "[:" in found[0]:
                raise PatternError(f"syntax error at {at}")
            self._at = found.end()
            return _Character(found[0])
        if text[at] in "*+?{":
            raise PatternError(f"{text[at]} is not expected at {at}")
        self._at += 1
        return _Character("." if text[at] == "." else re.escape(text[at]))

    def _times(self, part: _Part) -> _Part:
        times: _Part | None = None
        if self._take("*"):
            times = _Repetition(part, 0, None)
        elif self._take("+"):
            times = _Repetition(part, 1, None)
        elif self._take("?"):
            times = _Repetition(part, 0, 1)
        elif (found := _TIMES.match(self._text, self._at)) is not None:
            self._at = found.end()
            least = int(found[1])
            most = least if not found[2] else int(found[3]) if found[3] else None
            if most is not None and most < least:
                raise PatternError(f"{found[0]} is the wrong way round")
            times = _Repetition(part, least, most)
        if times is None:
            return part
        self._take("?")  # lazy quantifiers make no difference when the whole text must match
        return times


class _State(NamedTuple):
    """A state; ``takes`` a character before continuing, or continues at once in all ``ways``.

    ``edge``: it continues only there.
    """

    takes: re.Pattern[str] | None
    ways: list[int]
    edge: _Anchor | None = None


_States = frozenset[int]


class Pattern:
    """A compiled pattern. Raises PatternError, also later, if it takes too much time."""

    def __init__(self, text: str) -> None:
        self._visits = 0
        self._places = [_State(None, [])]  # the final state
        try:
            first = self._compile(_Parser(text).read(), 0)
        except RecursionError:
            raise PatternError("it is nested too deeply") from None
        self._begin = self._reach([first], _Anchor(at_end=False))
        self._steps: dict[tuple[_States, str], _States] = {}

    def matches(self, text: str) -> bool:
        """Whether the pattern matches the whole of ``text``."""
        states = self._begin
        for character in text:
            found = self._steps.get((states, character))
            if found is None:
                if len(self._steps) >= MAX_STEPS:
                    self._steps.clear()
                found = self._steps[states, character] = self._next(states, character)
                self._visit(len(states) + len(found))
            if not found:
                return False
            states = found
        return 0 in states or 0 in self._reach([*states], _Anchor(at_end=True))

    def _visit(self, states: int) -> None:
        self._visits += states
        if self._visits > MAX_VISITS:
            raise PatternError("it is too complex")

    def _next(self, states: _States, character: str) -> _States:
        reached: list[int] = []
        for state in states:
            takes, ways, _ = self._places[state]
            if takes is not None and takes.fullmatch(character):
                reached += ways
        return self._reach(reached)

    def _reach(self, states: list[int], here: _Anchor | None = None) -> _States:
        """Add all states that can be reached without reading another character."""
        found = set(states)
        while states:
            takes, ways, edge = self._places[states.pop()]
            if takes is None and edge in (None, here):
                states += [way for way in ways if way not in found]
                found.update(ways)
        return frozenset(found)

    def _compile(self, part: _Part, after: int) -> int:
        """Compile ``part``; returns its first state. It continues with the state ``after``."""
        self._visit(COMPILING)
        match part:
            case _Character(source):
                try:
                    return self._place(re.compile(source), [after])
                except re.error as error:
                    raise PatternError(str(error)) from None
            case _Anchor():
                return self._place(None, [after], part)
            case _Sequence(parts):
                for each in reversed(parts):
                    after = self._compile(each, after)
                return after
            case _Alternatives(parts):
                return self._place(None, [self._compile(each, after) for each in parts])
            case _Repetition(repeated, least, most):
                if most is None:
                    again = self._place(None, [after])
                    self._places[again].ways.append(self._compile(repeated, again))
                    after = again
                for _ in range((most or least) - least):
                    after = self._place(None, [after, self._compile(repeated, after)])
                for _ in range(least):
                    after = self._compile(repeated, after)
                return after

    def _place(
        self, takes: re.Pattern[str] | None, ways: list[int], edge: _Anchor | None = None
    ) -> int:
        if len(self._places) >= MAX_PLACES:
            raise PatternError("it is too large")
        self._places.append(_State(takes, ways, edge))
        return len(self._places) - 1
