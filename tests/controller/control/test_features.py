"""Feature levels: the cluster uses what all of its brokers support."""

from __future__ import annotations

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.control.controller import ControllerResult
from pegel_controller.metadata.features import NOT_OFFERED, SHARE_GROUPS, TRANSACTIONS, level_of
from pegel_controller.metadata.group_configs import record_of
from pegel_controller.rpc.feature_messages import FeatureUpdate, UpdateFeaturesRequest
from pegel_controller.rpc.messages import HeartbeatRequest, RegisterBrokerRequest
from tests.controller.control.harness import Harness

NEW = ((TRANSACTIONS, 2),)
UPGRADE, DOWNGRADE, UNSAFE = 1, 2, 3


def level(h: Harness) -> int:
    return level_of(h.image, TRANSACTIONS)


def upgraded(*brokers: int) -> Harness:
    h = Harness()
    h.start(*brokers, features=NEW)
    return h


def restart(h: Harness, broker: int, features: tuple[tuple[str, int], ...]) -> None:
    h.kill(broker)
    assert not h.register(broker, features=features).error
    h.heartbeat(broker, features=features)


def update(h: Harness, to: int, kind: int = UPGRADE, **more: bool) -> str:
    request = UpdateFeaturesRequest((FeatureUpdate(TRANSACTIONS, to, kind),), **more)
    response = h.commit(h.controller.update_features(h.now, request)).response
    assert response.error in {0, ErrorCode.INVALID_UPDATE_VERSION}
    assert bool(response.error) == bool(response.message)
    return str(response.message)


def test_a_new_cluster_uses_the_newest_feature_levels() -> None:
    assert level(upgraded(1)) == 2


def test_a_level_is_enabled_when_the_last_broker_has_been_upgraded() -> None:
    h = Harness()
    h.start(1, 2, 3)
    for broker in (1, 2):
        restart(h, broker, NEW)
        assert level(h) == NOT_OFFERED
    restart(h, 3, NEW)
    assert level(h) == 2


def test_an_absent_old_broker_counts_until_it_is_unregistered() -> None:
    h = Harness()
    h.start(1, 2)
    h.kill(2)
    restart(h, 1, NEW)
    assert level(h) == NOT_OFFERED
    h.unregister(2)
    assert level(h) == 2


def test_features_of_brokers_registered_with_an_older_controller_arrive_later() -> None:
    h = Harness()
    h.start(1, 2)
    h.heartbeat(1, features=NEW)
    assert level(h) == NOT_OFFERED
    h.fail_over()
    h.heartbeat(2, features=NEW)
    assert level(h) == NOT_OFFERED  # this controller does not know the features of broker 1 yet
    h.heartbeat(1, features=NEW)
    assert level(h) == 2


def test_a_broker_that_does_not_support_an_enabled_feature_cannot_register() -> None:
    h = upgraded(1, 2)
    h.kill(2)
    refused = h.register(2)
    assert refused.error == ErrorCode.UNSUPPORTED_VERSION
    assert "transaction.version 2" in refused.message
    assert h.register(3, features=((TRANSACTIONS, 1),)).error == ErrorCode.UNSUPPORTED_VERSION
    assert level(h) == 2


def test_at_level_0_an_older_release_can_register_and_disables_the_feature() -> None:
    h = upgraded(1, 2)
    assert update(h, 0, DOWNGRADE) == ""
    assert level(h) == 0
    restart(h, 1, NEW)
    assert level(h) == 0
    restart(h, 2, ())
    assert level(h) == NOT_OFFERED
    restart(h, 2, NEW)
    assert level(h) == 2


def test_a_level_can_be_changed_within_its_range_as_in_kafka() -> None:
    h = upgraded(1)
    assert "ask for a downgrade" in update(h, 1)
    assert update(h, 1, DOWNGRADE, validate_only=True) == ""
    assert level(h) == 2
    assert update(h, 1, UNSAFE) == ""
    assert level(h) == 1
    assert "ask for an upgrade" in update(h, 2, DOWNGRADE)
    assert update(h, 2) == update(h, 2) == ""
    assert level(h) == 2


@pytest.mark.parametrize(("to", "why"), [(3, "only supports versions 0-2"), (-1, "begin at 0")])
def test_an_unknown_level_is_rejected(to: int, why: str) -> None:
    h = upgraded(1)
    assert why in update(h, to)
    assert "a safe downgrade" in update(h, 1, 7)
    assert level(h) == 2


def test_a_level_that_a_broker_does_not_support_is_rejected() -> None:
    h = Harness()
    h.start(1, 2)
    restart(h, 1, NEW)
    assert "Broker 2 does not support" in update(h, 1)
    assert update(h, 0) == ""  # unchanged
    assert level(h) == NOT_OFFERED
    h.fail_over()
    assert "has not reported its features" in update(h, 1)


def test_updates_are_applied_together_or_not_at_all() -> None:
    h = upgraded(1)
    updates = (FeatureUpdate(TRANSACTIONS, 1, DOWNGRADE), FeatureUpdate("other.version", 1))
    response = h.controller.update_features(h.now, UpdateFeaturesRequest(updates)).response
    assert "other.version" in response.message  # type: ignore[union-attr]
    assert level(h) == 2


def test_messages_of_the_previous_release_are_decoded() -> None:
    """It sends ten and seven fields, and ignores more."""
    h = Harness()
    h.start(1)
    registration = RegisterBrokerRequest(1, h.image.brokers[1].incarnation, "h", 9001, features=NEW)
    heartbeat = HeartbeatRequest(1, 2, 3, features=NEW)
    for request, fields in ((registration, 10), (heartbeat, 7)):
        wire = request.to_wire()
        assert len(wire) > fields
        assert type(request).from_wire(wire) == request
        old = type(request).from_wire(wire[:fields])
        assert old.features == ()  # type: ignore[union-attr]


@pytest.mark.parametrize("topic", ["", "dlq.jobs"])
def test_a_broker_without_dead_letters_joins_unless_a_group_has_them(topic: str) -> None:
    h = Harness()
    h.start(1, features=((SHARE_GROUPS, 2),))
    record = record_of("workers", "errors.deadletterqueue.topic.name", topic)
    h.controller.proposed.apply([record])
    h.commit(ControllerResult((record,)))
    response = h.register(2, features=((SHARE_GROUPS, 1),))
    assert ("downgrade share.version 1`" in (response.message or "")) == bool(topic)
    assert level_of(h.image, SHARE_GROUPS) == (2 if topic else 1)
