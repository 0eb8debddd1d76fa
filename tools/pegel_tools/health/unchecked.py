"""What a tool could not look at, which is not the same as having found nothing there.

Health, ``pegel explain``, the lists and the live page all say so with ``Unchecked``: in text as
"could not check the ...", and in JSON under the key "unchecked".
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Iterable
from enum import StrEnum
from typing import NamedTuple, TypeVar

from pegel.admin.listings import HIDDEN_FROM_USER, MAY_BE_UNLISTED
from pegel.admin.types import HeldBack
from pegel.errors import AuthorizationError, PegelError
from pegel_tools.health.faults import FailedRequest
from pegel_tools.health.optional_apis import is_unsupported
from pegel_tools.health.problem import Health, Problem

T = TypeVar("T")

# HOST:PORT. The client's errors name the broker that has failed only in their messages.
_ADDRESS = re.compile(r"(?:\[[\w:.%]+\]|(?<![\w.-])[\w.-]+):\d+")


class Cause(StrEnum):
    """Only a failure makes a verdict unknown; asking again would not help with the others."""

    FAILED = "failed"  # an error or a time-out
    DENIED = "denied"  # this user lacks a right
    LIMIT = "limit"  # of the tool, or of what these brokers can tell


class Unchecked(NamedTuple):
    """``what`` is a noun such as "transactions"; scripts may rely on it."""

    what: str
    why: str
    cause: Cause = Cause.FAILED

    @property
    def text(self) -> str:
        return f"could not check the {self.what}: {self.why}"

    def document(self) -> dict[str, object]:
        return {"what": self.what, "why": self.why, "cause": self.cause.value}

    def problem(self) -> Problem:
        health = Health.UNKNOWN if self.cause is Cause.FAILED else Health.HEALTHY
        command = "ask again, with a longer --timeout" if self.cause is Cause.FAILED else ""
        request = FailedRequest(frozenset(_ADDRESS.findall(self.why)))
        return Problem(health, self.text, command, "unchecked", self.document(), cause=request)


class Gaps:
    """Collects what could not be checked, with the first reason for each subject and cause."""

    def __init__(self, found: Iterable[Unchecked] = ()) -> None:
        self.found: list[Unchecked] = []
        for one in found:
            self.add(*one)

    @property
    def has_failure(self) -> bool:
        return any(one.cause is Cause.FAILED for one in self.found)

    def add(self, what: str, why: str, cause: Cause = Cause.FAILED) -> None:
        """An empty ``why`` means that nothing is missing."""
        if why and not any((one.what, one.cause) == (what, cause) for one in self.found):
            self.found.append(Unchecked(what, why, cause))

    def add_error(self, what: str, error: PegelError) -> None:
        cause = Cause.LIMIT if is_unsupported(error) else Cause.FAILED
        self.add(what, str(error), Cause.DENIED if isinstance(error, AuthorizationError) else cause)

    def add_unjudged(self, held: Iterable[HeldBack]) -> None:
        """Add the open transactions of which it is unknown whether they hang."""
        causes = {HIDDEN_FROM_USER: Cause.DENIED, MAY_BE_UNLISTED: Cause.LIMIT}
        for one in held:
            if one.why_unknown:
                why = f"the one that is open in {one.partition} may hang; {one.why_unknown}"
                self.add("transactions", why, causes.get(one.why_unknown, Cause.FAILED))

    async def read(self, what: str, answer: Awaitable[T], otherwise: T) -> T:
        """Return the ``answer``. If it fails, note why, and return ``otherwise``."""
        try:
            return await answer
        except PegelError as error:
            self.add_error(what, error)
            return otherwise

    def document(self) -> list[dict[str, object]]:
        return [one.document() for one in self.found]
