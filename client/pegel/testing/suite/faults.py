"""Faults that a test can inject: in brokers, links, single requests, groups and old records.

Every call takes effect immediately and returns a ``Fault``, which ends with its ``with`` block or
with the test.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, TypeVar

from pegel.client import AsyncClient
from pegel.errors import GroupNotFoundError, PegelError, TopicNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.suite import real_time
from pegel.testing.suite.argument_checks import checked
from pegel.testing.suite.control import Request
from pegel.testing.suite.messages.events import Occasion, OnNote
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.plan import RequestAction, RequestInTransit, Rule
from pegel.testing.suite.messages.responses import api_named, error_named
from pegel.testing.suite.messages.shares import accepts
from pegel.testing.suite.programs import Programs
from pegel.testing.suite.proxy.proxy import Proxy
from pegel.testing.suite.session import CALL_TIMEOUT, Session
from pegel.testing.suite.state.leaders import leader_of
from pegel.testing.suite.state.members import coordinator_of, expel
from pegel.testing.suite.state.retention import let_time_pass
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition

__tracebackhide__ = True  # pytest shows the line of the test instead

T = TypeVar("T")
_LEADER_TIMEOUT = 20.0
# By then, broker and client sessions have expired, and others have taken over.
_COPING_SECONDS = 30.0
_ALWAYS = 1 << 60
# Waits are counted in polls, not seconds: if this process gets no processor time for a while,
# neither do its clients.
_GROUP_LOOKS, _GROUP_PAUSE = 40, 0.05  # 2 s, for a consumer that was started just before
_REBALANCE_LOOKS, _REBALANCE_PAUSE = 1000, 0.005  # 5 s, more than the usual heartbeat.interval.ms
_REBALANCE_ROUNDS = 12  # of that length, which add up to more than the usual session.timeout.ms


class Fault:
    """A fault that is currently active."""

    def __init__(self, text: str, heal: Callable[[], object] = lambda: None) -> None:
        self.text = text
        self._heal = heal
        self._is_over = False

    def heal(self) -> None:
        """End the fault, and wait until everything has recovered. Safe to call twice."""
        if not self._is_over:
            self._is_over = True
            self._heal()

    def __enter__(self) -> Fault:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.heal()

    def __repr__(self) -> str:
        return f"<{self.text}>"


@checked
class Broker:
    """One broker, identified by its role and looked up when a fault is injected.

    Faults of the process affect everybody, so this test gets the cluster to itself until it ends.
    Faults of the connection affect this test alone.
    """

    def __init__(self, faults: Faults, what: str, find: Callable[[], int]) -> None:
        self._faults = faults
        self._what = what
        self._find = find

    @property
    def id(self) -> int:
        """The broker's current node id."""
        return self._find()

    def kill(self) -> Fault:
        """Kill the broker with SIGKILL, as in a crash."""
        return self._break("kill", "killed")

    def terminate(self) -> Fault:
        """Send SIGTERM: the broker hands over its leaderships and exits, as for an upgrade."""
        return self._break("terminate", "shut down")

    def pause(self) -> Fault:
        """Pause the broker with SIGSTOP: the process stays alive but does nothing."""
        return self._break("pause", "paused")

    def restart(self) -> Fault:
        """Shut the broker down and start it again; return once it has caught up."""
        fault = self.terminate()
        fault.heal()
        return fault

    def fill_disk(self) -> Fault:
        """Fill the broker's disk: the broker rejects records, and another takes over as leader."""
        return self._break("fill_disk", "has a full disk", "heal_disk")

    def hang_disk(self) -> Fault:
        """Make the broker's disk hang until healed."""
        return self._break("hang_disk", "waits for its disk", "heal_disk")

    def cut_link(self, to: int | Broker | None = None) -> Fault:
        """Cut the link to another broker, or to all others; clients still reach both sides."""
        return self._set_links("cut off", to, None)

    def slow_link(self, seconds: float, to: int | Broker | None = None) -> Fault:
        """Delay the link to another broker, or to all others, by ``seconds``."""
        return self._set_links(f"{span(seconds)} away", to, seconds)

    def cut(self) -> Fault:
        """Cut the connection between this test and the broker; neither side is notified."""
        return self._on_link("cut off", "cut", True, False)

    def slow(self, seconds: float) -> Fault:
        """Delay everything between this test and the broker, each way."""
        return self._on_link(f"{span(seconds)} away", "delay", seconds, 0.0)

    def _set_links(self, how: str, to: int | Broker | None, seconds: float | None) -> Fault:
        other = to.id if isinstance(to, Broker) else to
        others = [] if other is None else [other]
        whom = "all others" if other is None else f"broker {other}"
        return self._break(
            "set_links",
            f"{how} from {whom}",
            "set_links",
            (others, seconds),
            (others, 0),
            stays_up=seconds is not None,
        )

    def _break(
        self,
        action: str,
        how: str,
        healed_by: str = "mend",
        more: Sequence[object] = (),
        to_heal: Sequence[object] = (),
        *,
        stays_up: bool = False,
    ) -> Fault:
        faults = self._faults
        node_id = faults.session.break_node(faults.proxy, action, self._find, more)
        text = f"broker {node_id}{self._what} {how}"
        about = Occasion.BROKER_FAULT
        if not (faults.session.can_replace_brokers or stays_up):
            text += ", and no other broker can take over"
            about = Occasion.IRREPLACEABLE_BROKER_FAULT
        return faults.begun(
            text,
            lambda: faults.session.break_node(faults.proxy, healed_by, lambda: node_id, to_heal),
            about,
        )

    def _on_link(self, how: str, setting: str, spoiled: float, mended: float) -> Fault:
        faults, node_id = self._faults, self._find()

        async def change(value: float) -> None:
            cluster = await faults.session.client.admin.describe_cluster()
            found = {one.node_id: one for one in cluster.brokers}
            if node_id not in found:
                raise PegelError(
                    f"there is no broker {node_id}; the brokers are {', '.join(map(str, found))}"
                )
            link = faults.proxy.listener_for((found[node_id].host, found[node_id].port)).link
            setattr(link, setting, value)
            link.changed()

        faults._run(change(spoiled))
        text = f"broker {node_id}{self._what} {how}"
        return faults.begun(text, lambda: faults.session.run(change(mended)))


