"""The server-side assignors: complete, balanced, and without unnecessary moves."""

from __future__ import annotations

from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_broker.coordinator.group.assignors.racks import Racks, trade_for_racks
from pegel_broker.coordinator.group.assignors.range import assign_range, trade_numbers_for_racks
from pegel_broker.coordinator.group.assignors.spec import Assignor, Numbered, Subscriber
from pegel_broker.coordinator.group.assignors.uniform import assign_uniform

A, B, C = 1, 2, 3


def members(*topics: tuple[int, ...], **static: str) -> list[Subscriber]:
    return [
        Subscriber(f"m{n}", static.get(f"m{n}"), frozenset(each)) for n, each in enumerate(topics)
    ]


def sizes(assigned: dict[str, Numbered]) -> list[int]:
    return [sum(map(len, assigned[member].values())) for member in sorted(assigned)]


def check(assigned: dict[str, Numbered], given: list[Subscriber], counts: dict[int, int]) -> None:
    """Each partition with a subscriber has one owner, who subscribes to it."""
    owned = [(t, p) for parts in assigned.values() for t, numbers in parts.items() for p in numbers]
    wanted = {(t, p) for member in given for t in member.topics for p in range(counts[t])}
    assert len(owned) == len(set(owned))
    assert set(owned) == wanted
    for member in given:
        assert assigned[member.member_id].keys() <= member.topics


def test_uniform_balances_across_topics() -> None:
    given = members((A, B), (A, B), (A, B))
    assigned = assign_uniform(given, {A: 4, B: 3})
    check(assigned, given, {A: 4, B: 3})
    assert sorted(sizes(assigned)) == [2, 2, 3]


def test_range_gives_the_same_partitions_of_each_topic() -> None:
    given = members((A, B), (A, B), (A,), m2="z")
    assigned = assign_range(given, {A: 7, B: 5})
    check(assigned, given, {A: 7, B: 5})
    assert assigned["m2"] == {A: {0, 1, 2}}, "static members come first"
    assert assigned["m0"] == {A: {3, 4}, B: {0, 1, 2}}
    assert assigned["m1"] == {A: {5, 6}, B: {3, 4}}


def test_more_members_than_partitions() -> None:
    for assignor in (assign_uniform, assign_range):
        given = members(*[(A,)] * 4)
        assigned = assignor(given, {A: 2})
        check(assigned, given, {A: 2})
        assert sorted(sizes(assigned)) == [0, 0, 1, 1]
    assert assign_uniform([], {}) == assign_range([], {}) == {}


@pytest.mark.parametrize("assignor", [assign_uniform, assign_range])
@pytest.mark.parametrize("seed", quick_first(range(300), quick=3, ci=30))
def test_any_members_and_topics(seed: int, assignor: Assignor) -> None:
    """Members and topics change at random; ``uniform`` is as balanced as subscriptions allow."""
    random = Random(seed)
    counts = {n: random.randint(1, 9) for n in range(1, random.randint(2, 7))}
    alike = random.random() < 0.5
    assigned: dict[str, Numbered] = {}
    for _ in range(6):
        counts = {topic: count + random.randint(0, 1) for topic, count in counts.items()}
        names = random.sample(range(12), random.randint(1, 10))
        given = [
            Subscriber(
                f"m{n}",
                None,
                frozenset(counts)
                if alike
                else frozenset(random.sample(sorted(counts), random.randint(1, len(counts)))),
                assigned.get(f"m{n}", {}),
            )
            for n in names
        ]
        before, assigned = assigned, assignor(given, counts)
        check(assigned, given, counts)
        if assignor is assign_range:
            _check_ranges(assigned, given, counts)
            continue
        loads = {m.member_id: sum(map(len, assigned[m.member_id].values())) for m in given}
        if alike:
            assert max(loads.values()) - min(loads.values()) <= 1
            _check_moves(before, assigned, given, counts)
        for member in given:
            for topic in assigned[member.member_id]:
                takers = [loads[other.member_id] for other in given if topic in other.topics]
                assert loads[member.member_id] <= min(takers) + 1
        again = [member._replace(assigned=assigned[member.member_id]) for member in given]
        assert assignor(again, counts) == assigned, "nothing moves without need"


