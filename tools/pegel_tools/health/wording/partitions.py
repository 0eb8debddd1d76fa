"""Explains the state of a partition in words, from its metadata and the cluster's history.

Pure: all information is passed in as arguments, and times are returned as milliseconds.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace

from pegel.admin.events import (
    BROKER_FENCED,
    BROKER_REGISTERED,
    BROKER_SHUTTING_DOWN,
    BROKER_UNFENCED,
    BROKER_UNREGISTERED,
    PARTITION_CHANGED,
    REPLICA_FAILED,
    TOPIC_CREATED,
    ClusterEvent,
)
from pegel.admin.types import DamagedReplica, HeldBack, PartitionDescription
from pegel.monitoring.accepted import Accepted, accepted
from pegel.monitoring.reasons import Election, Reason
from pegel.protocol.fixed_texts import tells_of_lost_disk, with_brokers_named
from pegel.text.plurals import counted
from pegel_tools.health.judging.checks.async_replicas import name_brokers
from pegel_tools.health.judging.damage import advice_on, with_repair
from pegel_tools.health.judging.elections import (
    any_of,
    awaited_after,
    has_live_replica,
    how_to_end_wait,
)
from pegel_tools.health.judging.rebuilds import Rebuild

_UNCLEAN = "the election was unclean, so acknowledged records may be lost"

# Explanations of the controller's keywords for causes. Unknown ones are shown as they are.
CAUSES: Mapping[str, str] = {
    Reason.KILLED: "its process had exited: its connection closed and its port refused new ones",
    Reason.HUNG: "it was silent for longer than the session timeout",
    Reason.RESTARTED: "its process was restarted",
    Reason.SHUTDOWN: "it was shut down cleanly",
    Reason.UNREGISTERED: "it was removed from the cluster",
    Reason.FENCED: "it was already fenced when another controller took over",
    Reason.DISK_STALLED: "its disk did not respond, so it could not acknowledge writes",
    Reason.QUORUM_RECOVERED: "the quorum was recovered after the loss of most controllers",
    Reason.PAGE_CACHE_LOST: (
        "its host restarted, or its disk was replaced or restored, so it may have lost records"
    ),
    Reason.LOG_DIRECTORY_FAILED: "its log directory failed",
    Reason.REPLICA_FAILED: "its files are damaged",
    Reason.TOO_SLOW: "it fell behind",
    Reason.LEADER_IS_SLOW: "the previous leader kept holding up writes",
    Reason.LEADER_IS_FULL: "the disk of the previous leader is full",
    Reason.LEADER_IS_ASYNC: "the previous leader is one of the topic's async.brokers",
    Reason.STEPPED_IN: "an asynchronous replica is needed",
    Reason.STEPPED_BACK: "enough other replicas are in sync",
    Reason.CAUGHT_UP: "it has caught up",
    Reason.PREFERRED: "it is the preferred leader",
    Reason.PREFERRED_IS_GONE_AGAIN: "the replica that was to take over became unavailable",
    Reason.CALLED_OFF: "the replica that was to take over lacked records, or was impaired",
    Reason.RETURNED: "a replica that may lead is running again",
    Reason.FEWER_ARE_ENOUGH: (
        "min.insync.replicas was lowered: replicas that left may no longer lead"
    ),
    Reason.MORE_ARE_NEEDED: "min.insync.replicas was raised",
    Reason.ORDERED_UNCLEAN: "an operator requested an unclean election",
    Reason.LOG_ENDS_COMPARED: (
        "all complete replicas lost their page cache; the longest log was chosen"
    ),
    Reason.SYNCED_REPLICA_RETURNED: (
        "a replica had synced all acknowledged records; the most complete log was chosen"
    ),
    Reason.UNCLEAN_ALLOWED: (
        "an operator allowed unclean elections (unclean.leader.election.enable)"
    ),
    Reason.REASSIGNED: "its replicas are being moved",
    Reason.REPLACED: "a replica's broker is lost for good, and a new replica takes its place",
    Reason.RACK_IS_BACK: "two replicas shared a rack while another rack was away; one moves back",
    Reason.GROWN: "brokers have joined, so it gets the replicas that it lacked",
    Reason.MOVED: "the move of its replicas has finished",
    Reason.LEADER_MOVES_AWAY: "the previous leader's replica is being moved to another broker",
    Reason.REASSIGNMENT_CANCELLED: "the move of its replicas was cancelled",
}
# The causes of the steps of a reassignment.
MOVES = {
    Reason.REASSIGNED,
    Reason.REPLACED,
    Reason.RACK_IS_BACK,
    Reason.GROWN,
    Reason.MOVED,
    Reason.REASSIGNMENT_CANCELLED,
}
# What to do, in one line; docs/runbook.md has the steps (PegelLogCorruption).
LAST_REPLICA_DAMAGED = (
    "stop the broker and restore that file from a backup, or accept the loss "
    "(docs/runbook.md, PegelLogCorruption)"
)
ENGINE_MAY_COMMIT = "but an engine such as Flink may still commit it, and would lose its records"
# Causes with the same keyword for a broker and for the resulting partition changes.
_OF_A_BROKER = {
    Reason.KILLED,
    Reason.HUNG,
    Reason.RESTARTED,
    Reason.SHUTDOWN,
    Reason.UNREGISTERED,
    Reason.PAGE_CACHE_LOST,
}
_BROKER_EVENTS = {
    BROKER_REGISTERED: "was registered",
    BROKER_FENCED: "was fenced",
    BROKER_UNFENCED: "was unfenced",
    BROKER_SHUTTING_DOWN: "is shutting down",
    BROKER_UNREGISTERED: "was unregistered",
}
_PAST: Mapping[str, str] = {
    Reason.KILLED: "was killed",
    Reason.HUNG: "hung",
    Reason.RESTARTED: "restarted",
    Reason.SHUTDOWN: "was shut down",
    Reason.UNREGISTERED: "was removed",
    Reason.PAGE_CACHE_LOST: "lost its page cache",
}
# Causes whose sentence speaks of the previous leader as "it", which would read as the new one.
_OF_THE_PREVIOUS_LEADER = {
    Reason.FENCED,
    Reason.DISK_STALLED,
    Reason.LOG_DIRECTORY_FAILED,
    Reason.REPLICA_FAILED,
}


@dataclass(frozen=True, slots=True)
class Outlook:
    """What a partition can do now, and the effect of further failures.

    ``failures_to_no_writes``: how many in-sync replicas can fail before acks=all is rejected (0: it
    is rejected now). ``failures_to_offline``: how many before there can be no leader.
    """

    leader: int
    next_leader: int
    min_insync_replicas: int
    missing: tuple[int, ...]
    failures_to_no_writes: int
    failures_to_offline: int
    sentences: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Explanation:
    """The state of one partition, in words.

    ``why`` says which broker leads and since when, ``timeline`` how that came about.
    ``rebuilds`` says what becomes of the replicas of its brokers that are down. ``events`` are
    those that the timeline describes.
    """

    topic: str
    partition: int
    why: str
    leader_since_ms: int
    outlook: Outlook
    timeline: tuple[tuple[int, str], ...]
    rebuilds: tuple[Rebuild, ...] = ()
    events: tuple[ClusterEvent, ...] = ()


@dataclass(frozen=True, slots=True)
class Obstacle:
    """What ``read_committed`` consumers are waiting for; ``command`` ends it.

    ``since_ms`` is when it began, -1 if unknown.
    """

    text: str
    since_ms: int
    command: str


def explain_held_back(held: HeldBack) -> Obstacle:
    """Explain why the last stable offset of a partition does not advance."""
    where = (
        f"read_committed consumers wait at offset {held.producer.open_since_offset}, "
        f"{counted(held.records, 'record')} before the end"
    )
    if held.why_unknown:
        return Obstacle(
            f"{where}: a transaction of producer {held.producer.producer_id} is open, and "
            f"{held.why_unknown}",
            held.producer.last_written_ms,
            "pegel transactions abort TRANSACTIONAL_ID",
        )
    transaction = held.transaction
    if transaction is None:
        return Obstacle(
            f"{where}: no coordinator knows the open transaction of producer "
            f"{held.producer.producer_id} there, so it will not end by itself",
            held.producer.last_written_ms,
            f"pegel transactions hanging {held.partition.topic} --abort",
        )
    name = transaction.transactional_id
    ending = (
        f"the brokers abort it after {transaction.timeout:g} s"
        if transaction.state == "Ongoing"
        else f"it is being ended ({transaction.state})"
    )
    return Obstacle(
        f"{where}: a transaction of {name!r} is open; {ending}",
        -1 if transaction.started_ms is None else transaction.started_ms,
        f"pegel transactions abort {shlex.quote(name)}",
    )


def failed_replicas(history: Iterable[ClusterEvent]) -> dict[tuple[str, int], dict[int, str]]:
    """By partition and broker: the problem with each replica whose files are damaged.

    When a broker registers again, it checks its files again, and reports what it finds.
    """
    found: dict[tuple[str, int], dict[int, str]] = {}
    for event in history:
        if event.kind == REPLICA_FAILED:
            found.setdefault((event.topic, event.partition), {})[event.broker] = event.detail
        elif event.kind == BROKER_REGISTERED:
            for of_partition in found.values():
                of_partition.pop(event.broker, None)
        elif event.kind == PARTITION_CHANGED:
            for broker in set(event.isr) - set(event.old_isr):  # It is back in service.
                found.get((event.topic, event.partition), {}).pop(broker, None)
    return found


def fence_reasons(history: Iterable[ClusterEvent]) -> dict[int, str]:
    """By broker: the controller's keyword for why it was last fenced."""
    return {e.broker: e.reason for e in history if e.kind == BROKER_FENCED}


