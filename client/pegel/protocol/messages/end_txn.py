"""EndTxn (API 26), versions 0 to 5.

Clients understand PRODUCER_FENCED from version 2 on, and TRANSACTION_ABORTABLE from 4 (KIP-890).
With version 5, each transaction has its own epoch, and the response names the next one.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, boolean, int16, int32, int64, string


class EndTxnRequest(Message):
    transactional_id: str = string("0+", names="transaction")
    producer_id: int = int64("0+")
    producer_epoch: int = int16("0+")
    committed: bool = boolean("0+")


class EndTxnResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    producer_id: int = int64("5+", -1)
    producer_epoch: int = int16("5+", -1)
