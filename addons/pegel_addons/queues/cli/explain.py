"""Explains in words why the jobs of a share group are not done. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence

from pegel.admin.types import (
    GroupActivity,
    GroupDescription,
    GroupMember,
    HeldBack,
    PartitionLag,
    ShareProgress,
)
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition
from pegel_addons.queues.cli.job_counts import dead_letter_topic, last_error, waiting
from pegel_tools.health.judging.checks.groups import listed, wait_of
from pegel_tools.health.wording.groups import (
    FRESH,
    NOTHING_HOLDS,
    Finding,
    describe_wait,
    show_record,
    without_leader,
)
from pegel_tools.health.wording.lost_members import NO_ACTIVITY, Members
from pegel_tools.health.wording.partitions import explain_held_back

NOT_OFFERED = (
    "the cluster does not offer share groups: share.version is 0. It is raised automatically once "
    "all brokers support them, and `pegel cluster features upgrade share.version 1` does it now"
)
# A worker that has a job for longer than this is worth a mention; locks last as long by default.
_LONG = 30.0
# So many deliveries in vain are no accident, such as a worker that was killed.
_FAILS = 2
# After so many failed attempts without a success, jobs fail in general, and not just a few of them.
_OUTAGE = 5


def explain_share_group(
    group: GroupDescription,
    lags: Sequence[PartitionLag],
    activity: GroupActivity = NO_ACTIVITY,
    held_back: Mapping[TopicPartition, HeldBack] | None = None,
) -> list[Finding]:
    """The causes, the most important first; if there is none, how the group is doing.

    ``held_back``: the open transactions in its partitions.
    """
    causes = _Causes(group, lags, activity, held_back or {})
    found = [Finding(text, is_problem=True) for text in causes.find()]
    skipped = sum(lag.progress.skipped or 0 for lag in lags if lag.progress is not None)
    rejected = sum(lag.progress.rejected for lag in lags if lag.progress is not None)
    if not found:
        left = sum(lag.records or 0 for lag in lags)
        busy = sum(lag.progress.in_progress for lag in lags if lag.progress is not None)
        how = f"{counted(left, 'job')} left, {busy} in progress" if left else "all jobs are done"
        if (rejected or skipped) and not left:
            how = "no jobs are left"
        if not left and not skipped and any(_is_untouched(lag) for lag in lags):
            how = (
                "no jobs are left. It gets those written since it began; with its workers stopped, "
                f"`pegel groups reset-offsets {group.group} --to-earliest` lets it do earlier ones"
            )
        if retrying := sum(lag.progress.retrying or 0 for lag in lags if lag.progress is not None):
            how += f", of which {retrying} failed and will be tried again"
        if rejected:
            how += f"; {_given_up_by_workers(lags, rejected)}"
        found = [Finding(f"{NOTHING_HOLDS}; {how}", is_problem=False, is_all_clear=True)]
    elif rejected:
        found.append(Finding(_given_up_by_workers(lags, rejected), is_problem=False))
    if skipped:
        found.append(Finding(_describe_skipped(group.group, skipped), is_problem=False))
    return found


def _given_up_by_workers(lags: Sequence[PartitionLag], count: int) -> str:
    """Brokers cannot tell ``job.reject`` from a job that has used up its attempts."""
    topic = dead_letter_topic(lags)
    error = "" if any(map(_is_failing, lags)) else last_error(lags)  # that cause names the error
    look = _list(topic) if topic else "look in their logs, or in their dead-letter topic"
    text = f"workers have given up {counted(count, 'job')} since the brokers were started: {look}"
    return f"{text}. The last error was {error}" if error else text


def _list(topic: str) -> str:
    return f"`pegel topics dead-letters {topic}` lists the dead letters"


def _is_untouched(lag: PartitionLag) -> bool:
    """Whether there are records, and no worker has got any of them."""
    progress = lag.progress
    return (
        progress is not None
        and progress.max_deliveries > 0
        and progress.idle is None
        and lag.start_offset != lag.end_offset
    )


class _Causes:
    def __init__(
        self,
        group: GroupDescription,
        lags: Sequence[PartitionLag],
        activity: GroupActivity,
        held_back: Mapping[TopicPartition, HeldBack],
    ) -> None:
        self._group, self._held_back = group, held_back
        self._members = Members(group, activity, "worker")
        self._by_id = {member.member_id: member for member in group.members}
        self._lags = {TopicPartition(lag.topic, lag.partition): lag for lag in lags}
        self._left = {tp: lag.records for tp, lag in self._lags.items() if lag.records}

    def find(self) -> Iterable[str]:
        members, left = self._members, sum(self._left.values())
        jobs = f" ({counted(left, 'job')} left)" if left else ""
        if not self._group.members:
            yield f"no worker is running: the group has no members{jobs}; start one"
        elif members.unheard:
            yield from [members.ask_again()] if left else ()
        elif not members.alive:
            yield f"no worker is alive{jobs}: {members.why_lost(members.lost)}; {self._restart()}"
        yield from without_leader(list(self._lags.values()))
        for tp, lag in self._lags.items():
            if lag.progress is not None:
                yield from _failures(tp, lag.progress)
        if members.alive:
            yield from self._of_lost()
            failing = {tp: lag for tp, lag in self._lags.items() if _is_failing(lag)}
            yield from (_why_failing(tp, lag) for tp, lag in failing.items())
            late = [
                text for tp in self._lags if tp not in failing for text in self._of_partition(tp)
            ]
            yield from late
            if late or self._orphans():
                yield from self._idle()

    # -- workers

    def _restart(self) -> str:
        """What another worker can do while all others are lost."""
        lost = self._members.lost
        if len({tp for member in lost for tp in member.partitions}) <= 1:
            return "start another one, and it takes over at once"
        return (
            "start another one. It gets some of the partitions at once, and the others when "
            f"{self._members.until_removed(lost)}"
        )

    def _owners(self, tp: TopicPartition, members: Iterable[GroupMember]) -> list[GroupMember]:
        return [member for member in members if tp in member.partitions]

    def _orphans(self) -> list[TopicPartition]:
        """Partitions with jobs that only lost workers have."""
        return [
            tp
            for tp in self._left
            if self._owners(tp, self._members.lost)
            and not self._owners(tp, self._members.alive + self._members.unheard)
        ]

    def _of_lost(self) -> Iterable[str]:
        members, orphans = self._members, self._orphans()
        owners = [m for m in members.lost if any(tp in m.partitions for tp in orphans)]
        if owners:
            count = sum(self._left[tp] for tp in orphans)
            yield (
                f"{members.why_lost(owners)}; {counted(count, 'job')} in {listed(orphans)} "
                f"{'waits' if count == 1 else 'wait'} until {members.until_removed(owners)}. Then "
                "other workers get them"
            )
        for member in members.lost:
            held = {
                tp: lag.progress.held[member.member_id]
                for tp, lag in self._lags.items()
                if lag.progress is not None and member.member_id in lag.progress.held
            }
            if held and member not in owners:
                yield (
                    f"{members.why_lost([member])}, and has {counted(sum(held.values()), 'job')} "
                    f"of {listed(held)}. Other workers get these jobs when their locks expire "
                    "(share.record.lock.duration.ms)"
                )

    def _idle(self) -> Iterable[str]:
        """Workers without jobs, while others have too many."""
        idle = [
            member
            for member in self._members.alive
            if self._members.has_activity(member)
            and not any(tp in self._left for tp in member.partitions)
        ]
        if idle:
            whose = "its partitions have" if len(idle) == 1 else "their partitions have"
            yield (
                f"{self._members.name(*idle)} {'is' if len(idle) == 1 else 'are'} idle: {whose} no "
                "jobs. In a topic with one partition, all workers take jobs from the same place"
            )

    # -- partitions

    def _of_partition(self, tp: TopicPartition) -> Iterable[str]:
        lag = self._lags[tp]
        progress = lag.progress
        if progress is not None and progress.in_flight >= progress.max_in_flight:
            yield self._full(tp, progress)
        elif (
            lag.records
            and wait_of(lag) > FRESH
            and lag.records > (0 if progress is None else progress.archiving)
            and tp not in self._orphans()
            and not self._owners(tp, self._members.unheard)
        ):
            what = f"{counted(lag.records, 'job')} left in {tp}, {describe_wait(lag)}"
            yield f"{what}: {self._why_late(tp, lag.records, progress)}"

    def _full(self, tp: TopicPartition, progress: ShareProgress) -> str:
        """A worker that neither finishes its jobs nor loses their locks keeps others waiting."""
        text = (
            f"{tp} hands out no new jobs: {progress.in_flight} have been delivered and are not "
            "done, which is the group's share.partition.max.record.locks"
        )
        if not progress.held:
            return text
        member_id, count = max(progress.held.items(), key=lambda item: (item[1], item[0]))
        return (
            f"{text}; {self._name(member_id)} has {count} of them: check what it is doing, or "
            "stop it"
        )

    def _name(self, member_id: str) -> str:
        """Members that have left may still have jobs for a moment."""
        member = self._by_id.get(member_id)
        return f"worker {member_id}" if member is None else self._members.name(member)

    def _why_late(self, tp: TopicPartition, left: int, progress: ShareProgress | None) -> str:
        owners = self._owners(tp, self._members.alive)
        if not owners:
            return f"no worker has this partition; {self._members.unassigned(tp.topic)}"
        if (
            progress is None
            or not progress.max_deliveries
            or not self._members.has_activity(owners[0])
        ):
            return (
                "its workers are slow, stuck, too few, or were killed a moment ago; check what "
                "they are doing, or start more"
            )
        if (
            tp in self._held_back
            and progress.held_back
            and left <= progress.in_progress + progress.held_back
        ):
            obstacle = explain_held_back(self._held_back[tp])
            return (
                "the group gets only committed records (share.isolation.level), and "
                f"{obstacle.text}. `{obstacle.command}` ends it now"
            )
        if progress.held or (progress.idle is not None and progress.idle <= FRESH):
            return self._why_busy(progress)
        since = "yet" if progress.idle is None else f"for {span(round(progress.idle))}"
        does = "is alive, but has" if len(owners) == 1 else "are alive, but have"
        who = f"{self._members.name(*owners)} {does} taken none {since}"
        if progress.failed_deliveries and progress.lock_timeouts:
            return f"{who}. {_expired(progress)}"
        it_does = "it does" if len(owners) == 1 else "they do"
        return f"{who}: check what {it_does} between two jobs"

    def _why_busy(self, progress: ShareProgress) -> str:
        lost = {member.member_id for member in self._members.lost}
        seconds, offset, who = max(
            (
                (seconds, offset, who)
                for who, (offset, seconds) in progress.longest.items()
                if who not in lost
            ),
            default=(0.0, -1, ""),
        )
        has = f"{self._name(who)} has had the one at offset {offset} for {span(round(seconds))}"
        if seconds > FRESH and progress.idle is not None and progress.idle > FRESH:
            return f"{has}; if it is stuck there, restart it, else start more workers"
        if progress.failed_deliveries and (progress.given_up or progress.failed_deliveries > 1):
            return "its workers are busy with jobs that fail; look at their logs"
        more = f"; {has}" if seconds > _LONG else ""
        if progress.retrying is None:  # the broker cannot tell running jobs from failed ones
            more += ". If their logs show that jobs fail, fix that instead"
        return f"its workers are busy, but slow or too few; start more{more}"


def _is_failing(lag: PartitionLag) -> bool:
    """Whether failures, and not the speed of the workers, are why jobs are left."""
    progress = lag.progress
    if progress is None or not lag.records or not progress.held:
        return False
    has_long_job = any(seconds > _LONG for _, seconds in progress.longest.values())
    if has_long_job and (progress.last_error is None or progress.last_error.age > _LONG):
        return False  # the failures are older than what holds the workers up now
    is_all_that_is_left = bool(progress.retrying) and not waiting(lag) and not progress.taken
    fills_the_workers = (progress.retrying or 0) >= max(progress.max_in_flight // 2, 1)
    return progress.failed_in_a_row >= _OUTAGE or is_all_that_is_left or fills_the_workers


def _why_failing(tp: TopicPartition, lag: PartitionLag) -> str:
    progress = lag.progress
    assert progress is not None
    facts = []
    if progress.retrying:
        wait = "waits" if progress.retrying == 1 else "wait"
        facts.append(f"{counted(progress.retrying, 'job')} {wait} for another attempt")
    if progress.failed_in_a_row > 1:
        facts.append(f"the last {progress.failed_in_a_row} attempts have all failed")
    error = last_error([lag])
    cause = f"The last error was {error}" if error else "The workers' logs have the errors"
    return (
        f"jobs of {tp} fail: {', and '.join(facts)}. {cause}. Fix the cause; more workers would "
        "not help"
    )


def _expired(progress: ShareProgress) -> str:
    return (
        f"Locks of {counted(progress.lock_timeouts, 'job')} have expired: workers that need longer "
        "than share.record.lock.duration.ms must renew them, or take fewer jobs at once"
    )


def _failures(tp: TopicPartition, progress: ShareProgress) -> Iterable[str]:
    look = "look at the workers' logs, and at the job"
    why = f". {_expired(progress)}" if progress.lock_timeouts else ""
    if progress.archiving and progress.archiving_problem:
        yield (
            f"the dead letters for {counted(progress.archiving, 'job')} of {tp} cannot be written: "
            f"{progress.archiving_problem}. Brokers keep trying, and the jobs count as left"
        )
    if progress.failed_deliveries >= _FAILS:
        yield (
            f"the job at offset {progress.failing} of {tp} was delivered "
            f"{progress.failed_deliveries} times and not done, and is given up after "
            f"{progress.max_deliveries}; {look}: {show_record(tp, progress.failing)}{why}"
        )
    if progress.given_up:
        if progress.dead_letter_topic:
            why += f". {_list(progress.dead_letter_topic)}"
        yield (
            f"{counted(progress.given_up, 'job')} of {tp} given up, the last one at offset "
            f"{progress.last_given_up}: delivered as often as the group's "
            f"share.delivery.count.limit allows, and never accepted; {look}: "
            f"{show_record(tp, progress.last_given_up)}{why}"
        )


def _describe_skipped(group: str, count: int) -> str:
    return (
        f"it has skipped {counted(count, 'job')} written before its first worker started "
        "(share.auto.offset.reset=latest). With its workers stopped, "
        f"`pegel groups reset-offsets {shlex.quote(group)} --to-earliest --execute` lets it do all "
        "jobs, also those that it has done since"
    )
