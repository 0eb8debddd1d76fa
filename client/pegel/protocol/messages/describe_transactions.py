"""DescribeTransactions (API 65), version 0 (KIP-664).

The tagged fields are Pegel's own: a broker asks for the receipts of commit markers, by their keys.
"""

from __future__ import annotations

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, bytes_, int16, int32, int64, string


class MarkerReceipt(Struct):
    key: bytes = bytes_("0+")
    receipt: bytes = bytes_("0+")


class DescribeTransactionsRequest(Message):
    transactional_ids: list[str] = array("string", "0+", names="transaction")
    receipts: list[MarkerReceipt] = array(MarkerReceipt, "0+", tag=FIRST_OWN_TAG)


class TopicData(Struct):
    topic: str = string("0+", names="topic")
    partitions: list[int] = array("int32", "0+")


class TransactionState(Struct):
    error_code: int = int16("0+")
    transactional_id: str = string("0+", names="transaction")
    transaction_state: str = string("0+")
    transaction_timeout_ms: int = int32("0+")
    transaction_start_time_ms: int = int64("0+")
    producer_id: int = int64("0+")
    producer_epoch: int = int16("0+")
    topics: list[TopicData] = array(TopicData, "0+")


class DescribeTransactionsResponse(Message):
    throttle_time_ms: int = int32("0+")
    transaction_states: list[TransactionState] = array(TransactionState, "0+")
    receipts: list[MarkerReceipt] = array(MarkerReceipt, "0+", tag=FIRST_OWN_TAG)
