"""Fixtures for the tests of the producer."""

import math

import pytest


@pytest.fixture
def one_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep consecutive calls of ``send_soon`` in one turn of the event loop, however slow they are.

    Otherwise ``send_soon`` yields after 5 ms, which a busy machine can spend between any two calls.
    """
    monkeypatch.setattr("pegel.producer.sender._TURN", math.inf)