def _check_ranges(
    assigned: dict[str, Numbered], given: list[Subscriber], counts: dict[int, int]
) -> None:
    """Each topic is balanced, and those with the same subscribers and size are divided alike."""
    divided: dict[tuple[int, frozenset[str]], list[frozenset[int]]] = {}
    for topic, count in counts.items():
        takers = [member.member_id for member in given if topic in member.topics]
        parts = [assigned[taker].get(topic, frozenset()) for taker in takers]
        if takers:
            assert max(map(len, parts)) - min(map(len, parts)) <= 1
            assert divided.setdefault((count, frozenset(takers)), parts) == parts
    again = [member._replace(assigned=assigned[member.member_id]) for member in given]
    assert assign_range(again, counts) == assigned, "nothing moves without need"


def _check_moves(
    before: dict[str, Numbered],
    after: dict[str, Numbered],
    given: list[Subscriber],
    counts: dict[int, int],
) -> None:
    """A member gives up only what exceeds its share."""
    least, extra = divmod(sum(counts.values()), len(given))
    for member in given:
        old = before.get(member.member_id, {})
        lost = sum(
            len(numbers - after[member.member_id].get(t, set())) for t, numbers in old.items()
        )
        had = sum(map(len, old.values()))
        assert lost <= max(0, had - least), (had, least, extra)


def test_few_partitions_move_between_a_hundred_members() -> None:
    given = members(*[(A, B, C)] * 100)
    counts = {A: 500, B: 300, C: 200}
    first = assign_uniform(given, counts)
    joined = [member._replace(assigned=first[member.member_id]) for member in given]
    second = assign_uniform([*joined, Subscriber("new", None, frozenset(counts))], counts)
    moved = sum(
        len(numbers - second[member].get(topic, set()))
        for member, parts in first.items()
        for topic, numbers in parts.items()
    )
    assert moved == 9


def test_range_leaves_partitions_where_they_are() -> None:
    """A member joins, then a topic is created: it follows those that are there."""
    counts = {A: 9, B: 9}
    given = members((A, B), (A, B))
    first = assign_range(given, counts)
    assert first["m0"] == {A: set(range(5)), B: set(range(5))}
    more = members((A, B, C), (A, B, C), (A, B, C))
    joined = [member._replace(assigned=first.get(member.member_id, {})) for member in more]
    second = assign_range(joined, {**counts, C: 9})
    assert [second[f"m{n}"][C] for n in range(3)] == [{0, 1, 2}, {5, 6, 7}, {3, 4, 8}]
    for part in second.values():
        assert part[A] == part[B] == part[C]


# -- racks


def _near(given: list[Subscriber], assigned: dict[str, Numbered], racks: Racks) -> int:
    return sum(
        member.rack in racks[topic][number]
        for member in given
        for topic, numbers in assigned[member.member_id].items()
        for number in numbers
    )


def test_partitions_go_to_members_in_a_rack_with_a_replica() -> None:
    """Each of six partitions has replicas in two of three racks."""
    given = [Subscriber(f"m{n}", None, frozenset([A]), rack="abc"[n]) for n in range(3)]
    racks = {A: ["bc", "bc", "ac", "ac", "ab", "ab"]}
    first = assign_uniform(given, {A: 6})
    traded = trade_for_racks(given, first, racks)
    assert {len(part[A]) for part in traded.values()} == {2}
    assert _near(given, traded, racks) == 6


def in_racks(*given: tuple[str, int]) -> tuple[list[Subscriber], dict[str, Numbered]]:
    """Members of one topic by rack, each with one partition."""
    return (
        [Subscriber(f"m{n}", None, frozenset([A]), rack=rack) for n, (rack, _) in enumerate(given)],
        {f"m{n}": {A: frozenset([number])} for n, (_, number) in enumerate(given)},
    )


def test_three_racks_trade_in_a_ring() -> None:
    """No two members have what the other one wants."""
    given, before = in_racks(("a", 1), ("b", 2), ("c", 0))
    after = trade_for_racks(given, before, {A: ["a", "b", "c"]})
    assert after == {"m0": {A: {0}}, "m1": {A: {1}}, "m2": {A: {2}}}


def test_partitions_that_are_near_their_reader_stay() -> None:
    given, before = in_racks(("a", 0), ("b", 1), ("a", 2))
    after = trade_for_racks(given, before, {A: ["b", "a", "a"]})
    assert after == {"m0": {A: {1}}, "m1": {A: {0}}, "m2": {A: {2}}}