@checked
class Faults:
    """All faults that one test can inject.

    ``on_note`` is told of each fault and of its end; ``on_restart`` of each program that has ended,
    and whether a fault killed it.
    """

    def __init__(
        self,
        session: Session,
        proxy: Proxy,
        names: Names,
        on_note: OnNote,
        on_restart: Callable[[str, bool], None],
    ) -> None:
        self.programs = Programs(on_restart, lambda: self.is_broken)
        self.session = session
        self.proxy = proxy
        self.names = names
        self._on_note = on_note
        self.rules: list[Rule] = []  # all that were ever added
        self._under_way: dict[Fault, float] = {}  # with its start time
        # About things that work in this test but not in production, or that have tested nothing.
        self.warnings: list[str] = []
        self.errors: list[BaseException] = []  # raised by functions that inspect requests

    @property
    def is_broken(self) -> bool:
        """Whether a fault is active from which the cluster may not have recovered yet."""
        now = real_time.monotonic()
        return any(now - since < _COPING_SECONDS for since in self._under_way.values())

    def heal(self) -> None:
        """End all faults, and wait until each broker has caught up."""
        self.session.heal(self.proxy)
        for fault in list(self._under_way):
            self._on_note(fault.text, False, Occasion.FAULT_OVER)
        self._under_way.clear()

    def _run(self, work: Coroutine[Any, Any, T], timeout: float = CALL_TIMEOUT) -> T:
        """Run ``work`` on the cluster directly, bypassing the proxy."""
        return self._told_its_names(lambda: self.session.run(work, timeout))

    def _told_its_names(self, call: Callable[[], T]) -> T:
        """Make errors contain the names that the test knows, and point at the test's line."""
        try:
            return call()
        except (PegelError, ValueError) as error:
            told = [str(one).replace(self.names.prefix, "") for one in error.args]
            # Advice about inspecting a cluster is of no use here.
            if isinstance(error, TopicNotFoundError | GroupNotFoundError) and ";" in told[0]:
                own = self._topics() if isinstance(error, TopicNotFoundError) else self._groups()
                told[0] = f"{told[0].partition(';')[0]}; this test has {self._own(own)}"
            error.args = tuple(told)
            raise error.with_traceback(None) from error.__cause__

    def _own(self, names: Coroutine[Any, Any, list[str]]) -> str:
        try:
            return ", ".join(map(repr, self.session.run(names))) or "none yet"
        except PegelError as error:
            return f"some that cannot be listed: {error}"

    async def _topics(self) -> list[str]:
        """The names of the test's topics."""
        listed = await self.session.client.admin.list_topics()
        return sorted(self.names.stripped(t.name) for t in listed if self.names.is_own(t.name))

    async def _groups(self) -> list[str]:
        """The names of the test's groups."""
        listed = await self.session.client.admin.list_groups()
        return sorted(self.names.stripped(g.group) for g in listed if self.names.is_own(g.group))

    async def _expect(self, group: str, *, or_none: bool = False) -> None:
        """Wait until the group exists: its consumer may just have been started.

        Args:
            or_none: also return if the test has no group at all.

        Raises:
            GroupNotFoundError: the group does not appear, so the name is probably mistyped.
        """
        for _ in range(_GROUP_LOOKS):
            known = await self._groups()
            if group in known or (or_none and not known):
                return
            await asyncio.sleep(_GROUP_PAUSE)
        raise GroupNotFoundError(f"there is no group {group!r}; its name may be mistyped")

    def begun(
        self, text: str, heal: Callable[[], object], about: Occasion = Occasion.BROKER_FAULT
    ) -> Fault:
        def end() -> None:
            heal()
            if self._under_way.pop(fault, None) is not None:
                self._on_note(text, False, Occasion.FAULT_OVER)

        fault = Fault(text, end)
        self._under_way[fault] = real_time.monotonic()
        self._on_note(text, True, about)
        return fault

    def has_read(self) -> bool:
        """Whether the tested code has received a record."""
        return self.proxy.has_read

    # -- brokers

    def broker(self, node_id: int) -> Broker:
        """A broker by its node id."""
        return Broker(self, "", lambda: node_id)

    def at(self, host: str, port: int) -> Broker:
        """The broker at an address of the cluster."""

        async def find(client: AsyncClient) -> int:
            brokers = (await client.admin.describe_cluster()).brokers
            return next(one.node_id for one in brokers if (one.host, one.port) == (host, port))

        return Broker(self, "", lambda: self._wait_for(find))

    def leader(self, topic: str, partition: int = 0) -> Broker:
        """The broker that leads the partition."""

        async def find(client: AsyncClient) -> int:
            return await leader_of(client, self.names.prefix + topic, partition)

        return Broker(self, f", which leads {topic}-{partition},", lambda: self._wait_for(find))

    def coordinator(self, group: str) -> Broker:
        """The broker that coordinates a consumer group.

        The group need not exist yet if the test has no other. Otherwise an unknown name is refused
        when the broker is looked up, with a ``GroupNotFoundError``.
        """

        async def find(client: AsyncClient) -> int:
            if not self._under_way:  # a broker that is down cannot list its groups
                await self._expect(group, or_none=True)
            return (await coordinator_of(client, self.names.prefix + group)).node_id

        return Broker(self, f", which coordinates {group},", lambda: self._wait_for(find))

    def _wait_for(self, find: Callable[[AsyncClient], Coroutine[Any, Any, int]]) -> int:
        async def look() -> int:
            async with time_limit(_LEADER_TIMEOUT):
                while True:
                    found = await find(self.session.client)
                    if found >= 0:
                        return found
                    await asyncio.sleep(0.01)

        return self._run(look())

    # -- requests

    def fail(self, request: str, error: str | int, times: int = 1, *, after: int = 0) -> Fault:
        """Reject the next requests of this kind with this error, without executing them.

        Args:
            request: Kafka's name for the request, such as "Produce", "Fetch", "OffsetCommit",
                "Heartbeat".
            error: Kafka's name for the error, such as "NOT_LEADER_OR_FOLLOWER".
            after: how many requests to let through first, as in the other request faults.
        """
        code = error_named(error)
        return self._rule(Rule(api_named(request), RequestAction.FAIL, times, code, after=after))

    def delay(self, request: str, seconds: float, times: int = 1, *, after: int = 0) -> Fault:
        """Execute the next requests of this kind immediately, but delay their responses."""
        return self._rule(
            Rule(api_named(request), RequestAction.LATE, times, seconds=seconds, after=after)
        )

    def lose_answer(self, request: str, times: int = 1, *, after: int = 0) -> Fault:
        """Execute the next requests of this kind, but break the connection before the response."""
        return self._rule(Rule(api_named(request), RequestAction.LOSE, times, after=after))

    def during(
        self,
        request: str,
        do: Callable[[], object],
        times: int = 1,
        *,
        after: int = 0,
        done: bool = False,
    ) -> Fault:
        """Call ``do`` while the next request of this kind is held back, then pass the request on.

        ``kafka.during("Produce", kafka.leader("orders").kill)``

        Args:
            done: let the broker execute the request first, and hold its response instead.
        """
        return self.when(request, lambda _: do(), times, after=after, done=done)

    def when(
        self,
        request: str,
        do: Callable[[RequestInTransit], object],
        times: int = 1,
        *,
        after: int = 0,
        done: bool = False,
        fits: Callable[[Message], bool] | None = None,
    ) -> Fault:
        """Like ``during``, but ``do`` is told which broker the request goes to, and its group.

        Args:
            fits: only requests for which this function returns true are counted.
        """

        def act(moment: RequestInTransit) -> None:
            try:
                do(moment)
            except BaseException as error:  # nobody would see it in another thread
                rule.met -= 1
                rule.trouble = str(error)
                self._on_note(f"the action planned during {request} failed: {error}", False)

        action = RequestAction.AFTER if done else RequestAction.CALL
        rule = Rule(api_named(request), action, times, call=act, after=after, fits=fits)
        return self._rule(rule)

    def control(self, request: str, look: Callable[[Request], object]) -> Fault:
        """Pass every request of this kind to ``look``, which may answer it, until the fault ends.

        ::

            answers = iter(["NOT_ENOUGH_REPLICAS", "REQUEST_TIMED_OUT"])

            def look(request):
                if error := next(answers, None):
                    request.fail(error)

            with kafka.control("Produce", look):
                ...

        ``look`` runs in a separate thread and may block: only later requests on the same connection
        wait too. If it raises an error, the test fails.
        """

        def act(asked: Request) -> None:
            try:
                look(asked)
            except BaseException as error:
                self.errors.append(error)
                self._on_note(f"{getattr(look, '__name__', 'the test')} raised {error!r}", False)

        return self._rule(Rule(api_named(request), RequestAction.CONTROL, _ALWAYS, control=act))

    def _rule(self, rule: Rule) -> Fault:
        self.session.call(self.proxy.plan.add, rule)
        self.rules.append(rule)
        return Fault(str(rule), lambda: self.session.call(self.proxy.plan.remove, rule))

    # -- groups and records

    def rebalance(self, group: str) -> Fault:
        """Make the group rebalance; returns when every member has been told.

        Members are told with their next heartbeat. In a test that is itself a coroutine, this
        returns immediately: clients in the same loop hear of it only when the test awaits
        something.

        Raises:
            GroupNotFoundError: the test has no such group.
            TimeoutError: the members send no heartbeats.
        """
        self._run(self._expect(group))
        told, fault = self.begin_rebalance(group), Fault(f"{group} has rebalanced")
        with suppress(RuntimeError):
            asyncio.get_running_loop()
            return fault
        admin = self.session.client.admin
        for _ in range(_REBALANCE_ROUNDS):
            for _ in range(_REBALANCE_LOOKS):
                if any(rule.met and not rule.left for rule in told):
                    return fault
                time.sleep(_REBALANCE_PAUSE)
            members = self._run(admin.describe_group(self.names.prefix + group)).members
            if not members:
                self._warn_of_no_members("rebalance", group)
            if sum(rule.met for rule in told) >= len(members):
                return fault
        raise TimeoutError(f"{group} has not rebalanced, because its members send no heartbeats")

    def _warn_of_no_members(self, call: str, group: str) -> None:
        self.warnings.append(
            f"kafka.{call}({group!r}) found no members: call it while a consumer is in the group"
        )

    def begin_rebalance(
        self, group: str, only_if: Callable[[], bool] | None = None, *, after: int = 0
    ) -> list[Rule]:
        """Like ``rebalance``, but does not wait; ``only_if`` must be true at the heartbeat."""
        name = self.names.prefix + group if group else ""
        members = 1
        if group:
            found = self._run(self.session.client.admin.describe_group(name))
            members = max(1, len(found.members))
        rules = [
            Rule(
                api_key, RequestAction.FAIL, members, code, group=name, only_if=only_if, after=after
            )
            # Each group protocol signals a rebalance in its own way.
            for api_key, code in (
                (ApiKey.HEARTBEAT, ErrorCode.REBALANCE_IN_PROGRESS),
                (ApiKey.CONSUMER_GROUP_HEARTBEAT, ErrorCode.FENCED_MEMBER_EPOCH),
                (ApiKey.SHARE_GROUP_HEARTBEAT, ErrorCode.FENCED_MEMBER_EPOCH),
            )
        ]
        for rule in rules:
            self._rule(rule)
        if group:
            self._on_note(f"group {group} rebalances", True, Occasion.REBALANCE_ASKED)
        return rules

    def expire_session(self, group: str) -> Fault:
        """Make the coordinator remove all members without notice, as if their sessions expired.

        Raises:
            GroupNotFoundError: the test has no such group.
        """
        self._run(self._expect(group))
        if not self.expel(group):
            self._warn_of_no_members("expire_session", group)
        return Fault(f"the sessions of {group} have expired")

    def expel(self, group: str) -> int:
        """Like ``expire_session``, for a group that exists; returns how many members there were."""
        count = self._run(expel(self.session.client, self.names.prefix + group))
        self._on_note(f"the sessions of {counted(count, 'member')} of {group} have expired", True)
        return count

    def expire_locks(self, group: str) -> Fault:
        """Let the next acknowledgement of a worker come too late: its locks have run out.

        The jobs in that acknowledgement are delivered again.

        Raises:
            GroupNotFoundError: the test has no such group.
        """
        self._run(self._expect(group))
        return self.begin_late_jobs(self.names.prefix + group)

    def begin_late_jobs(self, group: str = "", *, after: int = 0) -> Fault:
        """Like ``expire_locks``, but takes the group's prefixed name; the group need not exist."""
        rules: list[Rule] = []

        def fits(request: Message) -> bool:
            return accepts(request) and not any(rule.met for rule in rules)

        # Clients send acknowledgements in either of these requests.
        rules += [
            Rule(api_key, RequestAction.LATE_JOBS, 1, group=group, after=after, fits=fits)
            for api_key in (ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE)
        ]
        faults = [self._rule(rule) for rule in rules]

        def heal() -> None:
            for fault in faults:
                fault.heal()

        return Fault(str(rules[0]), heal)

    def expire_records(self, topic: str) -> Fault:
        """Make retention delete everything that is in the topic now, read or not."""
        name, admin = self.names.prefix + topic, self.session.client.admin

        async def delete() -> None:
            found = await admin.describe_topic(name)
            await admin.delete_records(
                {TopicPartition(name, p.partition): -1 for p in found.partitions}
            )

        self._run(delete())
        text = f"retention has deleted the records of {topic}"
        self._on_note(text, True)
        return Fault(text)

    def jump_time(self, seconds: float) -> Fault:
        """Delete what retention would delete within ``seconds``, given the topics' settings.

        Besides records older than ``retention.ms``, this deletes the offsets of groups that have
        had no members for ``offsets.retention.minutes``.
        """
        topics, groups = self._run(let_time_pass(self.session.client, self.names, seconds))
        what = f"{counted(topics, 'topic')} and the offsets of {counted(groups, 'group')}"
        text = f"{span(seconds)} later: retention has deleted records of {what}"
        self._on_note(text, True)
        return Fault(text)
