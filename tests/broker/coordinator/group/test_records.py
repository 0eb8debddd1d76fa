"""The records of ``__consumer_offsets``, as Apache Kafka 4.3 writes them."""

from __future__ import annotations

import uuid
from collections import Counter
from random import Random

import pytest

from pegel.protocol.partitioning import java_string_hash, partition_for
from pegel_broker.coordinator.group.records import (
    GroupMetadataValue,
    GroupRecord,
    MemberMetadata,
    OffsetCommitValue,
    OffsetRecord,
    group_record,
    offset_record,
    read_record,
)
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import RecordError, decode, encode

TOPIC_ID = uuid.UUID("00112233-4455-6677-8899-aabbccddeeff")
VALUE = OffsetCommitValue(
    offset=258,
    leader_epoch=7,
    metadata="meta",
    commit_timestamp=0x0102030405060708,
    topic_id=TOPIC_ID,
)
GROUP_VALUE = GroupMetadataValue(
    protocol_type="consumer",
    generation=3,
    protocol="range",
    leader="m",
    current_state_timestamp=9,
    members=[
        MemberMetadata(
            member_id="m",
            group_instance_id=None,
            client_id="c",
            client_host="/h",
            rebalance_timeout=1,
            session_timeout=2,
            subscription=b"s",
            assignment=b"a",
        )
    ],
)


def test_an_offset_has_the_same_bytes_as_in_kafka() -> None:
    record = offset_record("g", "t", 1, VALUE)
    assert record.key == bytes.fromhex("0001 0001 67 0001 74 00000001".replace(" ", ""))
    assert record.value == bytes.fromhex(
        "000400000000000001020000000705" + b"meta".hex() + "0102030405060708010010" + TOPIC_ID.hex
    )


def test_an_offset_with_an_expiry_time_is_written_in_version_1() -> None:
    value = OffsetCommitValue(offset=1, metadata="", commit_timestamp=2, expire_timestamp=3)
    record = offset_record("g", "t", 1, value)
    assert record.value == bytes.fromhex("00010000000000000001000000000000000000020000000000000003")


def test_a_group_has_the_same_bytes_as_in_kafka() -> None:
    record = group_record("g", GROUP_VALUE)
    assert record.key == bytes.fromhex("0002000167")
    assert record.value == bytes.fromhex(
        "0003"
        "0008" + b"consumer".hex() + "00000003"
        "0005" + b"range".hex() + "0001"
        "6d"
        "0000000000000009"
        "00000001"
        "0001"
        "6d"
        "ffff"
        "0001"
        "63"
        "0002"
        "2f68"
        "00000001"
        "00000002"
        "00000001"
        "73"
        "00000001"
        "61"
    )


def test_records_are_read_back() -> None:
    found = read_record(offset_record("g", "t", 1, VALUE)._replace(decoded=None))
    assert isinstance(found, OffsetRecord)
    assert (found.group, found.topic, found.partition) == ("g", "t", 1)
    assert found.value == (
        258,
        7,
        "meta",
        VALUE.commit_timestamp,
        -1,
        TOPIC_ID,
        VALUE.commit_timestamp,
        -1,
        -1,
    )
    group = read_record(group_record("g", GROUP_VALUE))
    assert isinstance(group, GroupRecord)
    assert group.value == GROUP_VALUE
    gone = read_record(offset_record("g", "t", 1, None)._replace(decoded=None))
    assert isinstance(gone, OffsetRecord)
    assert gone.value is None


@pytest.mark.parametrize(
    "value",
    [
        VALUE,
        OffsetCommitValue(offset=1, metadata="é", expire_timestamp=3, topic_id=uuid.UUID(int=7)),
        OffsetCommitValue(),
        None,
    ],
)
def test_a_coordinator_applies_what_its_successor_will_read(
    value: OffsetCommitValue | None,
) -> None:
    record = offset_record("g", "t", 1, value)
    assert read_record(record) is record.decoded
    assert read_record(Record(record.key, record.value)) == record.decoded