def explain_partition(
    topic: str,
    partition: PartitionDescription,
    min_insync_replicas: int,
    live: Collection[int],
    eligible: Sequence[int],
    history: Iterable[ClusterEvent] | None,
    *,
    full: Collection[int] = (),
    slow: Mapping[int, str] | None = None,
    undecided: str = "",
    goes_on: bool = False,
    silent: Collection[int] = (),
    damaged: Mapping[int, DamagedReplica] | None = None,
    rebuilds: Iterable[Rebuild] = (),
) -> Explanation:
    """Explain one partition.

    Args:
        live: brokers that are not fenced.
        eligible: its eligible leader replicas (KIP-966).
        history: events of the partition and of brokers, oldest first; ``None`` if the cluster has
            no history, as only Pegel's do.
        full: brokers whose disks are full.
        slow: brokers that keep holding up writes, each with the evidence.
        undecided: why there is no active controller, if so.
        goes_on: the leader accepts writes although there is no active controller.
        silent: brokers that do not respond, and that no controller can fence.
        damaged: what brokers report about their damaged replicas of this partition.
        rebuilds: those of all fenced brokers.
    """
    goes_on = goes_on and not any(replica in silent for replica in partition.awaited)
    events = list(history or ())
    own = [e for e in events if e.topic == topic and e.partition in {-1, partition.partition}]
    elected = next(
        (e for e in reversed(own) if e.kind == PARTITION_CHANGED and e.old_leader != e.leader), None
    )
    holders = {*partition.replicas, *(b for e in own for b in (*e.isr, *e.old_isr))}
    related = tuple(
        e for e in events if e in own or (e.broker in holders and e.kind != "config changed")
    )
    failed = failed_replicas(events).get((topic, partition.partition), {})
    changes = [e for e in own if e.kind == PARTITION_CHANGED]
    if partition.leader < 0 and not eligible and changes:
        eligible = [broker for broker in awaited_after(changes[-1]) if broker not in live]
    return Explanation(
        topic,
        partition.partition,
        _undecided(topic, partition, goes_on=goes_on)
        if undecided
        else _why(topic, partition, elected, None if history is None else own, failed),
        -1 if elected is None else elected.at_ms,
        outlook(
            partition,
            min_insync_replicas,
            live,
            eligible,
            events,
            failed,
            full=full,
            slow=slow,
            undecided=undecided,
            goes_on=goes_on,
            silent=silent,
            repairs=_repairs(partition, damaged or {}),
            topic=topic,
        ),
        tuple((e.at_ms, describe_event(e)) for e in related),
        tuple(rebuild for rebuild in rebuilds if rebuild.broker in partition.replicas),
        related,
    )


