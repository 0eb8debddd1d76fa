"""Starts the shop once for each process of pytest, and repeats its tests in a random order."""

from __future__ import annotations

import os
import random
from collections.abc import Iterator

import pytest

import pegel
from dev.campaigns.shop.application import LIBRARIES, TOPICS, Send, bill, bill_wrongly


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--library", choices=list(LIBRARIES))
    parser.addoption("--rounds", type=int)
    parser.addoption("--order", help="the seed of the tests' order")
    parser.addoption("--broken", action="store_true")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    rounds = range(metafunc.config.option.rounds)
    metafunc.parametrize("count", [1 + number % 5 for number in rounds])


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    random.Random(config.option.order).shuffle(items)


@pytest.fixture(scope="session")
def send(pytestconfig: pytest.Config) -> Iterator[Send]:
    brokers, chosen = os.environ["BROKERS"], pytestconfig.option
    with pegel.Client(brokers) as client:
        for topic in TOPICS:
            client.create_topic(topic, partitions=3)
    with LIBRARIES[chosen.library](brokers, bill_wrongly if chosen.broken else bill) as started:
        yield started
