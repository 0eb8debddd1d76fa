"""Members' requests to a classic group: JoinGroup, SyncGroup, Heartbeat, LeaveGroup, commits.

Each function handles one type of request to a ``ClassicGroup``. Responses are added to ``effects``.
If a request has to wait, its handle is stored with the member.
"""

from __future__ import annotations

import uuid
from random import Random

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.leave_group import MemberIdentity
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.member import Member, PendingRequest
from pegel_broker.coordinator.group.classic.states import State, StaticRejoin, join_refused
from pegel_broker.coordinator.group.options import (
    MAX_GROUP_METADATA_BYTES,
    MAX_MEMBER_METADATA_BYTES,
)
from pegel_broker.coordinator.group.records import group_record
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment

# Each of these constants is the first JoinGroup version that supports the named feature.
KNOWS_MEMBER_ID_REQUIRED = 4
KNOWS_SKIP_ASSIGNMENT = 9

# At most this many characters of the client id go into a member id, so that the member id always
# fits into a record.
_PREFIX_MAX = 255


def kept_texts(request: JoinGroupRequest) -> list[str]:
    """Return those strings of a request that are stored in the group's record."""
    names = [p.name for p in request.protocols]
    return [request.protocol_type, request.member_id, request.group_instance_id or "", *names]


def new_member_id(random: Random, prefix: str) -> str:
    return f"{prefix[:_PREFIX_MAX]}-{uuid.UUID(int=random.getrandbits(128), version=4)}"


# -- JoinGroup


def join(
    group: ClassicGroup,
    now: Moment,
    request: JoinGroupRequest,
    caller: Caller,
    handle: Handle,
    effects: Effects,
) -> None:
    """Handle a JoinGroup request. The response may have to wait for other members."""
    error = _check_join(group, request)
    if error:
        if error is ErrorCode.GROUP_MAX_SIZE_REACHED and request.member_id in group.members:
            group.remove(group.members[request.member_id], effects, error)
            group.after_removal(now, effects)
        member_id = "" if error is ErrorCode.GROUP_MAX_SIZE_REACHED else request.member_id
        effects.reply(handle, join_refused(error, member_id, caller.version))
        return
    waiting = PendingRequest(handle, caller.version)
    if request.member_id:
        _join_known(group, now, request, caller, waiting, effects)
    elif request.group_instance_id is not None:
        _join_static(group, now, request, caller, waiting, effects)
    elif caller.version >= KNOWS_MEMBER_ID_REQUIRED:
        # Do not add the member yet. Give the client a member id, and let it join again with that id
        # (KIP-394). That way, a lost response does not leave an unused member behind in the group.
        member_id = new_member_id(group.random, caller.client_id)
        group.pending[member_id] = None
        deadline = now.seconds + request.session_timeout_ms / 1000
        group.timers.set(group.member_key(member_id), deadline)
        refused = join_refused(ErrorCode.MEMBER_ID_REQUIRED, member_id, caller.version)
        effects.reply(handle, refused)
    else:
        _add(group, now, request, caller, new_member_id(group.random, caller.client_id), waiting)
        group.rebalance_or_complete(now, effects)


def _check_join(group: ClassicGroup, request: JoinGroupRequest) -> ErrorCode:
    if group.state is State.DEAD:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    if not _has_room(group, request):
        return ErrorCode.GROUP_MAX_SIZE_REACHED
    names = [protocol.name for protocol in request.protocols]
    if not group.roster.supports(request.protocol_type, names):
        return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    return ErrorCode.NONE


