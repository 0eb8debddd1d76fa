"""ListTransactions (API 66), versions 0 to 2 (KIP-664).

Version 1 filters by duration (KIP-994), version 2 by a pattern of ids (KIP-1152).
The tagged fields are Pegel's own: they tell a client whether the brokers' lists are complete.
"""

from __future__ import annotations

from collections.abc import Sequence

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string


class ListTransactionsRequest(Message):
    state_filters: list[str] = array("string", "0+")
    producer_id_filters: Sequence[int] = array("int64", "0+", cheap=True)
    duration_filter: int = int64("1+", -1)
    transactional_id_pattern: str | None = string("2+", None, nullable="2+", names="transactions")
    wants_left_out: bool = boolean("0+", tag=FIRST_OWN_TAG)


class TransactionState(Struct):
    transactional_id: str = string("0+", names="transaction")
    producer_id: int = int64("0+")
    transaction_state: str = string("0+")


class ListTransactionsResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    unknown_state_filters: list[str] = array("string", "0+")
    transaction_states: list[TransactionState] = array(TransactionState, "0+")
    # Partitions of the coordinators' topic that this list omits; those of them that have no leader;
    # and those that this broker leads but has failed to load.
    left_out: list[int] = array("int32", "0+", tag=FIRST_OWN_TAG)
    leaderless: list[int] = array("int32", "0+", tag=FIRST_OWN_TAG + 1)
    failed: list[int] = array("int32", "0+", tag=FIRST_OWN_TAG + 2)
    # Producers that the request names, and whose transactional ids the user may not describe.
    hidden: list[int] = array("int64", "0+", tag=FIRST_OWN_TAG + 3)
    # Tells a broker that leaves nothing out from one that does not know these fields.
    names_left_out: bool = boolean("0+", tag=FIRST_OWN_TAG + 4)
