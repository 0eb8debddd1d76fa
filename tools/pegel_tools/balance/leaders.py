"""Balances preferred leaders as evenly as the replicas allow, without copying any data. Pure.

Each topic is balanced by itself first, because the planner cannot tell busy topics from idle ones.
The totals are then balanced only by changes that leave every topic as even as it is.

Any remaining replica of a partition can be its leader, unless it is on one of the topic's
asynchronous brokers. In both stages, brokers that lead too many partitions first pass some to the
other replica that leads fewest. The rest requires chains (a leads fewer, b as many as before, c
more), found by breadth-first search: if there is none, no order of the replicas is more balanced.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Container, Iterator, Sequence
from typing import NamedTuple

from pegel.text.plurals import counted
from pegel_tools.balance.placement import Placement

# Maximum number of searches for chains in one stage; each may examine all of its partitions.
CHAINS_MAX = 2_000


class _Step(NamedTuple):
    """One partition gets another leader."""

    number: int
    giver: int
    receiver: int


def spread_leaders(state: Placement, *, everywhere: bool) -> None:
    """Reorder replicas so that preferred leaders are balanced: in each topic, and then in total.

    Without ``everywhere``, only for partitions that the plan moves anyway.
    """
    movable = set(range(len(state.replicas)) if everywhere else state.reasons)
    totals: Counter[int] = Counter()
    topics = [_TopicLeaders(state, name, movable, totals) for name in state.topics]
    # A topic that ran out of searches is left out: two chains through it could share a partition.
    finished = [topic for topic in topics if topic.spread()]
    _spread_totals(state.staying, finished, totals)
    for topic in topics:
        topic.reorder_replicas()


def can_lead_evenly(state: Placement, topic: str) -> bool:
    """Whether some order of the topic's replicas balances its leaders to within one."""
    leaders = {state.leader(number) for number in state.topics[topic]}
    if len(leaders) == len(state.topics[topic]):
        return True  # as for most small topics: no broker leads two partitions
    trial = _TopicLeaders(state, topic, range(len(state.replicas)), Counter())
    trial.spread()
    counts = [len(led) for led in trial.leads.values()]
    if len(counts) < len(set(state.staying) - state.async_brokers(topic)):
        counts.append(0)
    return max(counts, default=0) - min(counts, default=0) <= 1