def _has_room(group: ClassicGroup, request: JoinGroupRequest) -> bool:
    limit = group.options.max_size
    size = sum(len(protocol.metadata) for protocol in request.protocols)
    known = group.members.get(request.member_id)
    others = group.roster.metadata_bytes - (known.size if known is not None else 0)
    if size > MAX_MEMBER_METADATA_BYTES or others + size > MAX_GROUP_METADATA_BYTES:
        return False
    if group.state is State.PREPARING_REBALANCE:
        # The group may have more members than the limit allows, if the limit was lowered. In that
        # case, the members that are the first to rejoin keep their places.
        return (known is not None and known.joining is not None) or group.joined < limit
    if group.state is State.EMPTY:
        return request.member_id in group.pending or len(group.pending) < limit
    if known is not None:
        return True
    if request.group_instance_id in group.roster.static_ids:
        return True
    if request.member_id in group.pending:
        return len(group.members) < limit
    return len(group.members) < limit and len(group.pending) < limit


def _member(request: JoinGroupRequest, caller: Caller, member_id: str) -> Member:
    rebalance_timeout = request.rebalance_timeout_ms
    return Member(
        member_id=member_id,
        instance_id=request.group_instance_id,
        client_id=caller.client_id,
        client_host=caller.host,
        session_timeout_ms=request.session_timeout_ms,
        rebalance_timeout_ms=(
            rebalance_timeout if rebalance_timeout >= 0 else request.session_timeout_ms
        ),
        protocols=_protocols(request),
    )


def _protocols(request: JoinGroupRequest) -> tuple[tuple[str, bytes], ...]:
    """Return the protocols without duplicates, so that a member votes only once for each."""
    by_name: dict[str, bytes] = {}
    for protocol in request.protocols:
        by_name.setdefault(protocol.name, bytes(protocol.metadata))
    return tuple(by_name.items())


def _add(
    group: ClassicGroup,
    now: Moment,
    request: JoinGroupRequest,
    caller: Caller,
    member_id: str,
    waiting: PendingRequest,
) -> None:
    member = _member(request, caller, member_id)
    member.joining = waiting
    group.add(now, member, request.protocol_type)


def _join_known(
    group: ClassicGroup,
    now: Moment,
    request: JoinGroupRequest,
    caller: Caller,
    waiting: PendingRequest,
    effects: Effects,
) -> None:
    member_id = request.member_id
    if member_id in group.pending and request.group_instance_id is None:
        _add(group, now, request, caller, member_id, waiting)
        group.rebalance_or_complete(now, effects)
        return
    error = group.roster.check(member_id, request.group_instance_id)
    if error or group.state is State.EMPTY:
        error = error or ErrorCode.UNKNOWN_MEMBER_ID
        effects.reply(waiting.handle, join_refused(error, member_id, waiting.version))
        return
    member = group.members[member_id]
    protocols = _protocols(request)
    same = member.protocols == protocols
    # A member with unchanged protocols gets the current generation without a rebalance. The
    # exception is the leader of a stable group. A leader rejoins to request a rebalance, for
    # example after a subscribed topic has changed.
    lost_answer = group.state is State.COMPLETING_REBALANCE and same
    up_to_date = group.state is State.STABLE and same and member_id != group.leader_id
    if lost_answer or up_to_date:
        group.keep_alive(now, member)
        effects.reply(waiting.handle, group.join_response(member))
        return
    _update(group, member, request)
    group.wait_join(now, member, waiting, effects)
    group.rebalance_or_complete(now, effects)


def _update(group: ClassicGroup, member: Member, request: JoinGroupRequest) -> None:
    fresh = _protocols(request)
    if member.protocols != fresh:
        group.roster.update(member, fresh)
    member.session_timeout_ms = request.session_timeout_ms
    if request.rebalance_timeout_ms >= 0:
        member.rebalance_timeout_ms = request.rebalance_timeout_ms


# -- static members (KIP-345)


def _join_static(
    group: ClassicGroup,
    now: Moment,
    request: JoinGroupRequest,
    caller: Caller,
    waiting: PendingRequest,
    effects: Effects,
) -> None:
    """Handle the join of a new or restarted static member, which has no member id yet."""
    instance_id = request.group_instance_id
    assert instance_id is not None
    member_id = new_member_id(group.random, instance_id)
    old_id = group.roster.static_ids.get(instance_id)
    if old_id is None:
        _add(group, now, request, caller, member_id, waiting)
        group.rebalance_or_complete(now, effects)
        return
    old_leader = group.leader_id
    member = group.members[old_id]
    group.replace(member, member_id, effects)
    member.client_id, member.client_host = caller.client_id, caller.host
    _update(group, member, request)
    if group.state is State.STABLE and group.roster.select_protocol() == group.protocol_name:
        _rejoin_without_rebalance(group, now, member, old_leader, waiting, effects)
        return
    group.wait_join(now, member, waiting, effects)
    group.rebalance_or_complete(now, effects)


