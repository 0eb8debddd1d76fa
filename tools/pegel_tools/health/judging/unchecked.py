"""What a tool could not look at, which is not the same as having found nothing there.

Health, ``pegel explain``, the lists and the live page all say so with ``Unchecked``: in text as
"could not check the ...", and in JSON under the key "unchecked".
"""

from __future__ import annotations

import re
from enum import StrEnum
from typing import NamedTuple

from pegel_tools.health.judging.causes import FailedRequest
from pegel_tools.health.judging.problem import Health, Problem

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
