"""The ``kafka`` fixture's class: a cluster as one test sees it, and what the test can do to it."""

from __future__ import annotations

import asyncio
import dataclasses
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from os import PathLike
from pathlib import Path
from typing import Any, TypeVar

from pegel.producer.checks import unchanged_timestamps
from pegel.protocol.api_keys import APIS
from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.suite import real_time
from pegel.testing.suite.argument_checks import checked
from pegel.testing.suite.faults import Faults
from pegel.testing.suite.matrix import CALM, HURTS, told
from pegel.testing.suite.messages.events import (
    Assign,
    Exchange,
    Log,
    Note,
    Occasion,
    Place,
    Subject,
)
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.plan import Rule
from pegel.testing.suite.own_errors import is_own
from pegel.testing.suite.programs import Service
from pegel.testing.suite.proxy.proxy import Proxy
from pegel.testing.suite.session import Session
from pegel.testing.suite.settings import ClientSettings, User, UserLogin
from pegel.testing.suite.stable.address import Fixture, StableAddress
from pegel.testing.suite.stable.topics import Shape
from pegel.testing.suite.state.contents import Contents, acknowledged_ends, committed_contents, logs
from pegel.testing.suite.state.data import FILE_MAX, by_partition, records
from pegel.testing.suite.state.group_timeout import group_timeout
from pegel.testing.suite.state.progress import NO_RECORDS, left_to
from pegel.testing.suite.state.queues import share_starts
from pegel.testing.suite.state.snapshots import EMPTY, CachedState, State, new_names, take
from pegel.testing.suite.verdicts import timeline
from pegel.testing.suite.verdicts.deliveries import Deliveries
from pegel.testing.suite.verdicts.history import NOTED_BYTES_MAX, History
from pegel.text.plurals import span
from pegel.types import ConsumerRecord

__tracebackhide__ = True  # pytest shows the line of the test instead

T = TypeVar("T")
_SETTLE_TIMEOUT = 10.0
# The errors that tell members of a rebalance, in each of the group protocols.
_REBALANCES = (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.FENCED_MEMBER_EPOCH)
_DONE_INTERVAL = 0.05
_STILL_SECONDS = 0.3  # without progress
_FAULT_SECONDS = 5.0  # for a fault that comes with the next heartbeat, and its consequences
_JOIN_SECONDS = 3.0  # for further members, like Kafka's group.initial.rebalance.delay.ms
# Clients retry a write, and reconnect to a broker that was down, at least this often.
_RETRY_SECONDS = 15.0
# When a fixture ends, kept groups get this long for their next commit, and this long in all.
_FINISH_STILL_SECONDS, _FINISH_SECONDS = 1.0, 10.0
_CUT_SHORT = (
    f"kafka.deliveries has checked only the first {NOTED_BYTES_MAX >> 20} MiB that clients wrote "
    "and read: use fewer or smaller records"
)


class Topic(str):
    """A topic's name as the tested code knows it, with two helper methods for the test."""

    __slots__ = ("_kafka",)
    _kafka: Kafka

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        """Pickles and deep copies are plain names, without the fixture."""
        return str, (str(self),)

    def __copy__(self) -> Topic:
        return self

    def write(self, *values: bytes, key: bytes | None = None, partition: int | None = None) -> None:
        """Write records, unaffected by faults; returns when they are safely stored."""
        self._kafka.write(self, *values, key=key, partition=partition)

    def read(self) -> list[ConsumerRecord]:
        """Read everything that is in the topic now, partition by partition."""
        return self._kafka.read(self)


class Snapshot:
    """The state of a test at one moment, to which any test of this process can return.

    As a context manager, it restores that state at the end.
    """

    def __init__(self, kafka: Kafka, kept: CachedState) -> None:
        self._kafka = kafka
        self._background = kafka.session.background
        self.kept = kept

    def __enter__(self) -> Snapshot:
        return self

    def __exit__(self, *_: object) -> None:
        self._kafka._restore(self.kept, again=False)

    def __del__(self) -> None:
        self._background.forget(self.kept)


