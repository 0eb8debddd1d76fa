"""Decides whether a broker's data directory has every record that the broker has confirmed. Pure.

A broker calls ``judge`` with the signs that it finds at its start, and sends the verdict when it
registers. Only the controller knows which directory and which process registered last, so it calls
``judge`` again with those signs, and the worse verdict counts.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from pegel_controller.metadata.image import BrokerState
from pegel_controller.rpc.messages import RegisterBrokerRequest


class DirectoryVerdict(StrEnum):
    """What a directory is worth, from best to worst. The values are sent to other nodes.

    Replicas in an ``INTACT`` directory stay in the ISR and the ELR. With ``MAY_LACK_END``, they
    leave both, but may still have the best log. With the other two, they certainly lack records.
    """

    INTACT = "intact"
    MAY_LACK_END = "may lack its end"
    OLD_COPY = "old copy"
    EMPTY = "empty"


@dataclass(frozen=True, slots=True, kw_only=True)
class Signs:
    """What has happened to a directory since its broker last registered. The default is nothing.

    Attributes:
        is_replaced: the directory has another id than the registered one.
        has_missed_a_run: the directory has never heard of the process that registered last.
        has_forgotten_its_runs: its list of processes is damaged or gone, so it may have missed one.
        has_crashed: the previous run did not end with a clean shutdown, which syncs everything.
        is_copy: the files are copies of those that the previous run had.
        has_rebooted: the host may have restarted.
        is_remounted: the file system may have been mounted again, which empties its page cache.
        has_unsynced_logs: some log cannot prove that it has synced all that it has confirmed.
    """

    is_replaced: bool = False
    has_missed_a_run: bool = False
    has_forgotten_its_runs: bool = False
    has_crashed: bool = False
    is_copy: bool = False
    has_rebooted: bool = False
    is_remounted: bool = False
    has_unsynced_logs: bool = False


def judge(signs: Signs) -> DirectoryVerdict:
    """Return the verdict on a directory with these signs.

    The copy of a stopped broker that has missed no run is a directory that was moved. A new mount
    alone costs synced logs nothing, and each start of a container has one. After a reboot, even
    synced logs are compared with the other replicas, because a disk may lie about its flushes.
    """
    if signs.is_replaced:
        return DirectoryVerdict.EMPTY
    if signs.has_missed_a_run:
        return DirectoryVerdict.OLD_COPY
    has_lost_cache = signs.has_rebooted or (signs.is_remounted and signs.has_unsynced_logs)
    if signs.has_forgotten_its_runs or (signs.has_crashed and (signs.is_copy or has_lost_cache)):
        return DirectoryVerdict.MAY_LACK_END
    return DirectoryVerdict.INTACT


def judge_registration(old: BrokerState, request: RegisterBrokerRequest) -> DirectoryVerdict:
    """Return the verdict on the directory of a new process, which takes the place of ``old``."""
    known = request.known_incarnations
    signs = Signs(
        is_replaced=not set(old.log_dirs) <= set(request.log_dirs),
        has_missed_a_run=bool(known) and old.incarnation not in known,
    )
    names = {verdict.value: verdict for verdict in DirectoryVerdict}
    reported = names.get(request.verdict, DirectoryVerdict.MAY_LACK_END)
    return max(judge(signs), reported, key=list(DirectoryVerdict).index)
