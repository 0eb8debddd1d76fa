"""A mark tells its batch from others at the same offsets, and allows for compaction."""

from collections import Counter
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from pegel import BrokerError, TopicPartition
from pegel.batches import Batch
from pegel.cluster.network.pool import FETCH
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import PartitionData
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.protocol.record_batch.batch import write_header
from pegel.runtime.clock import RealClock
from pegel_tools.copying.proof import Bounds, Doubts, Mark, Proof, headers_at, prove
from pegel_tools.copying.settings import keeps_less


def batch(base_offset, values, keys=None, **changed):
    data = encode_batch(values, keys=keys, timestamps=1000, base_offset=base_offset)
    write_header(data, 0, read_header(data)._replace(**changed))
    return Batch(read_header(data), memoryview(data))


@pytest.mark.parametrize(
    ("found", "proof"),
    [
        (batch(5, [b"a", b"b"]), Proof.SAME),
        (batch(5, [b"a", b"b"], partition_leader_epoch=9), Proof.SAME),
        (batch(5, [b"a", b"c"]), Proof.DIFFERENT),
        (batch(4, [b"x", b"a", b"b"]), Proof.DIFFERENT),
        (batch(6, [b"b"]), Proof.DIFFERENT),
        (batch(5, [b"a"], last_offset_delta=1, producer_id=7), Proof.DIFFERENT),
        (batch(5, [b"a"], last_offset_delta=1), Proof.UNKNOWN),  # compacted
        (batch(7, [b"later"]), Proof.UNKNOWN),
        (None, Proof.UNKNOWN),
    ],
)
def test_a_mark_of_records(found, proof):
    assert Mark.of(batch(5, [b"a", b"b"]).header).compare(found) is proof


@pytest.mark.parametrize(
    ("kind", "attributes", "producer_id", "proof"),
    [
        (1, 0x30, 7, Proof.SAME),
        (0, 0x30, 7, Proof.DIFFERENT),  # an abort
        (1, 0x30, 8, Proof.DIFFERENT),
        (1, 0x10, 7, Proof.DIFFERENT),  # an ordinary record
    ],
)
def test_a_mark_of_a_commit(kind, attributes, producer_id, proof):
    key = bytes([0, 0, 0, kind])
    found = batch(5, [bytes(6)], [key], attributes=attributes, producer_id=producer_id)
    assert Mark.of_commit(5, 7).compare(found) is proof


@pytest.mark.parametrize(
    ("copy", "original", "keys"),
    [
        ({"retention.ms": "5"}, {"retention.ms": "-1"}, ["retention.ms"]),
        ({"retention.ms": "-1"}, {"retention.ms": "5"}, []),
        ({"retention.ms": "5"}, {"cleanup.policy": "compact"}, ["cleanup.policy"]),
        ({"retention.ms": "-1"}, {"cleanup.policy": "compact"}, []),
        ({"cleanup.policy": "compact"}, {"cleanup.policy": "delete"}, ["cleanup.policy"]),
    ],
)
def test_settings_that_keep_less(copy, original, keys):
    assert keeps_less(copy, original) == keys


FIRST, SECOND = TopicPartition("t", 0), TopicPartition("t", 1)
LAST = batch(5, [b"a", b"b"])
MARK = Mark.of(LAST.header)
FOUND = PartitionData(records=bytes(batch(5, [b"ends too early"]).data) + LAST.data)


@pytest.fixture
def client(monkeypatch):
    """``fetch`` stands in for the requests to the leader."""
    cluster = Mock(clock=RealClock(), retry_pause=lambda attempts: 0.01 * 2**attempts)
    cluster.options.request_timeout, cluster.metadata.topic = 0.2, AsyncMock()
    monkeypatch.setattr("pegel_tools.copying.proof.fetch_from", fetch := AsyncMock())
    return SimpleNamespace(_cluster=cluster, fetch=fetch)


async def test_a_mark_outside_the_log_needs_no_request(client):
    bounds = {FIRST: Bounds(0, 6, 6), SECOND: Bounds(7, 9, 9)}
    assert await prove(client, dict.fromkeys(bounds, MARK), bounds) == {
        FIRST: Proof.DIFFERENT,
        SECOND: Proof.UNKNOWN,
    }


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        (ErrorCode.NONE, Proof.SAME),  # the first partition has used up the response
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, Proof.SAME),
        (ErrorCode.CORRUPT_MESSAGE, Proof.UNKNOWN),
        (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.TOPIC_AUTHORIZATION_FAILED),
    ],
)
async def test_a_partition_without_records_is_asked_again_unless_that_is_final(
    client, code, expected
):
    answers = {FIRST: FOUND, SECOND: PartitionData(error_code=code)}, {}, {SECOND: FOUND}
    client.fetch.side_effect = [(answer, None) for answer in answers]
    marks = {FIRST: MARK, SECOND: MARK}
    proofs = await prove(client, marks, dict.fromkeys(marks, Bounds(6, 7, 7)))
    assert (proofs[FIRST], getattr(proofs[SECOND], "code", proofs[SECOND])) == (
        Proof.SAME,
        expected,
    )
    *_, wanted, timeout = client.fetch.await_args.args
    asked = wanted[SECOND]
    assert (asked.partition, asked.fetch_offset, asked.partition_max_bytes, timeout) == (
        1,
        6,
        MARK.size,
        0.2,
    )


async def test_only_a_leader_can_say_that_there_is_no_batch(client):
    client.fetch.return_value = {FIRST: PartitionData(), SECOND: FOUND}, None
    assert await headers_at(client, {FIRST: 6, SECOND: 6}) == {SECOND: LAST.header}
    client._cluster.metadata.view.leader.return_value = None
    with pytest.raises(BrokerError) as failure:
        await headers_at(client, {FIRST: 6})
    assert failure.value.code is ErrorCode.LEADER_NOT_AVAILABLE
    assert client._cluster.metadata.request_refresh.call_count > 1


def test_a_log_is_doubted_after_each_new_connection(client):
    client._cluster.pool.opened = opened = Counter()
    client._cluster.metadata.view.partition = lambda _, number: Mock(leader=number, leader_epoch=0)
    doubts = Doubts(client)
    assert doubts.arisen([FIRST]) + doubts.arisen([SECOND]) == [FIRST, SECOND]
    opened[1, FETCH] += 1
    assert doubts.arisen([FIRST, SECOND]) == [SECOND]
