"""Client quotas in the metadata, and limits on what clients may change."""

from __future__ import annotations

from itertools import product

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.control import mutations
from pegel_controller.control.mutations import Mutations, TokenBucket
from pegel_controller.control.quotas import MAX_CHANGES, MAX_NAME_BYTES
from pegel_controller.metadata import MetadataImage, decode_snapshot, encode_snapshot
from pegel_controller.metadata.quotas import (
    RESOURCE_QUOTA,
    Limit,
    connection_rate_of,
    kept,
    limit_of,
    quotas,
    setting,
)
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.quota_messages import (
    AlterQuotasRequest,
    AlterQuotasResponse,
    QuotaAlteration,
    QuotaClient,
    QuotaResult,
)
from tests.controller.control.harness import Harness

ALICE = (("user", "alice"),)
RATE = "producer_byte_rate"


def alter(h: Harness, *alterations: QuotaAlteration, **more: object) -> tuple[QuotaResult, ...]:
    request = AlterQuotasRequest(alterations, **more)  # type: ignore[arg-type]
    response = h.commit(h.controller.alter_quotas(h.now, request)).response
    assert isinstance(response, AlterQuotasResponse)
    return response.results


def change(*entity: tuple[str, str | None], **limits: float | None) -> QuotaAlteration:
    return QuotaAlteration(entity, tuple(limits.items()))


def test_quotas_are_added_changed_and_deleted() -> None:
    h = Harness()
    both = (("client-id", "an=app, or:so/<default>"), ("user", None))
    made = alter(
        h,
        change(*ALICE, producer_byte_rate=1e6, request_percentage=12.5),
        change(*both, consumer_byte_rate=5.0),
    )
    assert made == (QuotaResult(ALICE), QuotaResult(both))
    assert quotas(h.image) == {
        ALICE: {RATE: 1e6, "request_percentage": 12.5},
        both[::-1]: {"consumer_byte_rate": 5.0},
    }
    assert quotas(decode_snapshot(encode_snapshot(h.image))) == quotas(h.image)
    assert alter(h, change(*ALICE, producer_byte_rate=2.0), validate_only=True)[0].error == 0
    assert quotas(h.image)[ALICE][RATE] == 1e6
    alter(h, change(*ALICE, producer_byte_rate=None, request_percentage=None))
    alter(h, change(*both, consumer_byte_rate=None, producer_byte_rate=None))
    assert quotas(h.image) == {}
    assert kept(h.image) == {}


def test_older_releases_can_read_quotas() -> None:
    """They treat the name of a resource that is not a topic as a broker id."""
    h = Harness()
    alter(h, change(*ALICE, producer_byte_rate=1e6))
    assert [name for kind, name in h.image.configs if kind == RESOURCE_QUOTA] == [""]


@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        (change(producer_byte_rate=1.0), "needs a user"),
        (change(("planet", "earth"), producer_byte_rate=1.0), "planet"),
        (change(("user", ""), producer_byte_rate=1.0), "user is empty"),
        (change(("user", "ö" * MAX_NAME_BYTES), producer_byte_rate=1.0), "longer than"),
        (change(("user", "a"), ("user", "b"), producer_byte_rate=1.0), "more than once"),
        (change(("user", "a"), ("ip", "::1"), connection_creation_rate=1.0), "cannot name a user"),
        (change(("ip", "localhost"), connection_creation_rate=1.0), "not a valid IP"),
        (change(("ip", None), producer_byte_rate=1.0), "Invalid configuration key"),
        (change(*ALICE, speed=1.0), "speed"),
        (change(*ALICE, producer_byte_rate=0.0), "greater than 0"),
        (change(*ALICE, producer_byte_rate=float("nan")), "finite"),
        (change(*ALICE, producer_byte_rate=1.5), "whole number"),
        (change(*ALICE, producer_byte_rate=1e30), "must be at most"),
        (change(*ALICE, request_percentage=float("inf")), "finite"),
        (QuotaAlteration(ALICE, ((RATE, 1.0), (RATE, 2.0))), "Duplicate"),
    ],
)
def test_invalid_changes_are_rejected_without_affecting_others(
    wrong: QuotaAlteration, why: str
) -> None:
    h = Harness()
    results = alter(h, wrong, change(("user", "bob"), producer_byte_rate=5.0))
    assert [r.error for r in results] == [ErrorCode.INVALID_REQUEST, 0]
    assert why in (results[0].message or "")
    assert quotas(h.image) == {(("user", "bob"),): {RATE: 5.0}}


def test_an_entity_listed_twice_is_rejected() -> None:
    h = Harness()
    (result,) = alter(h, *[change(*ALICE, producer_byte_rate=float(rate)) for rate in (1, 2)])
    assert result.error == ErrorCode.INVALID_REQUEST
    assert quotas(h.image) == {}