class _TopicLeaders:
    """The leaders planned for one topic. Only ``reorder_replicas`` changes the placement.

    Attributes:
        leads: for each remaining broker with a replica of the topic, the partitions that it leads.
    """

    def __init__(
        self, state: Placement, name: str, movable: Container[int], totals: Counter[int]
    ) -> None:
        """Adds the topic's leaders to ``totals``, which all topics keep up to date together."""
        self._state, self._name, self._movable, self._totals = state, name, movable, totals
        self._reasons: dict[int, str] = {}
        able = (+state.topic_count[name]).keys() - state.async_brokers(name)
        self.leads: dict[int, dict[int, None]] = {b: {} for b in sorted(able)}
        for number in state.topics[name]:
            if (leader := state.leader(number)) in self.leads:
                self.leads[leader][number] = None
                totals[leader] += 1

    def count(self, broker: int) -> int:
        return len(self.leads[broker])

    def spread(self) -> bool:
        """Even out the topic's leaders; return whether they are as even as they can be."""
        while self.pass_directly(for_totals=False):
            pass
        return _pass_along_chains(self.leads, self.count, self._pass_one)

    def pass_directly(self, *, for_totals: bool) -> bool:
        """Make the single changes that even out the topic, or the totals; return whether any."""
        changed, totals = False, self._totals
        for giver in sorted(self.leads, key=lambda b: (-self.count(b), -totals[b], b)):
            for number in list(self.leads[giver]):
                others = [b for b in self._candidates(number) if self.count(b) < self.count(giver)]
                if not others:
                    continue
                receiver = min(others, key=lambda b: (self.count(b), totals[b], b))
                load = totals.__getitem__ if for_totals else self.count
                if load(receiver) <= load(giver) - 2:
                    self.pass_on([_Step(number, giver, receiver)], for_totals=for_totals)
                    changed = True
        return changed

    def _candidates(self, number: int) -> list[int]:
        if number not in self._movable:
            return []
        return [b for b in self._state.replicas[number] if b in self.leads]

    def _pass_one(self, sources: list[int], enough: int) -> set[int]:
        reached: set[int] = set()
        for broker, chain in self.chains(sources, reached):
            if self.count(broker) <= enough:
                self.pass_on(chain, for_totals=False)
                return set()
        return reached

    def chains(self, sources: list[int], reached: set[int]) -> Iterator[tuple[int, list[_Step]]]:
        """Yield each broker that can get a leadership from ``sources``, with the shortest chain.

        Skips the brokers in ``reached``, and adds those that it visits.
        """
        queue: deque[tuple[int, list[_Step]]] = deque((b, []) for b in sources if b not in reached)
        reached.update(sources)
        while queue:
            giver, chain = queue.popleft()
            for number in self.leads[giver]:
                for receiver in self._candidates(number):
                    if receiver not in reached:
                        reached.add(receiver)
                        queue.append((receiver, [*chain, _Step(number, giver, receiver)]))
                        yield queue[-1]

    def pass_on(self, chain: Sequence[_Step], *, for_totals: bool) -> None:
        first, last = chain[0].giver, chain[-1].receiver
        load = self._totals.__getitem__ if for_totals else self.count
        scope = "" if for_totals else self._state.of_topic(self._name)
        reason = (
            f"broker {first} leads {counted(load(first), 'partition')}{scope}, "
            f"broker {last} {load(last)}"
        )
        for number, giver, receiver in chain:
            del self.leads[giver][number]
            self.leads[receiver][number] = None
            self._reasons.setdefault(number, reason)
        self._totals[first] -= 1
        self._totals[last] += 1

    def reorder_replicas(self) -> None:
        for leader, led in self.leads.items():
            for number in led:
                replicas = self._state.replicas[number]
                if self._state.leader(number) != leader:
                    replicas.remove(leader)
                    replicas.insert(0, leader)
                    self._state.reasons.setdefault(number, []).append(self._reasons[number])


def _pass_along_chains(
    brokers: Collection[int],
    count: Callable[[int], int],
    pass_one: Callable[[list[int], int], set[int]],
) -> bool:
    """Relieve the brokers that lead most until no chain helps; False if the searches ran out.

    ``pass_one(sources, enough)`` passes one leadership to a broker that leads at most ``enough``
    partitions. If there is none, it returns the brokers that it has reached: they are as balanced
    as possible.
    """
    final: set[int] = set()
    for _ in range(CHAINS_MAX):
        open_ = [b for b in brokers if b not in final]
        if not open_:
            return True
        most = max(map(count, open_))
        if most - min(map(count, brokers)) < 2:
            return True
        final |= pass_one([b for b in open_ if count(b) == most], most - 2)
    return False


def _spread_totals(
    brokers: Sequence[int], topics: Sequence[_TopicLeaders], totals: Counter[int]
) -> None:
    """A topic stays as even as it is if a leadership goes to a broker that leads fewer of it."""
    while sum(topic.pass_directly(for_totals=True) for topic in topics):
        pass
    topics_on: dict[int, list[_TopicLeaders]] = {b: [] for b in brokers}
    for topic in topics:
        for broker in topic.leads:
            topics_on[broker].append(topic)

    def pass_one(sources: list[int], enough: int) -> set[int]:
        routes: dict[int, list[tuple[_TopicLeaders, list[_Step]]]] = {b: [] for b in sources}
        # Givers that lead equally many of a topic have the same receivers, so they share a search.
        reached: dict[tuple[_TopicLeaders, int], set[int]] = {}
        queue = deque(sources)
        while queue:
            giver = queue.popleft()
            for topic in topics_on[giver]:
                if not (level := topic.count(giver)):
                    continue
                visited = reached.setdefault((topic, level), set())
                for receiver, chain in topic.chains([giver], visited):
                    if receiver in routes or topic.count(receiver) >= level:
                        continue
                    routes[receiver] = [*routes[giver], (topic, chain)]
                    if totals[receiver] <= enough:
                        for changed, steps in routes[receiver]:
                            changed.pass_on(steps, for_totals=True)
                        return set()
                    queue.append(receiver)
        return set(routes)

    _pass_along_chains(brokers, totals.__getitem__, pass_one)
