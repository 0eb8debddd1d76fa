"""DeleteTopics (API 20), versions 0 to 6.

Clients understand TOPIC_DELETION_DISABLED from version 3 on. Only from version 5 on can a quota
refuse the request (KIP-599). In version 6, each topic has either a name or an id.
"""

from __future__ import annotations

import uuid

from pegel.protocol.schema import Message, Struct, array, int16, int32, string, uuid_


class DeleteTopicState(Struct):
    name: str | None = string("6+", None, nullable="6+", names="topic")
    topic_id: uuid.UUID = uuid_("6+")


class DeleteTopicsRequest(Message):
    topics: list[DeleteTopicState] = array(DeleteTopicState, "6+")
    topic_names: list[str] = array("string", "0-5", names="topic")
    timeout_ms: int = int32("0+")


class DeletableTopicResult(Struct):
    name: str | None = string("0+", nullable="6+", names="topic")
    topic_id: uuid.UUID = uuid_("6+")
    error_code: int = int16("0+")
    error_message: str | None = string("5+", None, nullable="5+")


class DeleteTopicsResponse(Message):
    throttle_time_ms: int = int32("1+")
    responses: list[DeletableTopicResult] = array(DeletableTopicResult, "0+")
