"""A kept consumer without membership that commits just before it learns that it was rewound."""

import aiokafka
import pytest
from kept_clients import BROKERS, started

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode

ORDERS = aiokafka.TopicPartition("orders", 0)
stored = []  # the group's offset after each such commit


def create():
    consumer = aiokafka.AIOKafkaConsumer(
        bootstrap_servers=BROKERS,
        group_id="g",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
    )
    send = consumer._client.send

    async def send_and_commit(node, request, **options):
        response = await send(node, request, **options)
        if response.API_KEY == ApiKey.FETCH:
            codes = [part[1] for _, parts in response.topics for part in parts]
            if ErrorCode.OFFSET_OUT_OF_RANGE in codes:
                await consumer.commit()  # as the timer of auto-commit may
                stored.append(await consumer.committed(ORDERS))
        return response

    consumer._client.send = send_and_commit
    return consumer


@pytest.fixture(scope="module")
def kept():
    with started(create) as running:
        yield running


@pytest.mark.parametrize(("count", "rewinds"), [(3, 0), (3, 1), (2, 1), (4, 1)])
def test_only_new_positions_are_committed(kafka, kept, count, rewinds):
    consumer, run = kept

    async def read():
        if not consumer.assignment():
            consumer.assign([ORDERS])
        return [(await consumer.getone()).offset for _ in range(count)]

    stored.clear()
    kafka.write("orders", *[b"1"] * count)
    assert run(read()) == list(range(count))
    assert stored == [None] * rewinds
    run(consumer.commit())
    assert run(consumer.committed(ORDERS)) == count
