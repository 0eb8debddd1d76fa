"""AddOffsetsToTxn (API 25), versions 0 to 4.

Clients understand PRODUCER_FENCED from version 2 on, and TRANSACTION_ABORTABLE from 4 (KIP-890).
"""

from __future__ import annotations

from pegel.protocol.schema import Message, int16, int32, int64, string


class AddOffsetsToTxnRequest(Message):
    transactional_id: str = string("0+", names="transaction")
    producer_id: int = int64("0+")
    producer_epoch: int = int16("0+")
    group_id: str = string("0+", names="group")


class AddOffsetsToTxnResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
