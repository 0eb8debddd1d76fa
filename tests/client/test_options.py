"""Options that cannot work are rejected when they are set, not when a request is sent."""

from __future__ import annotations

from typing import Any

import pytest

from pegel.config import ClientOptions, ConsumerOptions


def test_invalid_durations() -> None:
    with pytest.raises(ValueError, match="request_timeout must be 0 to 2147484, not 30000000"):
        ClientOptions(request_timeout=30_000_000)
    with pytest.raises(ValueError, match="stall must be 0 or more, not nan"):
        ClientOptions(stall=float("nan"))
    with pytest.raises(TypeError, match="connect_timeout must be a number, not str: '10'"):
        ClientOptions(connect_timeout="10")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="max_poll_interval must be 0 to 2147484, not inf"):
        ConsumerOptions(max_poll_interval=float("inf"))
    assert ClientOptions(metadata_max_age=float("inf")).metadata_max_age > 0


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"assignors": ("range", "uniform")}, "brokers assign the partitions: assignors must be"),
        ({"session_timeout": 10.0}, "leave out session_timeout"),
    ],
)
def test_what_the_consumer_protocol_would_ignore(options: dict[str, Any], problem: str) -> None:
    with pytest.raises(ValueError, match=problem):
        ConsumerOptions(**{"group": "g", "group_protocol": "consumer", **options})


def test_assignors_that_fit_the_protocol() -> None:
    sticky = ("cooperative-sticky",)
    with pytest.raises(ValueError, match="brokers assign the partitions"):
        ConsumerOptions(group="g", group_protocol="consumer", assignors=sticky)
    ranged = ConsumerOptions(group="g", group_protocol="consumer", assignors=("range",))
    assert ranged.server_assignor == "range"
    assert ConsumerOptions(group="g", group_protocol="consumer").server_assignor is None
    # Also if this is what the classic protocol would use anyway.
    assert ConsumerOptions(group="g", assignors=sticky).needs_classic
    assert not ConsumerOptions(group="g").needs_classic