def test_who_cannot_trade_does_not_keep_others_from_it() -> None:
    """Nobody else reads topic A, and its partition is in the wrong rack."""
    given = [
        Subscriber("m0", None, frozenset([A, B]), rack="a"),
        Subscriber("m1", None, frozenset([B]), rack="a"),
        Subscriber("m2", None, frozenset([B]), rack="b"),
    ]
    before = {"m0": {A: frozenset([0])}, "m1": {B: frozenset([0])}, "m2": {B: frozenset([1])}}
    after = trade_for_racks(given, before, {A: ["b"], B: ["b", "ab"]})
    assert after == {"m0": {A: {0}}, "m1": {B: {1}}, "m2": {B: {0}}}


def test_a_spare_member_takes_over_what_is_near_it() -> None:
    """Two partitions are in rack b, and one of three members has nothing."""
    given = [Subscriber(f"m{n}", None, frozenset([A]), rack="abb"[n]) for n in range(3)]
    for assign, trade in (
        (assign_uniform, trade_for_racks),
        (assign_range, trade_numbers_for_racks),
    ):
        after = trade(given, assign(given, {A: 2}), {A: ["b", "b"]})
        assert after == {"m0": {}, "m1": {A: {1}}, "m2": {A: {0}}}


@pytest.mark.parametrize("seed", quick_first(range(300), quick=6, ci=29))
def test_trades_for_racks_keep_the_balance_and_come_to_an_end(seed: int) -> None:
    """Subscriptions and racks are random; some members and partitions have no rack."""
    random = Random(seed)
    counts = {n: random.randint(1, 12) for n in range(1, random.randint(2, 6))}
    racks = {
        topic: [random.sample("abcd", random.randint(0, 3)) for _ in range(count)]
        for topic, count in counts.items()
    }
    alike = random.random() < 0.5
    given = [
        Subscriber(
            f"m{n}",
            None,
            frozenset(counts)
            if alike
            else frozenset(random.sample(sorted(counts), random.randint(1, len(counts)))),
            rack=random.choice([None, *"abcd"]),
        )
        for n in range(random.randint(1, 9))
    ]
    before = assign_uniform(given, counts)
    after = trade_for_racks(given, before, racks)
    check(after, given, counts)
    if alike:
        assert sorted(sizes(after)) == sorted(sizes(before))
    else:
        assert sizes(after) == sizes(before)
    assert _near(given, after, racks) >= _near(given, before, racks)
    again = [member._replace(assigned=after[member.member_id]) for member in given]
    assert trade_for_racks(again, assign_uniform(again, counts), racks) == after


def test_range_trades_the_same_numbers_of_all_topics() -> None:
    """Number 1 has more partitions in rack b, and 3 more in rack a; C is divided by itself."""
    given = [Subscriber(f"m{n}", None, frozenset([A, B, C]), rack="ab"[n]) for n in range(2)]
    racks = {A: ["a", "b", "b", "a"], B: ["ac", "bc", "b", "ac"], C: ["b", "a"]}
    first = assign_range(given, {A: 4, B: 4, C: 2})
    traded = trade_numbers_for_racks(given, first, racks)
    assert traded == {"m0": {A: {0, 3}, B: {0, 3}, C: {1}}, "m1": {A: {1, 2}, B: {1, 2}, C: {0}}}


@pytest.mark.parametrize("seed", quick_first(range(300), quick=6, ci=29))
def test_range_with_racks_divides_topics_alike(seed: int) -> None:
    """Members come and go; nothing is further away than without trades, and it stays so."""
    random = Random(seed)
    counts = {n: random.choice([3, 8]) for n in range(1, random.randint(2, 7))}
    racks = {
        topic: [random.sample("abcd", random.randint(0, 3)) for _ in range(count)]
        for topic, count in counts.items()
    }
    where = [random.choice([None, *"abcde"]) for _ in range(12)]
    assigned: dict[str, Numbered] = {}
    for _ in range(4):
        given = [
            Subscriber(f"m{n}", None, frozenset(counts), assigned.get(f"m{n}", {}), where[n])
            for n in random.sample(range(12), random.randint(1, 10))
        ]
        before = assign_range(given, counts)
        assigned = trade_numbers_for_racks(given, before, racks)
        check(assigned, given, counts)
        _check_ranges(assigned, given, counts)
        assert _near(given, assigned, racks) >= _near(given, before, racks)
        again = [member._replace(assigned=assigned[member.member_id]) for member in given]
        assert trade_numbers_for_racks(again, assign_range(again, counts), racks) == assigned
