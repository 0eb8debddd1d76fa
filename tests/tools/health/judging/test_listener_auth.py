"""Whether a broker authenticates its clients."""

from __future__ import annotations

import pytest

from pegel_tools.health.judging.listener_auth import tells_users_apart

_NAMED = {
    "listeners": "INSIDE://10.0.0.1:9091, OUTSIDE://:9092,CONTROLLER://:9093",
    "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:SSL,CONTROLLER:SASL_SSL",
    "controller.listener.names": "CONTROLLER",
}


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"listeners": "PLAINTEXT://127.0.0.1:9092"}, False),
        ({"listeners": "SASL_PLAINTEXT://127.0.0.1:9092"}, True),
        ({"listeners": "SSL://:9092"}, False),
        ({"listeners": "SSL://:9092", "ssl.client.auth": "required"}, True),
        ({"listeners": "PLAINTEXT://:9092", "ssl.client.auth": "required"}, False),
        (_NAMED, False),
        ({**_NAMED, "listener.name.outside.ssl.client.auth": "requested"}, True),
        ({"listeners": None}, True),
        ({}, True),
    ],
)
def test_clients_are_authenticated_if_some_listener_requires_it(
    settings: dict[str, str | None], expected: bool
) -> None:
    assert tells_users_apart(settings) is expected
