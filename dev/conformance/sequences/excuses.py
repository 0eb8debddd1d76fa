"""Accepted differences that depend on earlier steps, and not only on a field.

Each belongs to a reason in ``differences.yaml``, by its title; a conversation in
``conversations/sequences.yaml`` demonstrates it.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from dev.conformance.compare import NOTHING, Difference
from dev.conformance.script import Step

# Responses that depend on the log.
_LOG = frozenset({"Produce", "Fetch", "ListOffsets", "DeleteRecords", "DescribeProducers"})
_OFFSETS = frozenset({"OffsetFetch", "OffsetDelete"})
_GROUPS = frozenset({"DescribeGroups", "ListGroups", "DeleteGroups", "OffsetDelete"})
_ALL = frozenset({"*"})
_JOINS_BY_PRODUCING = 12  # and that of Produce that adds the partition
_OF_TRANSACTIONS = frozenset({"InitProducerId", "DescribeTransactions", "AddPartitionsToTxn"})
_OLD_EPOCH = re.compile(r"'\$e\d+-\d+'")
_JOINS_BY_COMMITTING = 5  # the version of TxnOffsetCommit that adds the group to the transaction


class Excuse(NamedTuple):
    """``fits`` gets the steps up to the one with the difference.

    After it, the responses of these APIs may differ too; ``_ALL`` ends the comparison.
    ``unwritten``: only while Apache Kafka has rejected all batches for that partition.
    """

    title: str
    fits: Callable[[Sequence[Step], Difference], bool]
    consequences: frozenset[str] = frozenset()
    unwritten: bool = False


def _by_chance(steps: Sequence[Step], difference: Difference) -> bool:
    """Its brokers ask a coordinator about many transactions at once, and use the error for the
    first one's version for all of them: old and new clients can get either error."""
    codes = {str(difference.kafka), str(difference.pegel)}
    return steps[-1].api == "Produce" and codes == {"TRANSACTION_ABORTABLE", "INVALID_TXN_STATE"}


def _refused_batch(steps: Sequence[Step], difference: Difference) -> bool:
    if difference.kafka != "OUT_OF_ORDER_SEQUENCE_NUMBER":
        return False
    claimed = any(step.api == "Produce" and "+" in str(step.data) for step in steps[:-1])
    is_old = bool(_OLD_EPOCH.search(str(steps[-1].data)))  # its successor's batch was refused
    return claimed or is_old or not _is_transactional(steps[-1])


def _joined_in_vain(steps: Sequence[Step], difference: Difference) -> bool:
    """A batch joined the transaction there, and was then rejected, because another one had brought
    an epoch from the future to its partition."""
    is_claimed = joins = False
    for step in steps[:-1]:
        if step.api == "Produce":
            joins |= is_claimed and _is_transactional(step) and step.version >= _JOINS_BY_PRODUCING
            is_claimed |= "+" in str(step.data)
    shown = "producer_epoch", "partition_error_code", "transaction_state"
    return joins and difference.path.endswith(shown) and steps[-1].api in _OF_TRANSACTIONS


def _marked_together(steps: Sequence[Step], difference: Difference) -> bool:
    """Two transactions timed out at the same time: only the order of their markers differs."""
    owners = {step.data["transactional_id"] for step in steps if step.api == "InitProducerId"}
    if len(owners) < 2 or not any(step.api == "wait" for step in steps):
        return False
    both = difference.kafka, difference.pegel
    if not all(isinstance(records, list) for records in both):
        return False
    ours, theirs = (
        Counter(str({**entry, "offset": None}) for entry in records) for records in both
    )
    return ours == theirs


def _forgotten(steps: Sequence[Step], difference: Difference) -> bool:
    """Only the leader that rejected a batch remembers it, and Apache Kafka's leader stays the
    same."""
    codes = {str(difference.kafka), str(difference.pegel)}
    has_failed_over = any(step.api == "failover" for step in steps)
    return has_failed_over and codes == {"OUT_OF_ORDER_SEQUENCE_NUMBER", NOTHING}


def _future_epoch(steps: Sequence[Step], difference: Difference) -> bool:
    """Written outside the transaction, so its marker has an epoch that has ended."""
    written = any(
        step.api in {"Produce", "WriteTxnMarkers"}
        and "'$e" in str(step.data)
        and "+" in str(step.data)
        and not _is_transactional(step)
        for step in steps
    )
    waits = str(difference.kafka) in {"PrepareCommit", "PrepareAbort", "CONCURRENT_TRANSACTIONS"}
    marked = steps[-1].api == "DescribeTransactions" and difference.path.endswith(".partitions")
    return written and (waits or marked)


def _offsets_at_its_end(steps: Sequence[Step], difference: Difference) -> bool:
    codes = str(difference.kafka), str(difference.pegel)
    return (
        steps[-1].api == "TxnOffsetCommit"
        and (steps[-1].version or 0) < _JOINS_BY_COMMITTING
        and codes == ("CONCURRENT_TRANSACTIONS", "COORDINATOR_LOAD_IN_PROGRESS")
    )


def _fenced_later(steps: Sequence[Step], difference: Difference) -> bool:
    codes = str(difference.kafka), str(difference.pegel)
    return steps[-1].api == "EndTxn" and codes == ("PRODUCER_FENCED", "CONCURRENT_TRANSACTIONS")


def _is_transactional(step: Step) -> bool:
    return "'transactional': True" in str(step.data)


def _beyond_the_stable_offset(_steps: Sequence[Step], difference: Difference) -> bool:
    """Apache Kafka returns more of them than necessary: none of Pegel's is missing there."""
    told = ".aborted_transactions" in difference.path
    return told and difference.path.endswith("(missing)") and difference.pegel == NOTHING