def _rejoin_without_rebalance(
    group: ClassicGroup,
    now: Moment,
    member: Member,
    old_leader: str | None,
    waiting: PendingRequest,
    effects: Effects,
) -> None:
    """Let a static member keep its assignment; respond once its new member id is committed.

    A returning leader that supports ``skip_assignment`` is told to skip the assignment, and
    continues to monitor the group (KIP-814). If the returning leader is an older client, the
    response names the client's previous member id as the leader. The client therefore acts as a
    follower, and does not compute an assignment that nobody would accept.
    """
    knows = waiting.version >= KNOWS_SKIP_ASSIGNMENT
    group.wait_join(now, member, waiting, effects)
    shares = {m.member_id: m.assignment for m in group.members.values()}
    context = StaticRejoin(
        group.group_id,
        group.generation,
        member.member_id,
        group.leader_id if knows else old_leader,
    )
    effects.write([group_record(group.group_id, group.record(shares))], context)


def static_rejoin_committed(
    group: ClassicGroup, now: Moment, context: StaticRejoin, effects: Effects
) -> None:
    """Answer a static member's JoinGroup request, now that its new member id is committed.

    Does nothing if another client has taken over the member's instance id meanwhile. It also does
    nothing if a new rebalance has begun, because that rebalance will answer the request.
    """
    member = group.members.get(context.member_id)
    if member is None or member.joining is None or group.state is not State.STABLE:
        return
    leads = context.reported_leader == member.member_id
    response = group.join_response(member)
    response.leader = context.reported_leader or ""
    response.members = group.members_for_leader() if leads else []
    response.skip_assignment = leads
    group.answer_join_with(member, effects, response)
    group.keep_alive(now, member)


def static_rejoin_failed(
    group: ClassicGroup, now: Moment, context: StaticRejoin, error: ErrorCode, effects: Effects
) -> None:
    """Fail a static member's JoinGroup request, because its new member id was not committed.

    This also starts a rebalance, which will write a record with the new member id.
    """
    member = group.members.get(context.member_id)
    if member is None or member.joining is None or group.state is not State.STABLE:
        return
    group.answer_join(member, effects, error)
    group.keep_alive(now, member)
    group.prepare_rebalance(now, effects)


# -- SyncGroup


def sync(
    group: ClassicGroup,
    now: Moment,
    request: SyncGroupRequest,
    caller: Caller,
    handle: Handle,
    effects: Effects,
) -> None:
    """Handle a SyncGroup request. The response waits until the assignment is committed."""
    error = _check_sync(group, request)
    if error:
        effects.reply(handle, SyncGroupResponse(error_code=error))
        return
    member = group.members[request.member_id]
    group.synced(member)
    if group.state is State.STABLE:
        group.keep_alive(now, member)
        effects.reply(handle, group.sync_response(member, ErrorCode.NONE))
        return
    group.answer_sync(member, effects, ErrorCode.REBALANCE_IN_PROGRESS)
    member.syncing = PendingRequest(handle, caller.version)
    group.keep_alive(now, member)
    if member.member_id == group.leader_id:
        group.assign(effects, {a.member_id: bytes(a.assignment) for a in request.assignments})


