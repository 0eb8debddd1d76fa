"""Kept consumers without membership that commit a partition which they have not read yet."""

import os

import pytest
from kafka import KafkaConsumer, OffsetAndMetadata, TopicPartition
from kafka.errors import OffsetMetadataTooLargeError

ORDERS, MORE_ORDERS = TopicPartition("orders", 0), TopicPartition("orders", 1)
PAYMENTS = TopicPartition("payments", 0)


@pytest.fixture(scope="class")
def consumer(request):
    kept = KafkaConsumer(
        bootstrap_servers=os.environ["BROKERS"],
        group_id="g",
        client_id=request.cls.__name__,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        fetch_max_wait_ms=20,
    )
    yield kept
    kept.close()


def read(consumer, count):
    while count > 0:
        count -= sum(map(len, consumer.poll(100).values()))


class TestTwoTopics:
    @pytest.mark.parametrize("turn", range(1, 5))  # so that the leaders differ
    def test_a_position_stays_at_the_start_of_the_test(self, kafka, consumer, turn):
        start = 3 * (turn - 1)
        kafka.topic("payments")
        kafka.write("orders", b"1")
        if turn == 1:
            consumer.assign([ORDERS, PAYMENTS])
        read(consumer, 1)
        for _ in range(2):
            consumer.commit()
            assert consumer.committed(ORDERS) == turn
            assert consumer.committed(PAYMENTS) == start
            assert consumer.end_offsets([PAYMENTS]) == {PAYMENTS: start}
        kafka.write("payments", b"1", b"2", b"3")
        read(consumer, 3)
        consumer.commit()
        assert consumer.committed(PAYMENTS) == start + 3

    def test_errors_of_commits_reach_the_consumer(self, kafka, consumer):
        kafka.write("orders", b"1")
        read(consumer, 1)
        consumer.commit()  # although this test has no payments
        assert consumer.committed(ORDERS) == 5
        old, new = OffsetAndMetadata(3, "", -1), OffsetAndMetadata(1, "x" * 5000, -1)
        with pytest.raises(OffsetMetadataTooLargeError):
            consumer.commit({PAYMENTS: old, ORDERS: new})

    def test_an_offset_of_the_users_choice_is_stored(self, kafka, consumer):
        kafka.write("orders", b"1", b"2", b"3")
        kafka.write("payments", b"1", b"2", b"3")
        consumer.commit(dict.fromkeys([ORDERS, PAYMENTS], OffsetAndMetadata(2, "", -1)))
        assert consumer.committed(PAYMENTS) == 2
        consumer.commit({PAYMENTS: OffsetAndMetadata(1, "", -1)})
        assert consumer.committed(PAYMENTS) == 1


class TestSkipping:
    def test_the_consumer_gets_a_position(self, kafka, consumer):
        kafka.topic("orders", partitions=2)
        kafka.write("orders", b"1", b"2", b"3", partition=1)
        consumer.assign([MORE_ORDERS])
        read(consumer, 3)
        assert consumer.position(MORE_ORDERS) == 3

    def test_the_new_end_can_be_committed(self, kafka, consumer):
        kafka.topic("orders", partitions=2)
        kafka.write("orders", b"1", partition=0)
        consumer.pause(MORE_ORDERS)
        consumer.end_offsets([MORE_ORDERS])  # is answered after any fetch that still waits
        kafka.write("orders", b"1", b"2", partition=1)
        consumer.seek_to_end(MORE_ORDERS)
        assert consumer.position(MORE_ORDERS) == 5
        consumer.commit()
        assert consumer.committed(MORE_ORDERS) == 5