def _old_instance(steps: Sequence[Step], difference: Difference) -> bool:
    """It is rejected at once, or the state of the transaction afterwards shows it."""
    asked = [step for step in steps if step.api not in {"crash", "failover"}]
    goes_on = any(s.api == "InitProducerId" and "producer_id" in s.data for s in asked[-2:])
    return goes_on and (
        difference.pegel == "PRODUCER_FENCED" or difference.path.endswith(".transaction_state")
    )


def _middle_of_a_batch(steps: Sequence[Step], difference: Difference) -> bool:
    trimmed = any(step.api == "DeleteRecords" for step in steps)
    return trimmed and difference.path.endswith(".last_stable_offset")


def _rebalancing(steps: Sequence[Step], difference: Difference) -> bool:
    changed = any(step.later or step.api == "LeaveGroup" for step in steps)
    codes = {str(difference.kafka), str(difference.pegel)}
    return changed and steps[-1].api == "OffsetDelete" and "GROUP_SUBSCRIBED_TO_TOPIC" in codes


def _first_rebalance(steps: Sequence[Step], difference: Difference) -> bool:
    """A group whose members were lost with all brokers, so others join it as if it were new."""
    states = str(difference.kafka), str(difference.pegel)
    has_crashed = any(step.api == "crash" for step in steps)
    return has_crashed and states == ("PreparingRebalance", "CompletingRebalance")


def _before_a_crash(steps: Sequence[Step]) -> set[str]:
    """The requests before all brokers crashed; none if they did not."""
    apis = [step.api for step in steps]
    return set(apis[: apis.index("crash")]) if "crash" in apis else set()


def _without_offsets(steps: Sequence[Step], difference: Difference) -> bool:
    """A group that had only offsets, which were deleted before its coordinator changed.

    One whose members had an assignment has a record of its own, and must not be forgotten.
    """
    found = str(difference.kafka), str(difference.pegel)
    is_gone = found == ("Empty", "Dead") or difference.pegel == "GROUP_ID_NOT_FOUND"
    before = _before_a_crash(steps)
    return is_gone and bool(before & {"OffsetDelete", "DeleteTopics"}) and "SyncGroup" not in before


def _epoch_of_no_records(steps: Sequence[Step], difference: Difference) -> bool:
    is_epoch = difference.path.endswith("leader_epoch") and difference.kafka == NOTHING
    asked = steps[-1].api == "ListOffsets"
    return is_epoch and asked and "DeleteRecords" in _before_a_crash(steps)


def _behind_a_refused_one(steps: Sequence[Step], difference: Difference) -> bool:
    """Sent to a recreated topic, after some were sent while it did not exist."""
    made_anew = any(step.api == "DeleteTopics" for step in steps)
    refused = {"UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"}
    return made_anew and steps[-1].api == "Produce" and difference.pegel in refused


EXCUSES = (
    Excuse("Writes to a partition that is not in the transaction", _by_chance),
    Excuse("Rejected batches of a transaction", _refused_batch, _LOG),
    Excuse("Rejected batches of a transaction", _forgotten, _LOG, unwritten=True),
    Excuse("Rejected batches of a transaction", _joined_in_vain, _ALL),
    Excuse("Transactions that time out together", _marked_together),
    Excuse("Offsets that are committed while their transaction ends", _offsets_at_its_end),
    Excuse("Producers that are fenced while their transaction ends", _fenced_later),
    Excuse("Transactions that cannot end", _future_epoch, _ALL),
    Excuse("Aborted transactions beyond the last stable offset", _beyond_the_stable_offset),
    Excuse("Old instances of a transactional producer", _old_instance, _ALL),
    Excuse("Transactions whose first records were deleted", _middle_of_a_batch),
    Excuse("Batches behind one that was rejected", _behind_a_refused_one, _LOG),
    Excuse("The first rebalance of a group", _first_rebalance),
    Excuse("Groups that have lost their last offset", _without_offsets, _GROUPS),
    Excuse("The leader epoch of a log without records", _epoch_of_no_records),
    Excuse("Offsets that are deleted while a group rebalances", _rebalancing, _OFFSETS),
)


def without_excuse(
    steps: Sequence[Step],
    found: Iterable[Difference],
    kafka: Sequence[Any] = (),
    used: Counter[str] | None = None,
) -> list[Difference]:
    """The differences without an exception.

    ``kafka`` are the responses of Apache Kafka; ``used`` counts the matching exceptions by title.
    """
    # The response to a delayed request is in another step.
    places = [place for place, step in enumerate(steps, 1) if not step.later]
    left: list[Difference] = []
    follow: frozenset[str] = frozenset()
    for number, those in groupby(found, key=lambda difference: difference.step):
        before = steps[: places[number - 1]]
        if before[-1].api in follow:
            continue
        for difference in those:
            written = _is_written(kafka[: number - 1], difference.path)
            able = (e for e in EXCUSES if not (e.unwritten and written))
            excuse = next((e for e in able if e.fits(before, difference)), None)
            if excuse is None:
                left.append(difference)
                continue
            if used is not None:
                used[excuse.title] += 1
            follow |= excuse.consequences
            if excuse.consequences:
                left = [d for d in left if d.step < number]
                break
        if follow >= _ALL:
            break
    return left


def _is_written(answers: Iterable[Any], path: str) -> bool:
    """Whether one of the responses accepts a batch for the partition whose response has
    ``path``."""
    for answer in answers:
        ((request, told),) = answer.items()
        for name in path.split(".")[:-1]:
            fields = told if isinstance(told, Mapping) else {}
            told = next((value for key, value in fields.items() if str(key) == name), None)
        if request.startswith("Produce") and told is not None and "error_code" not in told:
            return True
    return False
