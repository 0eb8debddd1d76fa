"""The settings of ``client.work``, and the pauses between attempts that follow from them. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from random import Random

from pegel.arguments.checks import check_number, check_whole
from pegel.arguments.integers import convert_fields, with_ints

# Each pause varies by up to this fraction, so that jobs that failed together are not retried
# together.
_JITTER = 0.1
# Minimum and maximum retry delay, in seconds.
_SHORTEST, _LONGEST = 0.001, 7 * 86_400


@dataclass(frozen=True, slots=True)
class WorkOptions:
    """The validated arguments of ``AsyncClient.work``. Raises TypeError, ValueError."""

    concurrency: int
    attempts: int
    backoff: tuple[float, float]
    timeout: float | None
    prefetch: int
    processes: int | None = None

    def __post_init__(self) -> None:
        convert_fields(self)
        object.__setattr__(self, "backoff", with_ints(self.backoff))
        for name in ("concurrency", "attempts", "prefetch"):
            check_whole(name, getattr(self, name), least=1)
        if self.processes is not None:
            check_whole("processes", self.processes, least=1)
            if self.concurrency not in (1, self.processes):
                raise ValueError(
                    "each process runs one job at a time: give either processes or concurrency"
                )
        if self.timeout is not None:
            check_number("timeout", self.timeout, least=_SHORTEST)
        if not isinstance(self.backoff, tuple | list) or len(self.backoff) != 2:
            raise TypeError(
                "backoff must be the first and the last pause in seconds, such as (1, 60), not "
                f"{self.backoff!r:.200}"
            )
        first, last = self.backoff
        check_number("the first pause of backoff", first, most=_LONGEST)
        check_number("the last pause of backoff", last, least=first, most=_LONGEST)

    @property
    def slots(self) -> int:
        """How many jobs run at a time."""
        return self.processes or self.concurrency

    def pause(self, failures: int, random: Random) -> float:
        """Return the seconds before the next attempt of a job that has failed ``failures`` times.

        Each pause is longer than the one before by the same factor, so that the last one is reached
        whatever the number of attempts.
        """
        assert 1 <= failures < self.attempts
        first, last = self.backoff
        base = max(first, _SHORTEST)
        pause: float = base * (last / base) ** ((failures - 1) / max(self.attempts - 2, 1))
        return min(max(pause * random.uniform(1 - _JITTER, 1 + _JITTER), first), last)