def _repairs(
    partition: PartitionDescription, damaged: Mapping[int, DamagedReplica]
) -> tuple[str, ...]:
    return tuple(
        f"the replica on broker {broker} is damaged: {with_repair(replica)}"
        + (f": {advice_on(replica, partition)}" if replica.advice else "")
        for broker, replica in damaged.items()
    )


def _undecided(topic: str, p: PartitionDescription, *, goes_on: bool) -> str:
    if goes_on:
        return f"broker {p.leader} goes on leading {topic}-{p.partition} without a controller"
    last = f"; its last leader is broker {p.leader}" if p.leader >= 0 else ""
    return f"{topic}-{p.partition} cannot be written, because no controller leads{last}"


def _why(
    topic: str,
    p: PartitionDescription,
    elected: ClusterEvent | None,
    own: Sequence[ClusterEvent] | None,
    failed: Mapping[int, str],
) -> str:
    name = f"{topic}-{p.partition}"
    if p.leader < 0 and failed:
        told = "; ".join(f"the one on broker {b} is damaged: {why}" for b, why in failed.items())
        return f"{name} has no leader, because none of its replicas can be used; {told}"
    if p.leader < 0:
        last = own[-1] if own else None
        if last is not None and last.reason == Reason.PAGE_CACHE_LOST and last.detail:
            return (
                f"{name} has no leader: all complete replicas lost their page cache; {last.detail}"
            )
        cause = "" if elected is None else f", because {_cause_of(elected)}"
        return f"{name} has no leader{cause}; no replica with all acknowledged records is alive"
    leads = f"broker {p.leader} leads {name} in epoch {p.leader_epoch}"
    if own is None:
        return f"{leads}; this cluster keeps no history that shows why"
    if elected is None:
        made = any(e.kind == TOPIC_CREATED for e in own)
        since = "since the topic was created" if made else "as far back as the history goes"
        first = ", as the first replica of its list" if p.replicas[:1] == (p.leader,) else ""
        return f"{leads}: it has led {since}{first}"
    if p.replicas == (p.leader,) and _has_lost_disk(elected, own):
        return f"{leads}: it has lost its disk with the only replica, so earlier records are lost"
    if elected.reason in {
        Reason.LOG_ENDS_COMPARED,
        Reason.SYNCED_REPLICA_RETURNED,
        Reason.QUORUM_RECOVERED,
    }:
        risk = f"; {_UNCLEAN}" if elected.election == Election.UNCLEAN else ""
        return f"{leads}: {CAUSES[elected.reason]} ({elected.detail}){risk}"
    if elected.reason in {
        Reason.PREFERRED,
        Reason.MOVED,
        Reason.LEADER_IS_SLOW,
        Reason.LEADER_IS_ASYNC,
        Reason.ORDERED_UNCLEAN,
        Reason.UNCLEAN_ALLOWED,
    }:
        return f"{leads}: {CAUSES[elected.reason]}"
    return f"{leads}, because {_cause_of(elected)}; {_how_chosen(elected, p.replicas)}"


