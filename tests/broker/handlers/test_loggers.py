"""Log levels of a running broker, and DescribeConfigs for other resources."""

from __future__ import annotations

import logging
from collections.abc import Iterator

import pytest

from dev.support.node import running_node
from tests.broker.handlers.config_requests import alter, describe

LOGGER, METRICS, BROKER = 8, 16, 4
SET, DELETE, APPEND = range(3)
NAME = "pegel.request"


@pytest.fixture(autouse=True)
def _levels_are_left_as_they_were() -> Iterator[None]:
    kept = {name: logging.getLogger(name).level for name in ("root", NAME)}
    yield
    for name, level in kept.items():
        logging.getLogger(name).setLevel(level)


async def test_a_level_can_be_set_described_and_reset() -> None:
    async with running_node() as node:
        client = await node.connect()
        assert await alter(client, (LOGGER, "1", [(NAME, SET, "DEBUG")])) == [(0, None)]
        assert logging.getLogger(NAME).isEnabledFor(logging.DEBUG)
        (found,) = await describe(client, (LOGGER, "1"), keys=[NAME])
        assert [(c.name, c.value, c.config_source) for c in found.configs] == [(NAME, "DEBUG", 6)]
        told = await alter(client, (LOGGER, "1", [(NAME, SET, "ERROR")]), validate_only=True)
        assert told == [(0, None)]
        assert await alter(client, (LOGGER, "1", [(NAME, DELETE, None)])) == [(0, None)]
        assert logging.getLogger(NAME).level == logging.NOTSET


@pytest.mark.parametrize(
    ("broker", "operation", "error"),
    [
        ("1", ("root", SET, "LOUD"), 40),
        ("1", ("root", SET, None), 42),
        ("1", ("root", DELETE, None), 42),
        ("1", ("root", APPEND, "INFO"), 42),
        ("1", ("no.such.logger", SET, "INFO"), 40),
        ("2", ("root", SET, "INFO"), 42),
    ],
)
async def test_an_invalid_level_changes_nothing(
    broker: str, operation: tuple[str, int, str | None], error: int
) -> None:
    async with running_node() as node:
        client = await node.connect()
        good = (BROKER, "1", [("log.retention.ms", SET, "5000")])
        told = await alter(client, (LOGGER, broker, [(NAME, SET, "DEBUG"), operation]), good)
        assert [code for code, _ in told] == [error, 0]
        assert logging.getLogger(NAME).level == logging.NOTSET


async def test_resources_without_settings() -> None:
    async with running_node() as node:
        client = await node.connect()
        found, unnamed = await describe(client, (METRICS, "x"), (METRICS, ""))
        assert (found.error_code, found.configs) == (0, [])
        assert unnamed.error_code == 42


async def test_secret_and_unknown_settings_are_not_shown() -> None:
    async with running_node() as node:
        client = await node.connect()
        change = [("a.plug-ins.password", SET, "secret"), ("num.io.threads", SET, "9")]
        assert await alter(client, (BROKER, "1", change), (BROKER, "", change)) == [(0, None)] * 2
        for found in await describe(client, (BROKER, "1"), (BROKER, "")):
            entries = {c.name: c for c in found.configs}
            hidden, shown = entries["a.plug-ins.password"], entries["num.io.threads"]
            assert (hidden.value, hidden.is_sensitive) == (None, True)
            assert all(s.value is None for s in hidden.synonyms)
            assert (shown.value, shown.is_sensitive) == ("9", False)
