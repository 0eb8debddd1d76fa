"""Adding and removing controllers while the cluster runs, and who takes part now (KIP-853).

A new controller first follows as a learner: its vote would only make quorums larger while it lacks
the log (Ongaro, 2014, section 4.2.1). Its address goes into the metadata log before, so that every
controller and broker knows where it is.

A voter whose directory was replaced needs nobody here: its leader gives the vote to the new one
(``raft/voter_directories.py``).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.timeouts import end_tasks, shielded
from pegel.text.parsing.addresses import write_address
from pegel_controller.control.controller import Controller
from pegel_controller.metadata import records as r
from pegel_controller.node.controller_addresses import ControllerAddresses
from pegel_controller.node.leadership import Leadership
from pegel_controller.raft.errors import ChangeUnderWayError, NotLeaderError, RaftError
from pegel_controller.raft.packing import pack
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.raft.voters import ANY_DIRECTORY, NO_DIRECTORY
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.links import RaftLinks
from pegel_controller.rpc.quorum_messages import (
    AddVoterRequest,
    ChangeVoterResponse,
    RemoveVoterRequest,
)

_log = logging.getLogger("pegel.controller")

MAX_WAIT = 60.0
POLL_INTERVAL = 0.020
# A controller that answers nothing for this long after a removal was asked for is taken for dead.
ANSWERS_WITHIN = 2.0


Change = AddVoterRequest | RemoveVoterRequest


class _RefusedError(Exception):
    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


class VoterChanges:
    """Serves operators while this controller is active; one change at a time."""

    def __init__(
        self,
        *,
        controller: Controller,
        leadership: Leadership,
        raft: RaftRunner,
        links: RaftLinks,
        addresses: ControllerAddresses,
        clock: Clock,
    ) -> None:
        self._controller = controller
        self._leadership = leadership
        self._raft = raft
        self._links = links
        self._addresses = addresses
        self._clock = clock
        self._asked: Change | None = None
        self._task: asyncio.Task[ChangeVoterResponse] | None = None

    async def close(self) -> None:
        if self._task is not None:
            await end_tasks([self._task])

    async def change(self, request: Change) -> ChangeVoterResponse:
        """Carry one change out, or say what is in its way.

        The same request, sent again because its connection broke, waits for the same change; and
        where that was made under another active controller, its id tells that it is done.
        """
        request_id, request = request.request_id, request.under(b"")
        if self._task is None or self._task.done():
            self._asked = request
            self._task = asyncio.create_task(self._change(request, request_id), name="voter-change")
        elif request != self._asked:
            message = "Another change of the voters is in progress; wait until it has finished."
            return ChangeVoterResponse(ErrorCode.REQUEST_TIMED_OUT, message)
        return await shielded(self._task)

    async def _change(self, request: Change, request_id: bytes) -> ChangeVoterResponse:
        ours = self._controller.committed.cluster_id
        if request.cluster_id is not None and request.cluster_id != ours:
            message = f"This is cluster {ours}, not {request.cluster_id}."
            return ChangeVoterResponse(ErrorCode.INCONSISTENT_CLUSTER_ID, message)
        wait = min(max(request.timeout_ms, 0) / 1000, MAX_WAIT)
        deadline = self._clock.monotonic() + wait
        try:
            if isinstance(request, AddVoterRequest):
                await self._add(request, request_id, deadline)
            else:
                await self._remove(request, request_id, deadline)
        except _RefusedError as error:
            return ChangeVoterResponse(error.code, error.message)
        except NotLeaderError:
            raise self._leadership.not_controller() from None
        except RaftError as error:
            return ChangeVoterResponse(ErrorCode.REQUEST_TIMED_OUT, f"{error}; try again")
        return ChangeVoterResponse()

    async def _set_members(
        self, voters: Sequence[int], learners: Sequence[int], deadline: float
    ) -> None:
        """As soon as no other change is under way: leaders make some by themselves."""
        while True:
            try:
                await self._raft.change_membership(voters, learners)
            except ChangeUnderWayError:
                if self._clock.monotonic() >= deadline:
                    raise
                await asyncio.sleep(POLL_INTERVAL)
            else:
                return

    async def _begin(self, request_id: bytes) -> None:
        """Remember that the change of this request is being made, before it can be seen."""
        if request_id:
            answer = pack(ChangeVoterResponse().to_wire())
            await self._leadership.record(
                r.EntryTimeRecord(self._clock.wall_ms(), request_id, answer)
            )

    def _has_begun(self, request_id: bytes) -> bool:
        return self._controller.history.answers.get(request_id) is not None

    async def _add(self, request: AddVoterRequest, request_id: bytes, deadline: float) -> None:
        raft, new = self._raft, request.node_id
        status = raft.status()
        if new in status.voters and self._has_begun(request_id):
            return
        if new in status.voters:
            message = (
                f"Controller {new} is a voter already; the voters are {_names(status.voters)}."
            )
            raise _RefusedError(ErrorCode.DUPLICATE_VOTER, message)
        await self._begin(request_id)
        await self._leadership.record(r.ControllerRegisteredRecord(new, request.host, request.port))
        if new not in status.learners:
            await self._set_members(status.voters, (*status.learners, new), deadline)
        while not self._has_caught_up(new, request.directory):
            if self._clock.monotonic() >= deadline:
                status = raft.status()
                why = "".join(
                    f" ({why})" for i, _, why in self._links.attempts() if i == new and why
                )
                is_stranger = self._links.finds_stranger(new)
                learners = tuple(x for x in status.learners if x != new)
                await self._set_members(status.voters, learners, deadline + ANSWERS_WITHIN)
                await self._leadership.record(r.ControllerUnregisteredRecord(new))
                where = write_address(request.host, request.port)
                if is_stranger:
                    raise _RefusedError(
                        ErrorCode.REQUEST_TIMED_OUT,
                        f"The controller at {where} does not have the id {new}: give the node.id "
                        f"that it runs with, or the address of controller {new}.",
                    )
                raise _RefusedError(
                    ErrorCode.REQUEST_TIMED_OUT,
                    f"Controller {new} at {where} did not catch up in time{why}: "
                    "is it running there, with --controllers naming the current voters"
                    f"{', and with this directory' if request.directory else ''}? If it has a "
                    "metadata log from before a recovery, move its directory `raft` away first.",
                )
            await asyncio.sleep(POLL_INTERVAL)
        status = raft.status()
        learners = tuple(x for x in status.learners if x != new)
        await self._set_members((*status.voters, new), learners, deadline + ANSWERS_WITHIN)
        where = write_address(request.host, request.port)
        _log.info("controller %d at %s is a voter now", new, where)

    def _has_caught_up(self, node_id: int, directory: bytes) -> bool:
        raft = self._raft
        if not self._leadership.active:
            raise NotLeaderError(raft.leader_id)
        follower = raft.followers().get(node_id)
        if follower is None or (directory and directory != follower.directory):
            return False
        # It can also catch up on a connection of its own, which proves nothing about its address.
        return self._links.connected(node_id) and follower.match_index >= raft.status().commit_index

    async def _remove(
        self, request: RemoveVoterRequest, request_id: bytes, deadline: float
    ) -> None:
        raft, gone = self._raft, request.node_id
        status = raft.status()
        if gone not in status.voters and self._has_begun(request_id):
            await self._leadership.record(r.ControllerUnregisteredRecord(gone))
            return
        if gone not in status.voters:
            message = f"Controller {gone} is not a voter; the voters are {_names(status.voters)}."
            raise _RefusedError(ErrorCode.VOTER_NOT_FOUND, message)
        if request.directory and not status.membership.is_voter(gone, request.directory):
            message = f"Controller {gone} is a voter with a different directory id."
            raise _RefusedError(ErrorCode.VOTER_NOT_FOUND, message)
        left = tuple(voter for voter in status.voters if voter != gone)
        if not left:
            message = f"Controller {gone} is the last voter: add another controller first."
            raise _RefusedError(ErrorCode.INVALID_REQUEST, message)
        needed = len(left) // 2 + 1
        alive = await self._answering(left, needed)
        if len(alive) < needed:
            dead = _names(sorted(set(left) - set(alive)))
            raise _RefusedError(
                ErrorCode.INVALID_REQUEST,
                f"Without controller {gone}, only {len(alive)} of {len(left)} controllers would "
                f"answer, but {needed} are needed: remove {dead} instead, or start it again.",
            )
        if gone == self._raft.node_id:
            # Somebody else is to do it: this one's leadership would end with its vote.
            await raft.transfer_leadership(max(alive - {gone}))
            raise self._leadership.not_controller()
        await self._begin(request_id)
        status = raft.status()  # time has gone by
        left = tuple(voter for voter in status.voters if voter != gone)
        await self._set_members(left, status.learners, deadline)
        await self._leadership.record(r.ControllerUnregisteredRecord(gone))
        _log.info("controller %d is not a voter any more", gone)

    async def _answering(self, voters: Sequence[int], needed: int) -> set[int]:
        """Who answers from now on, ``needed`` of them or all. To count a dead one could cost the
        quorum, and a new leader takes all for heard before it has heard anybody."""
        clock = self._clock
        asked_at = clock.monotonic()
        while True:
            alive = self._heard_since(asked_at, voters)
            if len(alive) >= needed or clock.monotonic() >= asked_at + ANSWERS_WITHIN:
                return alive
            await asyncio.sleep(POLL_INTERVAL)
            if not self._leadership.active:
                raise NotLeaderError(self._raft.leader_id)

    def _heard_since(self, asked_at: float, voters: Sequence[int]) -> set[int]:
        heard, membership = self._raft.followers(), self._raft.status().membership
        return {
            voter
            for voter in voters
            if voter == self._raft.node_id
            or (
                self._links.connected(voter)
                and voter in heard
                and heard[voter].heard_at > asked_at
                and membership.is_voter(voter, heard[voter].directory)
            )
        }

    # -- who takes part

    def describe(self) -> m.StatusResponse:
        """Voters and observers with how far each has followed, as this leader knows them.

        Brokers that do not vote are observers of the metadata log, up to what they have applied.
        A voter that answers from another directory than the one that has its vote is both: nothing
        is heard of the one, and the other observes.
        """
        status, now = self._raft.status(), self._clock.monotonic()
        followers = self._raft.followers()

        membership = status.membership

        def shown(node_id: int, is_voter: bool) -> m.VoterStatus:
            host, port = self._addresses.known.get(node_id, ("", -1))
            if node_id == status.node_id:
                return m.VoterStatus(
                    node_id=node_id,
                    host=host,
                    port=port,
                    log_end_index=status.last_index,
                    last_heard_ms=0,
                    is_voter=is_voter,
                    last_caught_up_ms=0,
                    directory=status.directory,
                )
            view = followers.get(node_id)
            has_vote = membership.directory_of(node_id) if is_voter else ANY_DIRECTORY
            if view is None or (view.directory and has_vote not in (ANY_DIRECTORY, view.directory)):
                directory = b"" if has_vote == NO_DIRECTORY else has_vote
                return m.VoterStatus(node_id, host, port, is_voter=is_voter, directory=directory)
            return m.VoterStatus(
                node_id=node_id,
                host=host,
                port=port,
                log_end_index=view.match_index,
                last_heard_ms=_ago(now, view.heard_at),
                is_voter=is_voter,
                last_caught_up_ms=_ago(now, view.caught_up_at),
                directory=view.directory,
            )

        without_vote = [
            voter
            for voter in status.voters
            if voter in followers
            and followers[voter].directory
            and not membership.is_voter(voter, followers[voter].directory)
        ]
        observers = [shown(observer, False) for observer in (*status.learners, *without_vote)]
        committed = self._controller.committed
        for broker_id, applied in self._controller.brokers.applied_indexes().items():
            if broker_id not in status.voters and broker_id not in status.learners:
                ago = 0 if applied >= committed.index else -1
                observers.append(
                    m.VoterStatus(
                        node_id=broker_id,
                        host="",
                        port=-1,
                        log_end_index=applied,
                        last_heard_ms=0,
                        is_voter=False,
                        last_caught_up_ms=ago,
                    )
                )
        return m.StatusResponse(
            leader_id=-1 if status.leader_id is None else status.leader_id,
            term=status.term,
            commit_index=status.commit_index,
            voters=tuple(shown(voter, True) for voter in status.voters),
            observers=tuple(observers),
            cluster_id=committed.cluster_id,
        )


def _ago(now: float, at: float) -> int:
    return -1 if at == float("-inf") else max(0, int((now - at) * 1000))


def _names(ids: Sequence[int]) -> str:
    return ", ".join(map(str, ids))