def _check_sync(group: ClassicGroup, request: SyncGroupRequest) -> ErrorCode:
    if group.state is State.DEAD:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    error = group.roster.check(request.member_id, request.group_instance_id)
    if error:
        return error
    if request.generation_id != group.generation:
        return ErrorCode.ILLEGAL_GENERATION
    for given, held in (
        (request.protocol_type, group.protocol_type),
        (request.protocol_name, group.protocol_name),
    ):
        if given is not None and held is not None and given != held:
            return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    if group.state is State.EMPTY:
        return ErrorCode.UNKNOWN_MEMBER_ID
    if group.state is State.PREPARING_REBALANCE:
        return ErrorCode.REBALANCE_IN_PROGRESS
    return ErrorCode.NONE


# -- Heartbeat, LeaveGroup, OffsetCommit


def heartbeat(group: ClassicGroup, now: Moment, request: HeartbeatRequest) -> ErrorCode:
    if group.state is State.DEAD:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    error = group.roster.check(request.member_id, request.group_instance_id)
    if error:
        return error
    if request.generation_id != group.generation:
        return ErrorCode.ILLEGAL_GENERATION
    if group.state is State.EMPTY:
        return ErrorCode.UNKNOWN_MEMBER_ID
    group.keep_alive(now, group.members[request.member_id])
    if group.state is State.PREPARING_REBALANCE:
        return ErrorCode.REBALANCE_IN_PROGRESS
    return ErrorCode.NONE


def leave(
    group: ClassicGroup, now: Moment, leaving: list[MemberIdentity], effects: Effects
) -> list[ErrorCode]:
    """Remove the leaving members, and return an error code for each.

    A member is identified by its member id. Admin clients may give only the instance id.
    """
    before = len(group.members)
    errors = [_leave_one(group, now, identity, effects) for identity in leaving]
    if len(group.members) < before:
        group.after_removal(now, effects)
    return errors


def _leave_one(
    group: ClassicGroup, now: Moment, identity: MemberIdentity, effects: Effects
) -> ErrorCode:
    member_id = identity.member_id
    if member_id in group.pending and identity.group_instance_id is None:
        group.forget_pending(now, member_id, effects)
        return ErrorCode.NONE
    if identity.group_instance_id is not None and not member_id:
        member_id = group.roster.static_ids.get(identity.group_instance_id, "")
    error = group.roster.check(member_id, identity.group_instance_id)
    if not error:
        group.remove(group.members[member_id], effects, ErrorCode.UNKNOWN_MEMBER_ID)
    return error


def may_commit(group: ClassicGroup, now: Moment, request: OffsetCommitRequest) -> ErrorCode:
    """Check that the request may commit offsets, and return NONE or the error.

    An accepted commit from a member also restarts that member's session timeout.
    """
    generation, member_id = request.generation_id_or_member_epoch, request.member_id
    if group.state is State.DEAD:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    if generation < 0 and group.state is State.EMPTY:
        # A commit without a generation is allowed in an empty group, because such a commit cannot
        # undo any member's progress.
        return ErrorCode.NONE
    if generation < 0 and not member_id and request.group_instance_id is None:
        return ErrorCode.UNKNOWN_MEMBER_ID
    error = group.roster.check(member_id, request.group_instance_id)
    if error:
        return error
    if generation != group.generation:
        return ErrorCode.ILLEGAL_GENERATION
    if group.state is State.COMPLETING_REBALANCE:
        return ErrorCode.REBALANCE_IN_PROGRESS
    group.keep_alive(now, group.members[member_id])
    return ErrorCode.NONE


def may_commit_in_transaction(group: ClassicGroup, request: TxnOffsetCommitRequest) -> ErrorCode:
    """Check that offsets may be committed in a transaction (KIP-447); return NONE or the error.

    A member may commit as long as its generation lasts, even during a rebalance. That is safe
    because the partition's next owner waits until the transaction has ended. In versions below 3,
    the request has no member id.
    """
    generation, member_id = request.generation_id, request.member_id
    if group.state is State.DEAD:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    if generation < 0 and (
        group.state is State.EMPTY or (not member_id and request.group_instance_id is None)
    ):
        return ErrorCode.NONE
    error = group.roster.check(member_id, request.group_instance_id)
    if not error and generation != group.generation:
        error = ErrorCode.ILLEGAL_GENERATION
    return error