def test_records_of_older_brokers_are_read() -> None:
    key = offset_record("g", "t", 1, None).key
    value = bytes.fromhex("0000 0000000000000005 0001 6d 0000000000000006")
    found = read_record(Record(key, value))
    assert isinstance(found, OffsetRecord)
    assert found.value is not None
    assert (found.value.offset, found.value.leader_epoch, found.value.metadata) == (5, -1, "m")


def test_offsets_are_read_as_the_generic_decoder_reads_them() -> None:
    """In every version, and also if a byte is damaged or the end is missing."""
    random, key = Random(1), offset_record("g", "t", 1, None).key
    outcomes = Counter()
    for _ in range(5_000):
        version = random.randrange(5)
        value = OffsetCommitValue(
            offset=random.getrandbits(63),
            metadata="é" * random.choice([0, 1, 70]),
            commit_timestamp=random.getrandbits(41),
            leader_epoch=random.randrange(-1, 9) if version >= 3 else -1,
            expire_timestamp=random.randrange(-1, 9) if version == 1 else -1,
            topic_id=uuid.UUID(int=random.choice([0, 7]) if version == 4 else 0),
            log_epoch=random.randrange(-1, 9) if version == 4 else -1,
        )
        data = bytearray(encode(value, version, flexible=version == 4))
        if random.random() < 0.4:
            data[random.randrange(len(data))] = random.choice([0, 1, 2, 17, 128, 255])
        elif random.random() < 0.2:
            del data[random.randrange(len(data)) :]
        try:
            expected = decode(OffsetCommitValue, bytes(data), newest=4, flexible_from=4)
        except RecordError:
            outcomes["refused"] += 1
            with pytest.raises(RecordError):
                read_record(Record(key, bytes(data)))
            continue
        outcomes["read"] += 1
        found = read_record(Record(key, bytes(data))).value
        if data[1] == 1:  # the generic decoder does not know of an id after the last field
            found = found._replace(topic_id=expected.topic_id, log_epoch=-1)
        for name in set(found._fields) - {"reached_timestamp"}:
            assert getattr(found, name) == getattr(expected, name), data
    assert min(outcomes["read"], outcomes["refused"]) > 500


@pytest.mark.parametrize("expires", [-1, 5])
def test_the_log_epoch_is_stored(expires: int) -> None:
    value = OffsetCommitValue(expire_timestamp=expires, topic_id=TOPIC_ID, log_epoch=3)
    key, data, _ = offset_record("g", "t", 1, value)
    found = read_record(Record(key, data)).value
    assert (found.topic_id, found.log_epoch) == (TOPIC_ID, 3)


def test_unknown_record_types_are_ignored() -> None:
    assert read_record(Record(b"\x00\x03\x00\x01g", b"\x00\x00")) is None


@pytest.mark.parametrize(
    "record",
    [
        Record(b"", b""),
        Record(b"\x00\x01\x00\x05g", None),
        Record(b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x01", None),
        Record(b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x01more", None),
        Record(b"\x00\x02\x00\x01g", b"\x00\x03\x00"),
        Record(b"\x00\x02\x00\x01g", b"\x00\x63"),
        Record(b"\x00\x02\x00\x01g", b"\x00\x03" + b"\x00\x00" + b"\x00" * 8 + b"\x7f" * 20),
    ],
)
def test_damaged_records_are_reported(record: Record) -> None:
    with pytest.raises(RecordError):
        read_record(record)


def test_groups_are_on_the_same_partitions_as_in_kafka() -> None:
    # From java.lang.String.hashCode.
    assert java_string_hash("") == 0
    assert java_string_hash("hello") == 99162322
    assert java_string_hash("polygenelubricants") == -(2**31)
    assert java_string_hash("\U0001f30a") == 0xD83C * 31 + 0xDF0A
    assert partition_for("polygenelubricants", 50) == 0
    assert partition_for("hello", 50) == 22
    assert all(0 <= partition_for(f"group-{i}", 50) < 50 for i in range(1_000))
