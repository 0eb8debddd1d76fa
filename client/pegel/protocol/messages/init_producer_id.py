"""InitProducerId (API 22), versions 0 to 5.

From version 3 on, a producer can present its id and epoch to get the next epoch. Clients understand
PRODUCER_FENCED from version 4 on, and TRANSACTION_ABORTABLE from 5 (KIP-890).
"""

from __future__ import annotations

from pegel.protocol.schema import Message, int16, int32, int64, string


class InitProducerIdRequest(Message):
    transactional_id: str | None = string("0+", nullable="0+", names="transaction")
    transaction_timeout_ms: int = int32("0+")
    producer_id: int = int64("3+", -1)
    producer_epoch: int = int16("3+", -1)


class InitProducerIdResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    producer_id: int = int64("0+", -1)
    producer_epoch: int = int16("0+")
