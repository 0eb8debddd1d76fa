"""The faults of ``kafka_faults``, each injected at the most critical moment.

``@pytest.mark.kafka_faults`` runs a test once without a fault and once with each of these.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from threading import Timer

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.testing.suite.faults import Faults
from pegel.testing.suite.messages.plan import RequestInTransit
from pegel.testing.suite.messages.shares import accepts
from pegel.testing.suite.session import FaultUnavailableError
from pegel.text.plurals import ordinal

CALM = "calm"
NOT_RUN = "not run: the test already fails without a fault"
# Longer than a broker's session timeout: by then another broker leads.
_CUT_OFF_SECONDS = 5.0
_COMMITS = ("OffsetCommit", "TxnOffsetCommit")
# With these, workers of share groups say what became of their jobs.
_ACKNOWLEDGEMENTS = ("ShareFetch", "ShareAcknowledge")


@dataclass(frozen=True, slots=True)
class MatrixFault:
    """One fault. ``arm`` injects it into the next request after skipping ``after`` of them.

    ``breaks``: it breaks a broker, which not every cluster allows. A test that makes none of the
    requests in ``needs`` cannot encounter it. Those that it skips are in ``skips``, if others.
    """

    text: str
    needs: Sequence[ApiKey]
    arm: Callable[[Faults, int], object]
    breaks: bool = False
    skips: Sequence[ApiKey] = ()


def _kill(faults: Faults) -> Callable[[RequestInTransit], object]:
    return lambda moment: faults.at(moment.host, moment.port).kill()


def _cut_off(faults: Faults) -> Callable[[RequestInTransit], object]:
    def cut_off(moment: RequestInTransit) -> None:
        fault = faults.at(moment.host, moment.port).cut_link()

        def heal() -> None:
            with suppress(FaultUnavailableError):  # the test ended first
                fault.heal()

        timer = Timer(_CUT_OFF_SECONDS, heal)
        timer.daemon = True
        timer.start()

    return cut_off


def _expel(faults: Faults) -> Callable[[RequestInTransit], object]:
    def expel(moment: RequestInTransit) -> None:
        if not faults.expel(faults.names.stripped(moment.group)):
            raise FaultUnavailableError("the group has no members")

    return expel


def _kill_program(faults: Faults, after: int) -> None:
    """Kill the program after a commit, whether it commits offsets directly or in a transaction.

    Or after a worker has accepted a job.
    """
    killed: list[int] = []

    def kill(_: RequestInTransit) -> None:
        if killed:
            return
        killed.append(faults.programs.kill())
        if not killed[0]:
            raise FaultUnavailableError("no program is run by kafka.run")

    faults.programs.may_die = True
    for request in ("OffsetCommit", "EndTxn"):
        faults.when(request, kill, after=after, done=True)
    for request in _ACKNOWLEDGEMENTS:
        faults.when(request, kill, after=after, done=True, fits=accepts)


def _repeat(faults: Faults, after: int) -> None:
    for request in _COMMITS:
        faults.when(request, _expel(faults), after=after)
    faults.begin_late_jobs(after=after)


HURTS = {
    "write-refused": MatrixFault(
        "a write is refused with a retriable error, while others may be in flight",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.fail("Produce", "NOT_ENOUGH_REPLICAS", after=after),
    ),
    "write-failed": MatrixFault(
        "a write fails permanently",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.fail("Produce", "INVALID_RECORD", after=after),
    ),
    "answer-lost": MatrixFault(
        "a write succeeds, but its response is lost",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.lose_answer("Produce", after=after),
    ),
    "answer-late": MatrixFault(
        "a write succeeds, but its response takes three seconds",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.delay("Produce", 3.0, after=after),
    ),
    "leader-killed": MatrixFault(
        "the leader is killed while a write is in flight",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.when("Produce", _kill(faults), after=after),
        breaks=True,
    ),
    "leader-cut-off": MatrixFault(
        "the leader is cut off from the other brokers for five seconds, while a write is in flight",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.when("Produce", _cut_off(faults), after=after),
        breaks=True,
    ),
    "disk-full": MatrixFault(
        "the leader's disk is full when a write arrives",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.when(
            "Produce", lambda moment: faults.at(moment.host, moment.port).fill_disk(), after=after
        ),
        breaks=True,
    ),
    "disk-hangs": MatrixFault(
        "the leader's disk hangs when a write arrives",
        [ApiKey.PRODUCE],
        lambda faults, after: faults.when(
            "Produce", lambda moment: faults.at(moment.host, moment.port).hang_disk(), after=after
        ),
        breaks=True,
    ),
    "reader-cut-off": MatrixFault(
        "the broker is killed during a fetch",
        [ApiKey.FETCH, ApiKey.SHARE_FETCH],
        lambda faults, after: [
            faults.when(request, _kill(faults), after=after) for request in ("Fetch", "ShareFetch")
        ],
        breaks=True,
    ),
    "coordinator-moves": MatrixFault(
        "the group's coordinator moves when the group commits",
        [ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT, ApiKey.SHARE_GROUP_HEARTBEAT],
        lambda faults, after: [
            faults.fail(request, "NOT_COORDINATOR", after=after)
            for request in (*_COMMITS, "ShareGroupHeartbeat")
        ],
    ),
    "duplicate-delivery": MatrixFault(
        "the member's session expires between processing and commit: the records are read again",
        [ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT, ApiKey.SHARE_FETCH],
        _repeat,
    ),
    "rebalance": MatrixFault(
        "the group rebalances while its members are processing records",
        [ApiKey.JOIN_GROUP, ApiKey.SHARE_GROUP_HEARTBEAT],
        lambda faults, after: faults.begin_rebalance("", faults.has_read, after=after),
        skips=[ApiKey.HEARTBEAT, ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.SHARE_GROUP_HEARTBEAT],
    ),
    "program-dies": MatrixFault(
        "the program dies right after its offsets are committed, and is started again",
        [ApiKey.OFFSET_COMMIT, ApiKey.END_TXN, ApiKey.SHARE_FETCH],
        _kill_program,
    ),
}


def unknown_faults(names: Sequence[str]) -> str:
    """What is wrong with the names in a marker; empty if nothing is."""
    unknown = [name for name in names if name not in HURTS]
    return f"there is no fault {unknown[0]!r}; the faults are {', '.join(HURTS)}" if unknown else ""


def chosen(names: Sequence[str]) -> list[str]:
    """The runs of a test, the one without a fault first."""
    return [CALM, *(names or HURTS)]


def breaks(name: str) -> bool:
    """Whether the fault breaks a broker, which affects other tests."""
    return name != CALM and HURTS[name].breaks


def cannot_strike(name: str, asked: Collection[int] | None) -> str:
    """Why a run with this fault would show nothing; empty if it may.

    Args:
        asked: the API keys that the test requested without faults; None if it failed.
    """
    if name == CALM:
        return ""
    if asked is None:
        return NOT_RUN
    if any(key in asked for key in HURTS[name].needs):
        return ""
    needed = " or ".join(APIS[key].name for key in HURTS[name].needs)
    return f"{name} cannot strike: the test makes no {needed} request"


def within(name: str, seed: int, asked: Mapping[int, int]) -> int:
    """How many requests the fault skips: after the last one of the calm run, counting starts over.

    Args:
        asked: how many requests the test made without faults, by API key; empty if unknown.
    """
    if name == CALM:
        return seed
    most = max(asked.get(key, 0) for key in HURTS[name].skips or HURTS[name].needs)
    return seed % most if most else seed


def told(name: str, seed: int) -> str:
    """A sentence that describes the run."""
    if name == CALM:
        return "calm: no fault was injected."
    return f"{name}: {HURTS[name].text} (the {ordinal(seed + 1)} of its kind)."
