"""Who may commit and read the offsets of a consumer group with the protocol of KIP-848."""

from __future__ import annotations

from collections.abc import Iterable
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.member import ConsumerMember

# From this version of OffsetCommit on, clients understand member epochs.
_KNOWS_EPOCHS = 9
# From this version of TxnOffsetCommit on, clients understand member epochs.
_KNOWS_EPOCHS_IN_TRANSACTIONS = 6


def may_commit(
    group: ConsumerGroup,
    member_id: str,
    epoch: int,
    partitions: Iterable[tuple[UUID, int]],
    version: int,
) -> ErrorCode:
    """Return NONE if the member may commit offsets for these partitions, or else the error.

    A commit with an earlier epoch is accepted if the member has owned the partitions since that
    epoch. So a rebalance does not interfere with commits for partitions that keep their owner.
    """
    if epoch < 0 and not group.members:
        return ErrorCode.NONE
    member = group.members.get(member_id)
    if member is None:
        return ErrorCode.UNKNOWN_MEMBER_ID
    if member.classic is None and version < _KNOWS_EPOCHS:
        return ErrorCode.UNSUPPORTED_VERSION
    return _check(member, epoch, partitions)


def may_commit_in_transaction(
    group: ConsumerGroup,
    member_id: str,
    instance_id: str | None,
    epoch: int,
    partitions: Iterable[tuple[UUID, int]],
    version: int,
) -> ErrorCode:
    """Like ``may_commit``, for TxnOffsetCommit.

    Older clients know only the errors of the classic protocol, so they get ILLEGAL_GENERATION for a
    wrong epoch.
    """
    if epoch < 0 and (not group.members or (not member_id and instance_id is None)):
        return ErrorCode.NONE
    member = group.members.get(member_id)
    if member is None:
        return ErrorCode.UNKNOWN_MEMBER_ID
    error = _check(member, epoch, partitions)
    if error and version < _KNOWS_EPOCHS_IN_TRANSACTIONS:
        return ErrorCode.ILLEGAL_GENERATION
    return error


def _check(member: ConsumerMember, epoch: int, partitions: Iterable[tuple[UUID, int]]) -> ErrorCode:
    if epoch == member.epoch:
        return ErrorCode.NONE
    if epoch < member.epoch:
        since = [member.epoch_of(topic_id, partition) for topic_id, partition in partitions]
        if all(assigned is not None and assigned <= epoch for assigned in since):
            return ErrorCode.NONE
    return _outdated(member)


def _outdated(member: ConsumerMember) -> ErrorCode:
    return ErrorCode.STALE_MEMBER_EPOCH if member.classic is None else ErrorCode.ILLEGAL_GENERATION


def may_fetch(group: ConsumerGroup, member_id: str | None, epoch: int) -> ErrorCode:
    """Check the member and epoch of an OffsetFetch. Admin clients may omit both."""
    if member_id is None and epoch < 0:
        return ErrorCode.NONE
    member = group.members.get(member_id or "")
    if member is None:
        return ErrorCode.UNKNOWN_MEMBER_ID
    return ErrorCode.NONE if epoch == member.epoch else _outdated(member)
