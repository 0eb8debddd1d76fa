"""Decides which requests fail, or get a late response or none. Pure: time is an argument."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, NamedTuple

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel.text.plurals import span


class RequestAction(Enum):
    """What happens to a request."""

    FAIL = "fails"  # not executed, and the client gets an error
    LATE = "is answered late"  # executed immediately
    LOSE = "succeeds, but its response is lost with the connection"
    CALL = "is held while something else happens"
    AFTER = "succeeds, and something else happens before its response"
    CONTROL = "is answered by the test"
    LATE_JOBS = "comes too late: the locks of its jobs have expired"


class RequestInTransit(NamedTuple):
    """A request in transit: its broker, and its group (by the cluster's name)."""

    host: str
    port: int
    group: str


@dataclass(eq=False, slots=True)
class Rule:
    """Applies to the next ``left`` requests of one API, after skipping ``after`` of them.

    ``group`` limits it to one group; ``only_if`` must be true when the request arrives, and
    ``fits`` of the request.
    """

    api_key: ApiKey
    action: RequestAction
    left: int
    code: ErrorCode = ErrorCode.NONE
    seconds: float = 0.0
    call: Callable[[RequestInTransit], object] | None = None
    group: str = ""
    after: int = 0
    only_if: Callable[[], bool] | None = None
    fits: Callable[[Message], bool] | None = None
    control: Callable[[Any], object] | None = None  # called with a ``Request``
    met: int = field(default=0)
    trouble: str = ""  # why it could not do its job

    def __str__(self) -> str:
        how = {
            RequestAction.FAIL: f"fails: {self.code.name}",
            RequestAction.LATE: f"is answered {span(self.seconds)} late",
        }.get(self.action, self.action.value)
        return f"{APIS[self.api_key].name} {how}"


class Plan:
    """Rules in the order in which they were added; at most one applies to each request."""

    def __init__(self) -> None:
        self._rules: list[Rule] = []

    def add(self, rule: Rule) -> None:
        if rule.left < 1:
            raise ValueError(f"a fault must apply to at least one request, not {rule.left}")
        self._rules.append(rule)

    def remove(self, rule: Rule) -> None:
        """Remove a rule. Safe to call for one that has already ended."""
        if rule in self._rules:
            self._rules.remove(rule)

    def clear(self) -> None:
        self._rules.clear()

    def meet(self, api_key: int, group: str = "", request: Message | None = None) -> Rule | None:
        """The rule that applies to the next request of this API; counts the request."""
        for rule in self._rules:
            if (
                rule.api_key == api_key
                and rule.group in {"", group}
                and (rule.only_if is None or rule.only_if())
                and (rule.fits is None or (request is not None and rule.fits(request)))
            ):
                if rule.after:
                    rule.after -= 1
                    continue
                rule.left -= 1
                rule.met += 1
                if not rule.left:
                    self._rules.remove(rule)
                return rule
        return None
