"""ConfirmStored (API 20013), version 0: a follower tells its leader how far it has synced.

Only Pegel has this API. A follower fetches on while it syncs, and such a fetch names the offset up
to which the partition is stored. This request raises that offset in the follower's fetch session.
The leader sends no response.
"""

from __future__ import annotations

import uuid

from pegel.protocol.schema import Message, Struct, array, int16, int32, int64, uuid_


class StoredPartition(Struct):
    partition: int = int32("0+")
    stored_offset: int = int64("0+")


class StoredTopic(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[StoredPartition] = array(StoredPartition, "0+")


class ConfirmStoredRequest(Message):
    replica_id: int = int32("0+", -1)
    replica_epoch: int = int64("0+", -1)
    session_id: int = int32("0+")
    topics: list[StoredTopic] = array(StoredTopic, "0+")


class ConfirmStoredResponse(Message):
    """Sent only to a client that is no follower."""

    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