def _has_lost_disk(elected: ClusterEvent, own: Sequence[ClusterEvent]) -> bool:
    if elected.election:
        return elected.has_lost_disk
    before = [e for e in own if e.kind == PARTITION_CHANGED and e.sequence < elected.sequence]
    return bool(before) and tells_of_lost_disk(before[-1].detail)


def _how_chosen(elected: ClusterEvent, replicas: Sequence[int]) -> str:
    if elected.election == Election.UNCLEAN:
        return _UNCLEAN
    if elected.election == Election.ELIGIBLE:
        return "it had left the in-sync replicas, but has all committed records"
    if elected.leader not in elected.old_isr:  # in an event of an earlier release
        return "it was not in sync, and the history does not say whether it had all records"
    first = next((r for r in replicas if r in elected.isr and r != elected.old_leader), -1)
    which = "first" if first == elected.leader else "most suitable"
    return f"of the replicas {_numbers(replicas)} it was the {which} one alive and in sync"


def _cause_of(event: ClusterEvent) -> str:
    if event.reason in _OF_A_BROKER and event.old_leader >= 0:
        return f"broker {event.old_leader}, the previous leader, {_PAST[event.reason]}"
    if event.reason in _OF_THE_PREVIOUS_LEADER and event.old_leader >= 0:
        cause = CAUSES[event.reason]
        return f"broker {event.old_leader}, the previous leader, dropped out: {cause}"
    return CAUSES.get(event.reason, event.reason or "of an unknown cause")


