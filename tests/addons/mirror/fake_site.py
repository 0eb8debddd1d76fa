"""A cluster as a few tables, so that a test can put it into any state at no cost."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from pegel import CommittedOffset, PegelError, TopicPartition
from pegel.admin.types import ConfigSource, CoordinatedList
from pegel_addons.mirror.copying import copies, groups
from pegel_addons.mirror.progress.ledger import Ledger, Owner
from pegel_addons.mirror.progress.offset_map import Entry, Pair, Run
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying import proof
from pegel_tools.copying.proof import Mark, Proof
from pegel_tools.copying.settings import changed

ROUTE = Route("a", "b")
TP, COPY = TopicPartition("t", 0), TopicPartition("a.t", 0)
DEFAULTS = {
    "cleanup.policy": "delete",
    "retention.ms": "1000",
    "max.message.bytes": "5000",
    "message.timestamp.type": "CreateTime",
}


@dataclass
class FakeLog:
    """``records``: their offsets; the others are markers. ``proof``: the result for any mark."""

    records: list[int] = field(default_factory=list)
    start: int = 0
    stable: int = 0
    uncommitted: int = 0
    proof: Proof = Proof.SAME
    error: PegelError | None = None

    def append(self) -> None:
        self.records.append(self.stable)
        self.stable += 1


@dataclass
class FakeTopic:
    name: str
    topic_id: str
    partitions: list[FakeLog]
    settings: dict[str, str]


class FakeSite:
    """Stands in for a client, its admin, its fetchers, and the route that ends here."""

    def __init__(self, incoming: Route) -> None:
        self.admin = self.state = self
        self.incoming = incoming
        self.ledger = Ledger(incoming)
        self.entries: dict[TopicPartition, Entry] = {}
        self.topics: dict[str, FakeTopic] = {}
        self.groups: dict[str, dict[TopicPartition, CommittedOffset]] = {}
        self.members: defaultdict[str, list[str]] = defaultdict(list)
        self.share_groups: list[str] = []
        self.offline_groups: list[str] = []
        self.refusals: dict[str, PegelError] = {}

    def add(self, name: str, *logs: FakeLog, settings=()) -> FakeTopic:
        topic_id = f"{name} in {self.incoming.destination}"
        self.topics[name] = FakeTopic(name, topic_id, list(logs) or [FakeLog()], dict(settings))
        return self.topics[name]

    def log(self, tp: TopicPartition) -> FakeLog:
        return self.topics[tp.topic].partitions[tp.partition]

    def commit(self, group: str, tp: TopicPartition, offset: int) -> None:
        self.groups[group] = self.groups.get(group, {}) | {tp: CommittedOffset(offset, 3, "note")}

    async def _revision(self):
        return 0

    # -- the admin

    async def list_topics(self, internal=False, timeout=None):
        return list(self.topics.values())

    async def describe_topic(self, name):
        return self.topics[name]

    async def create_topic(self, name, *, partitions, config):
        if name in self.refusals:
            raise self.refusals[name]
        self.add(name, *(FakeLog() for _ in range(partitions)), settings=config)

    async def grow_topic(self, name, partitions):
        logs = self.topics[name].partitions
        assert partitions > len(logs)
        logs += [FakeLog() for _ in range(len(logs), partitions)]

    async def describe_config(self, _kind, name, timeout):
        own = self.topics[name].settings
        return [
            SimpleNamespace(
                name=key, value=value, source=ConfigSource.TOPIC if key in own else None
            )
            for key, value in (DEFAULTS | own).items()
        ]

    async def topic_settings(self, key, names):
        return {name: (DEFAULTS | self.topics[name].settings)[key] for name in names}

    async def alter_config(self, kind, name, changes):
        assert kind == "topic"
        if name in self.refusals:
            raise self.refusals[name]
        self.topics[name].settings = changed(self.topics[name].settings, changes)

    async def list_groups(self, states=(), timeout=None):
        types = dict.fromkeys(self.groups, "Classic") | dict.fromkeys(self.share_groups, "Share")
        groups = [SimpleNamespace(group=name, type=kind) for name, kind in types.items()]
        listed = [one for one in groups if one.group not in self.offline_groups]
        return CoordinatedList(listed, {0} if self.offline_groups else ())

    async def describe_groups(self, names):
        return {name: SimpleNamespace(members=self.members[name]) for name in names}

    async def group_offsets(self, group, *, missing_ok):
        return self.groups.get(group, {})

    async def alter_group_offsets(self, group, offsets):
        self.groups[group] = self.groups.get(group, {}) | offsets

    # -- the logs

    async def starts(self, partitions):
        return {tp: self.log(tp).start for tp in partitions}

    async def ends(self, partitions, committed=True):
        logs = {tp: self.log(tp) for tp in partitions}
        return {tp: log.stable + (0 if committed else log.uncommitted) for tp, log in logs.items()}

    async def read(self, tp, start, end, max_bytes):
        log = self.log(tp)
        if log.error:
            raise log.error
        for offset in range(max(start, log.start), end):
            if offset in log.records:
                yield offset

    async def prove(self, marks, _bounds=None):
        return {tp: self.log(tp).proof for tp in marks}

    # -- the offset map

    def offset_map(self, route: Route) -> FakeSite:
        assert route.source == self.incoming.source
        return self

    async def translate(self, copy, position, offset, side):
        assert position == self.ledger.positions[copy]
        return self.entries[copy].translate(offset, side)

    async def recent_ends(self, partitions):
        assert partitions >= len(self.entries)
        return self.entries


async def _refresh(ledger: Ledger, site: FakeSite) -> None:
    assert ledger.tp == site.ledger.tp
    ledger.owner, ledger.positions = site.ledger.owner, site.ledger.positions


def mirrored_sites(patch: pytest.MonkeyPatch) -> tuple[FakeSite, FakeSite]:
    """``t`` and ``well`` have offsets 10 to 14, copied to 0 to 4. A marker ends each log."""
    for module in copies, groups:
        patch.setattr(module, "OffsetMap", FakeSite.offset_map)
    for module in copies, groups, proof:
        patch.setattr(module, "BatchFetcher", lambda site: site)
    patch.setattr(copies, "prove", FakeSite.prove)
    patch.setattr(Ledger, "refresh", _refresh)

    a, b = FakeSite(ROUTE.reversed()), FakeSite(ROUTE)
    b.add(ROUTE.positions_topic, settings={"cleanup.policy": "compact"})
    b.add(ROUTE.offsets_topic)
    b.ledger.owner = Owner("process", "cluster", 0, topics=("t*", "well"))
    for name in "t", "well":
        copy = TopicPartition(ROUTE.copy_name(name), 0)
        b.entries[copy] = Entry(Pair(0, 0), [Run(10, 0, 5)])
        b.ledger.positions[copy] = Position(
            source_id=a.add(name, FakeLog([*range(10, 15)], start=10, stable=16)).topic_id,
            copy_id=b.add(copy.topic, FakeLog([*range(5)], stable=6)).topic_id,
            generation=1,
            offset=16,
            end=Pair(15, 5),
            copy_mark=Mark.of_commit(5, 1),
            records=5,
        )
    return a, b
