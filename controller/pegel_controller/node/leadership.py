"""The active controller: proposes decisions to Raft, and responds once they are committed."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.timeouts import refuse
from pegel_controller.control.controller import Controller
from pegel_controller.control.options import ControllerResult
from pegel_controller.metadata import encode_records
from pegel_controller.metadata.records import (
    EntryTimeRecord,
    Record,
)
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.packing import pack
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.raft.timer import DeadlineTimer
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.hello import ROLE_BROKER
from pegel_controller.rpc.server import RpcServer

# How long brokers get to make themselves heard after this process was suspended.
SESSION_GRACE = 0.5
# Seconds between two checks meanwhile.
RECHECK_INTERVAL = 0.1
# A deadline is put off at most this often, so that a controller which is paused again and again
# still fences a dead broker. Checks are counted instead of seconds, because a pause has no checks.
PUT_OFF_MAX = 10
# Between batches that nobody waits for: each keeps every node busy for some ten milliseconds.
DEFERRED_BATCH_PAUSE = 0.5


class Leadership:
    """Proposes what the pure controller decides, on request and when its deadlines expire.

    Starts with ``begin`` and ends with ``lose``, which fails all requests that are still waiting.
    """

    def __init__(
        self,
        *,
        controller: Controller,
        raft: RaftRunner,
        server: RpcServer,
        propagation: MetadataPropagation,
        clock: Clock,
    ) -> None:
        self._controller = controller
        self._raft = raft
        self._server = server
        self._propagation = propagation
        self._clock = clock
        # Requests waiting for a proposed entry to be applied, by its index.
        self._waiting: dict[int, list[asyncio.Future[None]]] = {}
        self._last_proposed = 0
        # Proposed entries that are not applied yet, by index: the encoded entry, and its records.
        self._proposed: dict[int, tuple[bytes, Sequence[Record]]] = {}
        self._timer = DeadlineTimer(clock.monotonic, self.on_timer)
        self._closed = False
        # The deadline that was last put off after a pause, and how often.
        self._put_off = float("-inf"), 0
        self._deferred_timer = DeadlineTimer(clock.monotonic, self._propose_deferred_batch)

    @property
    def active(self) -> bool:
        """Whether this controller may decide: it leads and has applied all earlier decisions."""
        return self._controller.active and self._raft.is_leader

    def begin(self, now: float) -> None:
        committed = self._controller.committed
        self._controller.on_leadership(now, committed, lull=self._raft.lull(now))
        self._last_proposed = committed.index
        self._schedule_deferred_batch()

    def lose(self) -> None:
        """Proposed records may never be committed: drop them, and disconnect the brokers.

        They then look for the new leader.
        """
        self._controller.on_leadership_lost()
        self._proposed.clear()
        waiting, self._waiting = self._waiting, {}
        error = self.not_controller()
        for waiter in [w for waiters in waiting.values() for w in waiters]:
            refuse(waiter, error)
        self._propagation.fail(error)
        for connection in self._server.connections(ROLE_BROKER):
            self._server.disconnect(connection, "this controller is not active any more")

    def close(self) -> None:
        """Stop acting on timers."""
        self._closed = True
        self._timer.cancel()
        self._deferred_timer.cancel()

    def not_controller(self) -> RpcRefusedError:
        leader = self._raft.leader_id
        return RpcRefusedError(
            ErrorCode.NOT_CONTROLLER,
            "This node is not the active controller: try again.",
            -1 if leader is None or leader == self._raft.node_id else leader,
        )

    # -- proposals

    def _propose(self, result: ControllerResult, request_id: bytes = b"") -> int:
        """Propose the result's records. Returns the index that its response depends on.

        A response without records may still depend on earlier records that are not committed yet.
        """
        if result.records:
            try:
                answer = pack(result.response.to_wire()) if request_id and result.response else b""
                time = EntryTimeRecord(self._clock.wall_ms(), request_id, answer)
                records = (time, *result.records)
                data = encode_records(records)
                self._last_proposed = self._raft.propose_nowait(data)
                self._proposed[self._last_proposed] = data, records
            except RaftError:
                # The controller's proposed state now includes records that will never be proposed.
                # Other proposals of this term may still be committed, and a new state would not
                # include them; so step down, since a new term starts from what is committed.
                self.lose()
                self._raft.step_down()
                raise self.not_controller() from None
        self.arm()
        self._schedule_deferred_batch()
        return self._last_proposed

    def _schedule_deferred_batch(self) -> None:
        """Continue unfinished updates after other work has had its turn."""
        if self._controller.unfinished and not self._closed:
            pause = 0.0 if self._controller.is_awaited else DEFERRED_BATCH_PAUSE
            self._deferred_timer.arm(self._clock.monotonic() + pause)

    def _propose_deferred_batch(self) -> None:
        if self.active and self._controller.unfinished:
            self.propose_without_response(self._controller.next_deferred_batch())

    def propose_without_response(self, result: ControllerResult) -> None:
        """Propose when nobody is waiting: if this leader has just been deposed, do nothing."""
        with contextlib.suppress(RpcRefusedError):
            self._propose(result)

    def take_proposed(self, index: int, data: bytes) -> Sequence[Record] | None:
        """The records of a committed entry if this node proposed it, so it need not be decoded."""
        proposed = self._proposed.pop(index, None)
        return proposed[1] if proposed and proposed[0] is data else None

    def on_applied(self, index: int) -> None:
        for waiter in self._waiting.pop(index, ()):
            if not waiter.done():
                waiter.set_result(None)

    async def _committed(self, index: int) -> None:
        if index > self._controller.committed.index:
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiting.setdefault(index, []).append(waiter)
            await waiter

    async def record(self, record: Record) -> None:
        """Commit a record that this node adds itself. Raises RpcRefusedError if not active."""
        await self._committed(self._propose(self._controller.note(record)))

    async def respond(
        self,
        result: ControllerResult,
        *,
        request_id: bytes = b"",
        depends_on_uncommitted: bool = True,
    ) -> Wire:
        """The response, once whatever it depends on is committed; stored under ``request_id``.

        Without records of its own, it depends on everything proposed before, unless
        ``depends_on_uncommitted`` is false: then it contains nothing that is not committed yet.
        """
        index = self._propose(result, request_id)
        if result.records or depends_on_uncommitted:
            await self._committed(index)
        if not result.records and not self._raft.lease_valid(self._clock.monotonic()):
            # No commit has proved that this controller still leads, and its lease has expired:
            # another one may have changed what the response says.
            await self.confirm()
        assert result.response is not None
        return result.response

    async def confirm(self) -> None:
        """Return once it is certain that no other controller was active when this was called.

        By then, everything committed before the call has been applied.

        Raises:
            RpcRefusedError: NOT_CONTROLLER.
        """
        try:
            await self._raft.read_barrier()
        except RaftError:
            raise self.not_controller() from None

    # -- time

    def arm(self) -> None:
        """Re-arm the timer: the controller's next deadline may have changed."""
        deadline = self._controller.next_deadline()
        if deadline is None or self._closed:
            return
        self._timer.arm(deadline)

    def on_timer(self) -> None:
        deadline = self._controller.next_deadline()
        if deadline is None or self._closed or not self.active:
            return
        now = self._clock.monotonic()
        if now >= deadline:
            # Without a lease, a newer controller may know better: expire nobody. Nor right after
            # this process was suspended: what brokers sent in the meantime is still to be read, and
            # its own broker, on the same event loop, has yet to send its heartbeat.
            # What else was due meanwhile must not take that time from the brokers.
            brokers = self._controller.brokers.next_deadline()
            due = deadline if brokers is None or now < brokers else brokers
            has_lease = self._raft.lease_valid(now)
            self._controller.brokers.on_late(self._raft.awake_since(now) if has_lease else now)
            if has_lease and not self._puts_off(now, due):
                try:
                    self._propose(self._controller.tick(now))
                    self._propagation.check()
                except RpcRefusedError:
                    return
            else:
                self._timer.arm(now + RECHECK_INTERVAL)
                return
        self.arm()

    def note_pause(self, now: float) -> None:
        """Tell the controller if this process has stood still. Call this before a heartbeat."""
        if seconds := self._raft.take_pause(now):
            self._controller.brokers.on_paused(now, seconds)

    def _puts_off(self, now: float, due: float) -> bool:
        """Whether the deadline ``due`` has to wait, because this process has just been paused."""
        if now >= self._raft.awake_since(now) + SESSION_GRACE:
            return False
        last, times = self._put_off
        times = times + 1 if due == last else 1
        self._put_off = due, times
        return times <= PUT_OFF_MAX
