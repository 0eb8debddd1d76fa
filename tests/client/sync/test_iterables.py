"""The caller's iterables run in the caller's thread, and one value is not split in silence."""

import sqlite3
import threading
from contextlib import closing
from itertools import islice

import pytest

import pegel
from tests.client.producer.harness import values_in
from tests.client.sync.served import served

PRODUCERS = {
    "plain": {},
    "serializer": {"value_serializer": bytes},
    "interceptor": {"interceptors": [pegel.ProducerInterceptor()]},
}


@pytest.fixture
def cluster():
    with served() as running:
        running.add_topic("t")
        yield running


@pytest.fixture
def client(cluster):
    with pegel.Client(cluster.bootstrap) as opened:
        yield opened


@pytest.mark.parametrize("sender", ["client", *PRODUCERS])
def test_each_column_may_come_from_a_database_of_this_thread(client, sender):
    with closing(sqlite3.connect(":memory:")) as database:

        def column(convert):
            return (convert(name) for (name,) in database.execute("select 'a' union select 'b'"))

        producer = client if sender == "client" else client.producer(**PRODUCERS[sender])
        producer.send_many(
            "t",
            column(str.encode),
            keys=column(str.encode),
            headers=column(lambda name: [(name, b"")]),
            timestamps=column(lambda _: 1_700_000_000_000),
        )
    with client.consumer("t", offset_reset="earliest") as consumer:
        found = [(one.value, one.key, one.headers, one.timestamp) for one in islice(consumer, 2)]
    assert found == [
        (b"a", b"a", (("a", b""),), 1_700_000_000_000),
        (b"b", b"b", (("b", b""),), 1_700_000_000_000),
    ]


def test_a_generator_may_call_the_client(cluster, client):
    offsets = (b"%d" % client.send("t", b"first").offset for _ in range(1))
    client.producer().send_many_soon("t", offsets).result(60)
    assert values_in(cluster) == [b"first", b"0"]


def test_a_generator_may_change_what_it_has_yielded(cluster, client):
    def rows():
        row = {}
        for row["n"] in range(2):
            yield row

    client.producer(value_serializer=pegel.to_json).send_many("t", rows())
    assert [pegel.from_json(value) for value in values_in(cluster)] == [{"n": 0}, {"n": 1}]


def test_other_calls_read_their_iterables_here_too(client):
    def partitions():
        threads.append(threading.current_thread())
        yield ("t", 0)

    threads = []
    with client.consumer(partitions=partitions()) as consumer:
        consumer.assign(partitions())
        with pytest.raises(pegel.GroupNotFoundError):
            client.admin.group_offsets("g", partitions())
    assert threads == [threading.current_thread()] * 3


class Table:
    """Like a DataFrame of pandas."""

    columns, shape = ("user", "euros"), (1, 2)

    def __iter__(self):
        return iter(self.columns)


@pytest.mark.parametrize(
    ("values", "keys", "says"),
    [
        ({"user": "ann"}, None, r"not dict: write \[value\] .* each of its keys"),
        ("[3]", None, "each of its letters"),
        (Table(), None, "each of its rows"),
        ([1, 2, 3], "bob", r"not str: write \[key\]"),
    ],
)
def test_one_value_in_place_of_a_list_is_refused(client, values, keys, says):
    producer = client.producer(key_serializer=str.encode, value_serializer=pegel.to_json)
    with pytest.raises(TypeError, match=says):
        producer.send_many("t", values, keys=keys)
    assert producer.send_many("t", {"user": "ann"}.values(), keys={"user": 1}.keys()).count == 1


def test_a_column_without_a_serializer_is_still_refused(client):
    with pytest.raises(TypeError, match="give a list or another iterable, not str"):
        client.producer(value_serializer=pegel.to_json).send_many("t", [1, 2, 3], keys="bob")
