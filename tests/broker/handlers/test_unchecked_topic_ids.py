"""The gate cannot check the id of an unknown topic, so it stays unknown while a handler waits."""

from __future__ import annotations

from dev.support.node import records, unhurried_node
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS
from pegel_broker.handlers import metadata, produce
from pegel_broker.handlers.context import Request
from tests.broker.handlers.structs import build, column, each


async def answer_while_learning(node, handler, api, fields):
    """The broker knows the topic "old", and learns of "new" after the request has arrived."""
    broker = node.node.broker
    await node.create("old")
    before = broker.image
    await node.create("new")
    message = build(REQUESTS[api], fields([node.topic_id("old"), node.topic_id("new")]))
    after, broker.image = broker.image, before
    answer = handler(Request(broker, message, 13, "client", "127.0.0.1:1"))
    broker.image = after
    return await answer


async def test_a_write_that_takes_turns(monkeypatch):
    def fields(ids):
        topics = [
            {"topic_id": i, "partition_data": [{"records": memoryview(bytearray(records(b"x")))}]}
            for i in ids
        ]
        return {"acks": 1, "timeout_ms": 60_000, "topic_data": topics}

    monkeypatch.setattr(produce, "BATCHES_PER_TURN", 1)
    async with unhurried_node() as node:
        answer = await answer_while_learning(node, produce.produce, ApiKey.PRODUCE, fields)
        errors = [topic.partition_responses[0].error_code for topic in answer.responses]
        assert errors == [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_ID]
        logs = node.node.broker.replicas.logs
        assert [logs.get(name, 0).log_end_offset for name in ("old", "new")] == [1, 0]


async def test_metadata_that_waits_for_a_topic_to_be_created():
    def fields(ids):
        topics = [*({"name": None, "topic_id": i} for i in ids), *each("name", "created")]
        return {"topics": topics, "allow_auto_topic_creation": True}

    async with unhurried_node(auto_create_topics_enable=True) as node:
        answer = await answer_while_learning(node, metadata.metadata, ApiKey.METADATA, fields)
        assert column(answer.topics, "name") == ["old", None, "created"]
        assert answer.topics[1].error_code == ErrorCode.UNKNOWN_TOPIC_ID