def test_the_size_of_a_request_is_limited() -> None:
    h = Harness()
    many = [change(("user", f"u{i}"), producer_byte_rate=1.0) for i in range(MAX_CHANGES + 1)]
    assert {r.error for r in alter(h, *many)} == {ErrorCode.INVALID_REQUEST}
    assert {r.error for r in alter(h, *many[1:])} == {0}


def test_the_most_specific_quota_applies() -> None:
    """In Kafka's order: users with client ids, users, client ids; each before its default."""
    order: list[tuple[tuple[str, str | None], ...]] = [
        (("user", "u"), ("client-id", "c")),
        (("user", "u"), ("client-id", None)),
        (("user", "u"),),
        (("user", None), ("client-id", "c")),
        (("user", None), ("client-id", None)),
        (("user", None),),
        (("client-id", "c"),),
        (("client-id", None),),
    ]
    limits = {setting(entity, RATE): repr(float(n)) for n, entity in enumerate(order)}
    for number, entity in enumerate(order):
        kinds = {kind for kind, _ in entity}
        shared_by = Limit(
            "u" if "user" in kinds else None, "c" if "client-id" in kinds else None, 0
        )
        assert limit_of(limits, RATE, "u", "c") == shared_by._replace(rate=number)
        assert limit_of(limits, "consumer_byte_rate", "u", "c") is None
        del limits[setting(entity, RATE)]
    assert limit_of(limits, RATE, "u", "c") is None


def test_quotas_of_an_address_and_the_default() -> None:
    h = Harness()
    alter(
        h,
        change(("ip", None), connection_creation_rate=5.0),
        change(("ip", "0:0::1"), connection_creation_rate=7.0),
        change(("ip", "::ffff:10.1.2.3"), connection_creation_rate=9.0),
    )
    assert connection_rate_of(kept(h.image), "::1") == 7
    assert connection_rate_of(kept(h.image), "10.1.2.3") == 9
    assert connection_rate_of(kept(h.image), "127.0.0.1") == 5
    assert connection_rate_of({}, "127.0.0.1") is None


def test_a_token_bucket_refills_and_can_go_into_debt() -> None:
    bucket = TokenBucket(0, rate=5, most=55)
    bucket.take(0, 65)
    assert bucket.wait(0) == 2
    assert bucket.wait(1) == 1
    assert bucket.tokens(1000) == 55


@pytest.mark.parametrize(
    ("strict", "way"), list(product([True, False], ["create", "grow", "delete"]))
)
def test_clients_that_change_too_much_are_throttled(strict: bool, way: str) -> None:
    h = Harness()
    h.start(1)
    quota_client = QuotaClient("alice", "app", strict)
    alter(h, change(*ALICE, controller_mutation_rate=1.0))
    for topic in ("a", "b"):
        made = m.CreateTopicsRequest((m.CreatableTopic(topic, 20, 1),))
        h.commit(h.controller.create_topics(h.now, made))

    def ask(topic: str) -> tuple[int, int]:
        c, now = h.controller, h.now
        if way == "create":
            wanted = (m.CreatableTopic(f"new-{topic}", 20, 1),)
            result = c.create_topics(now, m.CreateTopicsRequest(wanted, quota_client=quota_client))
        elif way == "grow":
            more = (m.CreatePartitionsTopic(topic, 40),)
            result = c.create_partitions(
                now, m.CreatePartitionsRequest(more, quota_client=quota_client)
            )
        else:
            gone = (m.DeletableTopic(topic),)
            result = c.delete_topics(now, m.DeleteTopicsRequest(gone, quota_client=quota_client))
        response = h.commit(result).response
        return response.topics[0].error, response.throttle_ms  # type: ignore[union-attr]

    if strict:  # 11 had accumulated
        assert ask("a") == (0, 0)
        assert ask("b") == (ErrorCode.THROTTLING_QUOTA_EXCEEDED, 9000)
        h.now += 9
        assert ask("b") == (0, 0)
    else:
        assert ask("a") == (0, 9000)
        assert ask("b") == (0, 29_000)


def test_the_number_of_buckets_is_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mutations, "MAX_BUCKETS", 10)
    h = Harness()
    alter(h, change(("client-id", None), controller_mutation_rate=1.0))
    buckets = Mutations(11)
    for number in range(30):
        buckets.allowance(0, h.image, QuotaClient("", f"c{number}")).take(1)
    assert len(buckets) == 10
    assert buckets.allowance(0, MetadataImage(), QuotaClient("", "c")).take(10**9) is None
