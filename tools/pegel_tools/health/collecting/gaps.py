"""Notes the requests that failed while facts were collected, so that a verdict can say so."""

from __future__ import annotations

from collections.abc import Awaitable, Iterable
from typing import TypeVar

from pegel.admin.listings import HIDDEN_FROM_USER, MAY_BE_UNLISTED
from pegel.admin.types import HeldBack
from pegel.errors import AuthorizationError, PegelError
from pegel_tools.health.collecting.optional_apis import is_unsupported
from pegel_tools.health.judging.unchecked import Cause, Unchecked

T = TypeVar("T")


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
