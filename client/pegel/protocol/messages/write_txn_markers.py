"""WriteTxnMarkers (API 27), versions 0 to 2.

The tagged fields are Pegel's own: a coordinator asks for a receipt for each commit marker.
"""

from __future__ import annotations

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import (
    Message,
    Struct,
    array,
    boolean,
    bytes_,
    int8,
    int16,
    int32,
    int64,
    string,
)


class WritableTxnMarkerTopic(Struct):
    name: str = string("0+", names="topic")
    partition_indexes: list[int] = array("int32", "0+")


class WritableTxnMarker(Struct):
    producer_id: int = int64("0+")
    producer_epoch: int = int16("0+")
    transaction_result: bool = boolean("0+")
    topics: list[WritableTxnMarkerTopic] = array(WritableTxnMarkerTopic, "0+")
    coordinator_epoch: int = int32("0+")
    transaction_version: int = int8("2+")


class WriteTxnMarkersRequest(Message):
    markers: list[WritableTxnMarker] = array(WritableTxnMarker, "0+")
    is_from_coordinator: bool = boolean("1+", tag=FIRST_OWN_TAG)


class WritableTxnMarkerPartitionResult(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    receipt_key: bytes = bytes_("1+", tag=FIRST_OWN_TAG)
    receipt: bytes = bytes_("1+", tag=FIRST_OWN_TAG + 1)


class WritableTxnMarkerTopicResult(Struct):
    name: str = string("0+", names="topic")
    partitions: list[WritableTxnMarkerPartitionResult] = array(
        WritableTxnMarkerPartitionResult, "0+"
    )


class WritableTxnMarkerResult(Struct):
    producer_id: int = int64("0+")
    topics: list[WritableTxnMarkerTopicResult] = array(WritableTxnMarkerTopicResult, "0+")


class WriteTxnMarkersResponse(Message):
    markers: list[WritableTxnMarkerResult] = array(WritableTxnMarkerResult, "0+")