def outlook(
    p: PartitionDescription,
    min_insync_replicas: int,
    live: Collection[int],
    eligible: Sequence[int] = (),
    history: Iterable[ClusterEvent] = (),
    failed: Mapping[int, str] | None = None,
    *,
    full: Collection[int] = (),
    slow: Mapping[int, str] | None = None,
    undecided: str = "",
    goes_on: bool = False,
    silent: Collection[int] = (),
    repairs: Sequence[str] = (),
    topic: str = "",
) -> Outlook:
    """What works now, what is missing for full redundancy, and the effect of the next failure."""
    needed = min(min_insync_replicas, len(p.replicas))
    failed = failed or {}
    usable = [r for r in p.replicas if r in live and r not in failed]
    in_sync = [r for r in usable if r in p.isr]
    standby = [r for r in eligible if r in usable and r not in in_sync]
    takes = accepted(len(in_sync), min_insync_replicas, len(p.replicas))
    takes_all = takes is Accepted.EVERYTHING and p.leader >= 0
    spare = len(in_sync) - needed + 1 if takes_all else 0
    if undecided:  # nobody would remove a failed replica from the ISR
        spare = int(goes_on)
    to_offline = len(in_sync) + len(standby) if p.leader >= 0 else 0
    followers = [r for r in in_sync if r != p.leader and r not in p.async_replicas]
    next_leader = (followers or standby or [-1])[0]
    missing = tuple(r for r in p.replicas if r not in p.isr or r in failed or r in silent)
    sentences = (
        [_missing(missing, live, list(history), failed, full, silent, has_leader=p.leader >= 0)]
        if missing
        else ["every replica is in sync"]
    )
    if p.async_replicas:
        sentences.append(_asynchronous(p))
    sentences += [
        f"broker {broker} is slow: it {evidence}. Until it has been stable for a while, it stays "
        "leader or in the ISR only where no other replica can replace it"
        for broker, evidence in (slow or {}).items()
        if broker in p.replicas
    ]
    sentences += repairs
    if undecided:
        if goes_on:
            sentences.append("writes go on, as with acks=all, until an in-sync replica fails")
        sentences.append(undecided)
    elif p.leader < 0 and failed:
        sentences.append(f"nothing can be written or read: {LAST_REPLICA_DAMAGED}")
    elif p.leader < 0:
        awaited = any_of(eligible) or "a replica that may lead"
        sentences.append(f"nothing can be written or read until {awaited} is back")
        if topic and eligible and has_live_replica(p, live) and set(eligible).isdisjoint(live):
            sentences.append(how_to_end_wait(eligible, f"{topic} {p.partition}"))
    elif spare == 0:
        minimum = str(min_insync_replicas)
        if needed < min_insync_replicas:
            minimum += f" (in effect {needed}, the number of replicas)"
        sentences.append(
            f"writes with acks=all are refused: {_count(len(in_sync), 'replica')} in sync, "
            f"min.insync.replicas is {minimum}; reads still work"
        )
    else:
        sentences.append(_next_failure(spare, to_offline, needed, next_leader))
    return Outlook(
        leader=p.leader,
        next_leader=next_leader,
        min_insync_replicas=needed,
        missing=missing,
        failures_to_no_writes=spare,
        failures_to_offline=to_offline,
        sentences=tuple(sentences),
    )


def _asynchronous(p: PartitionDescription) -> str:
    return (
        f"writes do not wait for {name_brokers(p.async_replicas)} (async.brokers), which steps in "
        "when it is needed, and cannot be elected until then: the newest records may be only on "
        f"{name_brokers(p.awaited)}"
    )


def _missing(
    missing: Sequence[int],
    live: Collection[int],
    history: Sequence[ClusterEvent],
    failed: Mapping[int, str],
    full: Collection[int],
    silent: Collection[int],
    *,
    has_leader: bool,
) -> str:
    told = []
    for broker in missing:
        if broker in silent:
            told.append(f"{broker} (does not respond)")
            continue
        if broker in failed:
            told.append(f"{broker} (alive, but its files are damaged: {failed[broker]})")
            continue
        if broker in live and broker in full:
            told.append(f"{broker} (alive, but its disk is full)")
            continue
        if broker in live:
            state = "and catching up or too slow" if has_leader else "but it may lack records"
            told.append(f"{broker} (alive, {state})")
            continue
        fenced = next(
            (e for e in reversed(history) if e.kind == BROKER_FENCED and e.broker == broker), None
        )
        told.append(f"{broker} ({_PAST.get(fenced.reason, fenced.reason) if fenced else 'down'})")
    return f"missing replicas: {', '.join(told)}"


