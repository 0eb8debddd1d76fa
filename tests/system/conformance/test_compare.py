"""Converting responses to data, and comparing two of them, without a server."""

from __future__ import annotations

from dev.conformance.compare import Reason, differences, explained, idle
from dev.conformance.names import Clock, Names
from dev.conformance.records import build_records, show_records
from dev.conformance.report import Told
from dev.conformance.schema_data import build, show
from pegel.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from pegel.protocol.messages.fetch import FetchRequest

NOW = 1_800_000_000_000


def names() -> Names:
    return Names("cf0000-0001-", Clock(NOW), [7, 9])


def test_list_members_with_names_can_be_converted_both_ways() -> None:
    data = {
        "topics": {
            "$a": {"num_partitions": 2, "configs": {"retention.ms": {"value": "1"}}},
            "$b": {"assignments": {0: {"broker_ids": ["$broker2", "$broker1"]}}},
        }
    }
    message = build(CreateTopicsRequest, data, 7, names())
    assert [topic.name for topic in message.topics] == ["cf0000-0001-a", "cf0000-0001-b"]
    assert message.topics[1].assignments[0].broker_ids == [9, 7]
    assert show(message, 7, names()) == data
    short = {"topics": {"$a": {"num_partitions": 2, "configs": {"retention.ms": 1}}}}
    assert build(CreateTopicsRequest, short, 7, names()).topics == message.topics[:1]


def test_a_topic_is_requested_by_the_id_from_an_earlier_response() -> None:
    known = names()
    answer = build(CreateTopicsResponse, {"topics": {"$a": {"topic_id": 5}}}, 7, known)
    assert show(answer, 7, known) == {"topics": {"$a": {"topic_id": "$a.id"}}}
    asked = {"topics": {"$a": {"partitions": {0: 3}}}}
    assert build(FetchRequest, asked, 13, known).topics[0].topic_id.int == 5
    assert show(build(FetchRequest, asked, 13, known), 13, known)["topics"].keys() == {"$a"}


def test_records_and_their_timestamps_can_be_converted_both_ways() -> None:
    known = names()
    records = [{"key": "k", "value": "v", "timestamp": "now-5"}, "x*100"]
    said = {"codec": "gzip", "leader_epoch": 0, "records": records}
    assert show_records(build_records(said, known), known) == [
        {
            "offset": 0,
            "records": [{"key": "k", "value": "v"}, "x*100"],
            "timestamps": ["now-5", "now"],
            "attributes": ["gzip"],
        }
    ]


def test_a_difference_has_a_reason_or_is_reported_once_with_its_command() -> None:
    kafka = [{"Metadata": {"topics": {"$a": {"error_code": "X"}, "$b": {"name": 1}}}}]
    pegel = [{"Metadata": {"topics": {"$a": {}, "$b": {"name": 2}}}}]
    found = differences("area/Metadata/a title", 3, kafka, pegel)
    assert [d.where for d in found] == [
        "Metadata: topics.$a.error_code",
        "Metadata: topics.$b.name",
    ]
    known = [Reason("why", "rare", "", (("area/*", "*.name"), ("area/*", "*.gone")))]
    with_reason, without = explained(found, known)
    assert with_reason == {"why": found[1:]}
    assert without == found[:1]
    assert idle(found, known) == ["why: area/*: *.gone"]
    told = Told()
    (block,) = told.blocks(without)
    assert "topics.$a.error_code   Kafka: X   Pegel: —" in block
    assert "make conformance ONLY='area/Metadata/a title'" in block
    assert told.blocks(without) == []
