"""Matches clients' regular expressions with RE2, whose syntax Kafka uses too (RE2/J).

Python's own engine backtracks: a pattern like ``(a+)+b`` could block a broker for hours. RE2 takes
linear time, and therefore has no back-references, lookaround or possessive quantifiers.
"""

from __future__ import annotations

from collections.abc import Callable

# RE2's memory limit for one pattern, covering its compiled program and its cached states. The limit
# allows about 20,000 instructions.
MEMORY_BYTES_MAX = 256 * 1024
# Matching takes linear time, but a large pattern may still take milliseconds for each of thousands
# of topics. A pattern is rejected once it has used this many seconds more processor time than a
# typical pattern would have used.
EXTRA_SECONDS_MAX = 0.4
_USUAL_SECONDS_PER_TEXT = 50e-6
# An upper bound on the duration of one RE2 step, in seconds. RE2 takes at most one step for each
# pair of an instruction and a character.
_STEP_SECONDS_MAX = 100e-9


class PatternError(ValueError):
    """An invalid regular expression, or one that needs too much memory or time."""


class Pattern:
    """A compiled regular expression.

    The constructor raises PatternError for an invalid pattern, and ``matches`` raises it once the
    pattern has used too much time. That time is measured with ``thread_time`` (see ``World``), and
    is not limited by default.
    """

    def __init__(self, text: str, thread_time: Callable[[], float] = lambda: 0.0) -> None:
        # RE2 is imported only here, because most brokers never get a pattern.
        import re2

        options = re2.Options()
        options.max_mem = MEMORY_BYTES_MAX
        options.never_capture = True
        options.log_errors = False
        try:
            self._compiled = re2.compile(text.encode(), options)
        except re2.error as error:
            raise PatternError(error.args[0].decode(errors="replace")) from None
        self._instructions: int = self._compiled.programsize
        self._thread_time = thread_time
        self._extra_seconds = 0.0

    def matches(self, text: str) -> bool:
        """Whether the pattern matches the whole of ``text``."""
        began = self._thread_time()
        found = self._compiled.fullmatch(text.encode())
        # Cap the measured time at the longest time that RE2 could have needed. That way, a pause
        # for garbage collection does not count against the pattern.
        used = min(self._thread_time() - began, self._instructions * len(text) * _STEP_SECONDS_MAX)
        self._extra_seconds = max(0.0, self._extra_seconds + used - _USUAL_SECONDS_PER_TEXT)
        if self._extra_seconds > EXTRA_SECONDS_MAX:
            raise PatternError("the pattern is too complex")
        return found is not None
