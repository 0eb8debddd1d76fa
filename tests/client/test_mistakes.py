"""Common mistakes get a short explanation at once."""

from __future__ import annotations

import pytest

import pegel
from pegel import AsyncClient, Client, ClientOptions, TopicPartition
from pegel.config import parse_bootstrap
from pegel.consumer.commits.offsets import next_offsets
from pegel.producer.checks import as_bytes
from pegel.types import as_partition


def test_a_list_of_addresses_is_accepted_as_by_other_clients() -> None:
    assert parse_bootstrap("PLAINTEXT_HOST://a:1, ssl://b") == (("a", 1), ("b", 9092))
    assert parse_bootstrap(["a:1", "b"]) == parse_bootstrap("a:1,b") == (("a", 1), ("b", 9092))
    with pytest.raises(ValueError, match="no bootstrap address"):
        parse_bootstrap([])


@pytest.mark.parametrize("wrong", [9092, None, b"localhost:9092", [("localhost", 9092)]])
def test_an_invalid_address(wrong: str) -> None:
    with pytest.raises(TypeError, match=r"bootstrap must be host:port, .* or a list of these"):
        AsyncClient(wrong)


def test_credentials_as_a_tuple() -> None:
    with pytest.raises(
        TypeError, match=r'credentials must be pegel.Scram512\("alice", .* not tuple'
    ):
        Client(credentials=("alice", "secret"))  # type: ignore[arg-type]


@pytest.mark.parametrize("wrong", [[("t", 0)], "t", ("t", 0, 5), ("t", "0")])
def test_a_partition_that_is_not_a_pair(wrong: object) -> None:
    with pytest.raises(TypeError, match="a partition must be a pair"):
        as_partition(wrong)


@pytest.mark.parametrize("several", [[("t", 0)], {("t", 0)}, (("t", 0), ("t", 1)), []])
def test_partitions_in_one_argument(several) -> None:
    with pytest.raises(TypeError, match=r"an argument of its own, as in pause\(\*partitions\)"):
        AsyncClient().consumer(partitions=[("t", 0), ("t", 1)]).pause(several)


def test_a_partition_with_a_number_that_is_no_int() -> None:
    class Number:  # as in NumPy
        def __index__(self) -> int:
            return 3

    assert as_partition(["t", Number()]) == TopicPartition("t", 3)


def test_committing_what_is_not_a_dict() -> None:
    with pytest.raises(TypeError, match=r"a dict, \{\(topic, partition\): .* not list"):
        next_offsets([TopicPartition("t", 0)])  # type: ignore[arg-type]


def test_a_callback_that_is_not_callable() -> None:
    with pytest.raises(TypeError, match="on_outage must be a function of an error, not 'log'"):
        ClientOptions(on_outage="log")  # type: ignore[arg-type]


def test_an_object_as_a_value() -> None:
    with pytest.raises(TypeError, match=r"a value must be bytes or text, not dict; convert it"):
        as_bytes("value", {"euros": 10})


def test_options_that_are_a_dict() -> None:
    with pytest.raises(TypeError, match=r"options must be pegel.ClientOptions\(…\), not dict"):
        AsyncClient(options={"request_timeout": 1.0})  # type: ignore[arg-type]


def test_topics_as_a_list() -> None:
    with pytest.raises(TypeError, match="give each topic as an argument of its own"):
        AsyncClient().consumer(["orders"])  # type: ignore[arg-type]


@pytest.mark.parametrize("wrong", [("orders", 0), ["orders"]])
def test_partitions_that_are_not_a_list_of_pairs(wrong: list[tuple[str, int]]) -> None:
    with pytest.raises(TypeError, match=r"a partition must be a pair, .* not 'orders'"):
        AsyncClient().consumer(partitions=wrong)


def test_seeking_too_early_or_to_what_is_no_offset() -> None:
    consumer = AsyncClient().consumer("orders", group="g")
    with pytest.raises(KeyError, match=r"not assigned .* yet: call wait_for_assignment\(\) first"):
        consumer.seek(("orders", 0), 5)
    with pytest.raises(TypeError, match="an offset must be an int, not str: '5'"):
        consumer.seek(("orders", 0), "5")  # type: ignore[arg-type]


@pytest.mark.parametrize("name", ["Producer", "Consumer", "AsyncProducer", "AsyncConsumer"])
def test_a_constructor_says_how_to_get_its_object(name):
    with pytest.raises(TypeError, match="comes from a client: use pegel"):
        getattr(pegel, name)("host")
    with pytest.raises(TypeError, match="comes from a client: use pegel"):
        getattr(pegel, name)(bootstrap_servers="host")