def _next_failure(spare: int, to_offline: int, needed: int, next_leader: int) -> str:
    if to_offline == 1:
        return "one more failure takes it offline"
    heir = f"broker {next_leader} would lead next" if next_leader >= 0 else "no other could lead"
    if spare == 1:
        return f"one more failure stops writes with acks=all (they need {needed} in sync); {heir}"
    return f"writes survive {_count(spare - 1, 'more failure')}; {heir}"


def document(e: Explanation, obstacle: Obstacle | None) -> dict[str, object]:
    """The JSON form."""
    o = e.outlook
    return {
        "partition": e.partition,
        "why": e.why,
        "leader": o.leader,
        "leader_since_ms": e.leader_since_ms,
        "next_leader": o.next_leader,
        "missing": list(o.missing),
        "min_insync_replicas": o.min_insync_replicas,
        "failures_to_no_writes": o.failures_to_no_writes,
        "failures_to_offline": o.failures_to_offline,
        "outlook": list(o.sentences),
        "rebuilds": [{**one.document(), "lines": one.lines()} for one in e.rebuilds],
        "held_back": None if obstacle is None else asdict(obstacle),
        "timeline": [{"at_ms": at_ms, "text": text} for at_ms, text in e.timeline],
    }


def without_value(e: ClusterEvent) -> ClusterEvent:
    """Keep only the name of a changed setting, for readers who may lack the right to see more."""
    if e.kind != "config changed":
        return e
    is_acl = e.detail.startswith(("added: ", "removed: "))
    return replace(e, detail="ACL" if is_acl else e.detail.partition("=")[0])


def describe_event(e: ClusterEvent) -> str:
    """One line for an event, without its time."""
    cause = CAUSES.get(e.reason, e.reason)
    if e.kind == PARTITION_CHANGED:
        return f"{e.topic}-{e.partition}: {_change(e)}"
    if e.kind == REPLICA_FAILED:
        return f"{e.topic}-{e.partition}: the replica on broker {e.broker} is damaged: {e.detail}"
    if e.broker >= 0:
        what = _BROKER_EVENTS.get(e.kind)
        told = f"broker {e.broker} {what}" if what else f"broker {e.broker}: {e.kind}"
        more = e.detail or cause
        return f"{told} ({more})" if more else told
    return f"{e.topic or 'cluster'}: {e.kind}" + (f" ({e.detail})" if e.detail else "")


def _change(e: ClusterEvent) -> str:
    told = []
    if e.leader != e.old_leader:
        if e.leader < 0:
            told.append(f"no leader any more, epoch {e.leader_epoch}")
        elif e.old_leader < 0:
            told.append(f"broker {e.leader} leads, epoch {e.leader_epoch}")
        else:
            told.append(
                f"broker {e.leader} leads instead of {e.old_leader}, epoch {e.leader_epoch}"
            )
    if e.election == Election.UNCLEAN:
        told.append("by an unclean election")
    left = [r for r in e.old_isr if r not in e.isr]
    joined = [r for r in e.isr if r not in e.old_isr]
    if left:
        told.append(f"{_numbers(left)} left the in-sync replicas")
    if joined:
        told.append(f"{_numbers(joined)} joined the in-sync replicas")
    if e.reason in MOVES:
        told.append(f"replicas are now {_numbers(e.replicas)}")
    if not told:
        told.append(f"epoch {e.leader_epoch}")
    cause = CAUSES.get(e.reason, e.reason)
    if e.detail:
        detail = with_brokers_named(e.detail) if e.reason == Reason.TOO_SLOW else e.detail
        cause = f"{cause}: {detail}" if cause else detail
    after = f"; in sync: {_numbers(e.isr) or 'none'}"
    if e.eligible_leader_replicas:
        after += f", also eligible to lead: {_numbers(e.eligible_leader_replicas)}"
    return ", ".join(told) + (f" ({cause})" if cause else "") + after


def _numbers(brokers: Iterable[int]) -> str:
    return ", ".join(map(str, brokers))


def _count(number: int, what: str) -> str:
    words = {0: "no", 1: "one", 2: "two", 3: "three", 4: "four", 5: "five"}
    return f"{words.get(number, number)} {what}{'' if number == 1 else 's'}"