@checked
class Kafka(ClientSettings, Faults):
    """Real brokers, on which a test sees only its own topics, groups, transactions and users.

    ``bootstrap`` is all that a client needs to know. That address ends with the test; clients
    that outlive a test get theirs from the variables in ``kafka_env``.
    """

    def __init__(self, session: Session) -> None:
        self._made = 0
        self._inputs: set[str] = set()  # the topics that the test itself has written to
        # Set for runs with ``kafka_faults``: a description of the run, the rules that must be met,
        # and how many requests they let pass.
        self._run_of = ""
        self._armed: list[Rule] = []
        self.seed = 0
        self._services: list[Service] = []
        self._reported_errors: list[str] = []  # errors that ended the test in place of its own
        names = new_names()
        self._history = History(names.prefix, real_time.monotonic(), int(time.time() * 1000))
        proxy, bootstrap = session.begin(
            names,
            self._on_exchange,
            self._on_note,
            self._on_warning,
            Fixture(self._on_anew, self._finish),
        )
        ClientSettings.__init__(self, bootstrap)
        Faults.__init__(self, session, proxy, names, self._on_note, self._on_restart)

    @property
    def _stable(self) -> StableAddress | None:
        """The stable address, while it leads to this fixture."""
        stable = self.session.stable
        return stable if stable is not None and stable.proxy is self.proxy else None

    def topic(
        self,
        name: str = "",
        *,
        partitions: int = 1,
        replication: int = -1,
        config: Mapping[str, str | int | float | bool] | None = None,
        exist_ok: bool = False,
    ) -> Topic:
        """Create a topic, which is deleted after the test. If no name is given, one is generated.

        With ``exist_ok``, a topic that exists is left as it is.

        Raises:
            TopicExistsError, InvalidTopicError, BrokerError: the topic was not created.
        """
        self._made += 1
        topic = Topic(name or f"topic-{self._made}")
        topic._kafka = self
        client, full_name = self.session.client, self.names.prefix + topic

        async def create() -> None:
            stable, shape = self._stable, Shape(partitions, replication, config or {})
            if stable is None or not await stable.namespace.topics.claim(topic, shape):
                await client.create_topic(
                    full_name,
                    partitions=partitions,
                    replication=replication,
                    config=config,
                    exist_ok=exist_ok,
                )
            if stable is not None:
                found = await client.admin.describe_topic(full_name)
                stable.namespace.on_topic(str(topic), len(found.partitions))

        self._run(create())
        self._history.wanted.add(topic)
        return topic

    def user(self, name: str, password: str = "") -> User:
        """Create a user for this test only; its ready-made client settings include the login.

        From then on, every client of the test must authenticate. If no password is given, one is
        generated.
        """
        if not name:
            raise ValueError("a user has a name")
        who = UserLogin(name, password or secrets.token_hex(8))
        self._run(self.session.client.admin.set_user(self.names.prefix + name, who.password))
        self.session.call(self.proxy.users.add, *who)
        return User(self.bootstrap, who)

    def run(self, program: Callable[..., T], *arguments: Any, restarts: int = 5) -> T:
        """Call the program, and call it again when it raises, as a supervisor in production would.

        The pause between restarts grows up to five seconds. If the program is an ``async def``,
        await the result.

        Args:
            restarts: after this many restarts, the error is raised; restarts while a fault is
                active are not counted.

        Raises:
            Exception: the program's last error.
        """
        return self.programs.call(program, arguments, restarts)

    @contextmanager
    def running(
        self, program: Callable[..., object], *arguments: Any, restarts: int = 5
    ) -> Iterator[None]:
        """Like ``run``, but in a separate thread; the program gets a Ctrl-C when the block ends.

        An ``async def`` gets an event loop of its own there.

        Raises:
            Exception: the program's last error, after ``restarts`` restarts.
            TimeoutError: the program does not end.
        """
        with self.programs.running(program, arguments, restarts) as service:
            self._services.append(service)
            try:
                yield
            finally:
                self._services.remove(service)

    def wait_until_done(self, group: str, *, timeout: float = 120.0) -> None:
        """Wait until a group has processed every record in the topics that it reads.

        That is, consumers have committed the records, or workers of a share group have acknowledged
        them. This call blocks, so an ``async def`` test awaits ``until_done`` instead.

        Raises:
            TimeoutError: the group is not done; the message says what is left. Also raised if no
                client uses the group after 30 s, or a quarter of a longer ``timeout``.
            Exception: the error that finally ended a program started with ``running``.
        """
        try:
            for _ in self._checks_until_done(group, timeout):
                pass
        except TimeoutError as error:
            with suppress(RuntimeError):  # no event loop runs in this thread
                asyncio.get_running_loop()
                error.add_note("this call blocks the test's tasks: use `await kafka.until_done(…)`")
            raise

    async def until_done(self, group: str, *, timeout: float = 120.0) -> None:
        """Like ``wait_until_done``, but the test's other tasks keep running meanwhile."""
        checks = self._checks_until_done(group, timeout)
        while await asyncio.to_thread(next, checks, False):
            pass

    def _checks_until_done(self, group: str, timeout: float) -> Iterator[bool]:
        """Yield after each check that finds the group not done, and after a short pause."""
        self._run(self.session.drain())
        began = real_time.monotonic()
        fault_comes = began + _FAULT_SECONDS
        before, since = "", 0.0
        while True:
            for service in self._services:
                service.check()
            alive = not self._services or any(not service.is_over for service in self._services)
            may_grow = alive and self.session.call(self._may_get_members, group)
            left = self._run(self._left_to(group))
            if left != before:
                before, since = left, real_time.monotonic()
            elif left and real_time.monotonic() - since > _STILL_SECONDS:
                left = self._run(self._left_to(group, look_inside=True))
            now = real_time.monotonic()
            is_complete = not may_grow or now - began > timeout
            if not left and is_complete and (self._has_struck(group) or now > fault_comes):
                return
            if left and not alive:
                raise TimeoutError(f"the program has ended, and {group} is not done: {left}")
            known = set(self._history.groups)
            most = timeout if self.is_broken else group_timeout(group, known, timeout)
            if now - began > most:
                text = f"{group} is not done after {span(most)}: {left}"
                # Otherwise ``deliveries`` would look for a reason in the other groups.
                if group in known:
                    self._on_note(text, False, Occasion.GROUP_NOT_DONE)
                else:
                    self._reported_errors.append(text)
                raise TimeoutError(text)
            time.sleep(_DONE_INTERVAL)
            yield True

    def _may_get_members(self, group: str) -> bool:
        """Whether the group is just starting, and nobody reads one of the test's inputs yet."""
        read = {topic for peer in self.proxy.clients.peers for topic, _ in peer.fetched}
        unread = self._inputs.difference(read, *(one.topics for one in self.proxy.clients.members))
        return bool(unread) and real_time.monotonic() < self._assigned_at(group) + _JOIN_SECONDS

    def _assigned_at(self, group: str) -> float:
        times = [e.at for e in self._history.events if isinstance(e, Assign) and e.group == group]
        return max(times, default=0.0)

    def _has_struck(self, group: str) -> bool:
        """Whether a fault that is under way has occurred, and the program has recovered from it."""
        if self.programs.is_dying:
            return False
        awaited = [rule for rule in self._armed if rule.only_if is not None]
        if not awaited:
            return True
        told = [
            e.at
            for e in self._history.events
            if isinstance(e, Note) and e.is_fault and e.about in _REBALANCES
        ]
        return bool(told) and self._assigned_at(group) > told[0]

    async def _left_to(self, group: str, *, look_inside: bool = False) -> str:
        client = self.session.client
        return await left_to(client, self.proxy, self._history, group, look_inside=look_inside)

    async def _finish(self) -> None:
        """Wait while kept groups make progress, so that their output stays in this fixture."""
        groups = sorted({member.group for member in self.proxy.clients.lasting_members})
        before: list[str] = []
        since = real_time.monotonic()
        with suppress(TimeoutError):
            async with time_limit(_FINISH_SECONDS):
                while real_time.monotonic() - since < _FINISH_STILL_SECONDS:
                    left = [await self._left_to(group) for group in groups]
                    if set(left) <= {"", NO_RECORDS}:
                        return
                    if left != before:
                        before, since = left, real_time.monotonic()
                    await asyncio.sleep(_DONE_INTERVAL)

    def arm(self, fault: str, seed: int) -> None:
        """Inject a ``kafka_faults`` fault into request number ``seed`` of its kind."""
        self._run_of, self.seed = told(fault, seed), seed
        if fault != CALM:
            if HURTS[fault].breaks:
                self.session.need_own()
            HURTS[fault].arm(self, seed)
            self._armed = list(self.rules)

    @property
    def missed(self) -> str:
        """Why the ``kafka_faults`` fault of this test never occurred; empty if it did."""
        if not self._armed or any(rule.met for rule in self._armed):
            return ""
        fault = self._run_of.partition(":")[0]
        if trouble := next((rule.trouble for rule in self._armed if rule.trouble), ""):
            return f"{fault} did not strike: {trouble}"
        names = " or ".join(dict.fromkeys(APIS[rule.api_key].name for rule in self._armed))
        which = f" for --kafka-seed={self.seed}" if self.seed else ""
        return f"{fault} did not strike: the test made too few {names} requests{which}"

    def taken_errors(self) -> list[BaseException]:
        """Return and clear the errors of request callbacks, and of programs never awaited."""
        errors, self.errors = self.errors + self.programs.not_awaited(), []
        self._reported_errors += map(str, errors)
        return errors

    def write(
        self, topic: str, *values: bytes, key: bytes | None = None, partition: int | None = None
    ) -> None:
        """Write records, unaffected by faults; returns when they are safely stored.

        Creates the topic if necessary. Without a ``partition``, records are partitioned by key, or
        evenly if they have none.
        """
        self._ensure(topic, -1 if partition is None else partition + 1)
        name = self.names.prefix + topic
        keys = None if key is None else [key] * len(values)
        self._run(self.session.client.send_many(name, values, keys=keys, partition=partition))

    def load(
        self, topic: str, file: str | PathLike[str], *, key: str = "", encoding: str | None = None
    ) -> None:
        """Write the records of a file, unaffected by faults. Creates the topic if necessary.

        Args:
            file: ``.jsonl`` as printed by ``pegel consume --json``; ``.csv``, where each row
                becomes an object; in any other file, each line is a value. At most 256 MiB. A
                relative path starts from the current directory.
            key: the column of a ``.csv`` that is the key.
            encoding: the file's encoding, if it is neither UTF-8 nor indicated by a byte order
                mark.

        Raises:
            PegelError, ValueError: a line is not a valid record.
        """
        path = Path(file).absolute()  # so that errors show the full path
        with path.open("rb") as opened:
            data = opened.read(FILE_MAX + 1)
        parts = by_partition(records(path.name, data, key, encoding))
        self._ensure(topic, max((p for p in parts if p is not None), default=-2) + 1)
        for partition, columns in parts.items():
            now = time.time_ns() // 1_000_000
            times = [now if t is None else t for t in columns.timestamps or ()]
            self._run(
                self.session.client.send_many(
                    self.names.prefix + topic,
                    columns.values,
                    keys=columns.keys,
                    partition=partition,
                    headers=columns.headers,
                    timestamps=unchanged_timestamps(times) or None,
                )
            )

    def _ensure(self, topic: str, partitions: int) -> None:
        """Create the topic unless it exists, and note that the test writes to it."""
        self._inputs.add(topic)
        self._history.is_filled = True
        if topic not in self._history.wanted:
            self.topic(topic, partitions=partitions, exist_ok=True)

    def read(self, topic: str) -> list[ConsumerRecord]:
        """Read everything that is committed in the topic now, partition by partition."""
        found = self._run(self._read(topic))
        return [
            dataclasses.replace(
                record, topic=topic, offset=record.offset - self.proxy.origin(place)
            )
            for place, (_, records) in sorted(found.items())
            for record in records
        ]

    async def _read(self, topic: str) -> Contents:
        await self.session.drain()
        name = self.names.prefix + topic
        ends = acknowledged_ends(self.names, self._history)
        return await committed_contents(self.session.client, self.names, [name], ends)

    def snapshot(self) -> Snapshot:
        """Save all topics with their records, and the committed offsets of the groups.

        ``with kafka.snapshot():`` restores the saved state at the end of the block;
        ``kafka.restore(snapshot)`` does so at any time, in other tests as well.

        Raises:
            TooLargeError: there is too much to keep in memory.
        """
        return Snapshot(self, self._keep())

    def restore(self, snapshot: Snapshot) -> None:
        """Return to exactly the state of the snapshot; ``deliveries`` starts afresh.

        Clients of ``bootstrap`` are disconnected, as if every broker had been restarted. Those
        of ``kafka_env`` stay connected, and find the snapshot's records at new offsets.
        """
        if not isinstance(snapshot, Snapshot):
            raise TypeError(
                f"snapshot must be what kafka.snapshot() returned, not {snapshot!r:.200}"
            )
        self._restore(snapshot.kept)

    def start_with(self, prepare: Callable[[Kafka], object]) -> None:
        """Start with exactly what ``prepare(kafka)`` creates; it is called only once."""
        kept = self.session.prepared.get(prepare)
        if kept is None:
            self._begin_anew(EMPTY, new_names)
            prepare(self)
            kept = self.session.prepared[prepare] = self._keep()
        self._restore(kept)

    def _keep(self) -> CachedState:
        background = self.session.background

        async def keep() -> CachedState:
            if self._stable is None:
                state = await take(background.client, self.names)
            else:
                await self._stable.finish()
                state = await self._stable.namespace.take()
            kept = CachedState(background.client, state, background.discard_soon)
            kept.begin()
            return kept

        return self._told_its_names(lambda: background.run(keep()))

    def _restore(self, kept: CachedState, *, again: bool = True) -> None:
        self._begin_anew(kept.state, lambda: self.session.background.run(kept.copy(again=again)))

    def _begin_anew(self, state: State, copy: Callable[[], Names]) -> None:
        """Switch to this state, and forget everything else. ``copy`` returns names that have it."""
        stable = self._stable
        if stable is not None and self.session.is_kept(self.proxy):
            self._run(stable.restore(state))
            return
        old, topics, names = Names(self.names.prefix), set(self._history.wanted), copy()

        def change() -> None:
            self.proxy.rename(names.prefix)
            if stable is not None:
                stable.follow(self.proxy)
            self._on_anew(self.proxy, state)

        self.session.call(change)
        self.session.background.discard(old, topics)

    def _on_anew(self, proxy: Proxy, state: State) -> None:
        committed = {
            (group, place): proxy.origins.get(place, 0) + offset
            for group, offsets in state.offsets.items()
            for place, offset in offsets.items()
        }
        self._history = self._history.anew(proxy.names.prefix, state.topics, committed)
        self._history.take_over(proxy.clients)

    @property
    def deliveries(self) -> Deliveries:
        """What became of everything written so far, and who read it.

        Before it reports a record as missing, it heals all faults of this test.
        """
        if self._history.is_cut_short and _CUT_SHORT not in self.warnings:
            self.warnings.append(_CUT_SHORT)
        return Deliveries(*self._run(self._look()), self._make_sure)

    def _make_sure(self) -> Deliveries:
        """What is still missing when no fault is active and no client is retrying any more."""
        self.heal()
        deadline = real_time.monotonic() + _RETRY_SECONDS
        while True:
            found = Deliveries(*self._run(self._look()))
            if not found.may_still_come(self.proxy.connected) or real_time.monotonic() > deadline:
                return found
            time.sleep(_DONE_INTERVAL)

    def story(self, error: BaseException | None = None) -> tuple[str, str]:
        """The cause, if known, and the full report; this must work whatever is broken.

        Args:
            error: what the test ended with. If it comes from the fixture, it is the cause.
        """
        try:
            run = self.missed or self._run_of
            if self._under_way and not self.session.can_replace_brokers:
                self.heal()  # perhaps no broker is left that could be asked
            if error is not None and (str(error) in self._reported_errors or is_own(error)):
                cause = f"{type(error).__name__}: {error}".partition("\n")[0]
                history, _ = self._run(self._look())
                return cause, "\n".join(filter(None, [cause, run, *timeline.lines(history)]))
            found = self.deliveries
            cause = found.cause
            return cause, "\n".join(filter(None, [cause, run, str(found)]))
        except Exception as why:
            return "", f"there is no timeline: {why or type(why).__name__}"

    async def _look(self) -> tuple[History, dict[Place, Log]]:
        """The history and the logs, read in the thread that writes the history."""
        await self.session.drain()
        await self.proxy.settle(_SETTLE_TIMEOUT)
        events = list(self._history.events)
        history = dataclasses.replace(
            self._history, events=events, wanted=set(self._history.wanted)
        )
        history.origins = dict(self.proxy.origins)
        history.may_have_stranded = self.session.has_stranded_clients
        history.share_starts = await share_starts(
            self.session.client, self.names, history.queues - history.moved
        )
        return history, await logs(self.session.client, self.names, history)

    def close(self) -> None:
        """End the test; its clients can no longer connect."""
        self.session.end(self.proxy, set(self._history.wanted))

    def _on_exchange(self, exchange: Exchange) -> None:
        self._history.add(exchange)

    def _on_note(self, text: str, is_fault: bool, about: Subject = None) -> None:
        if is_fault:
            self.proxy.clients.have_met_faults = True
        self._history.note(real_time.monotonic(), text, is_fault=is_fault, about=about)

    def _on_warning(self, text: str) -> None:
        self.warnings.append(text)

    def _on_restart(self, text: str, killed: bool) -> None:
        self._history.restart(real_time.monotonic(), text, killed=killed)
