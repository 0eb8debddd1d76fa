"""StateTransaction (API 20008), version 0: Pegel's own, reads and changes shared state, as in etcd.

If all comparisons hold, the operations in ``success`` are carried out, otherwise those in
``failure``. ``pegel.protocol.shared_state`` has the numbers, and the keys of locks.
"""

from __future__ import annotations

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


class StateComparison(Struct):
    """``value`` is compared if ``target`` is the value, otherwise ``number``."""

    key: str = string("0+")
    target: int = int8("0+")
    operator: int = int8("0+")
    number: int = int64("0+")
    value: bytes | None = bytes_("0+", None, nullable="0+", secret=True)


class StateOperation(Struct):
    """``range_end``: null for one key, "\\0" for all from ``key`` on, else the key to end before.

    ``limit`` (0: none), ``order`` and ``created_before`` (a create revision; 0: any) select the
    entries to get. ``keys_only``: the result has no values, also of entries that change.
    """

    kind: int = int8("0+")
    key: str = string("0+")
    range_end: str | None = string("0+", None, nullable="0+")
    value: bytes = bytes_("0+", secret=True)
    session_id: int = int64("0+")
    limit: int = int32("0+")
    keys_only: bool = boolean("0+")
    order: int = int8("0+")
    created_before: int = int64("0+")


class StateTransactionRequest(Message):
    """``request_id``: up to 64 random bytes. If the outcome of a request is not known, the same one
    can be sent again within 15 s, also to another broker: it is carried out once.

    ``everywhere``: for the new owner of a lock. If a topic demands the lock's token, the response
    comes when no broker accepts an older one any more.

    ``min_revision``: for a restore. A change gets at least this revision, and later ones continue
    from there. It needs Alter on the cluster.

    ``count_hidden``: for a backup, in a request that only reads. It needs Describe on the cluster.
    """

    request_id: bytes = bytes_("0+")
    compares: list[StateComparison] = array(StateComparison, "0+")
    success: list[StateOperation] = array(StateOperation, "0+")
    failure: list[StateOperation] = array(StateOperation, "0+")
    everywhere: bool = boolean("0+")
    min_revision: int = int64("0+", tag=0)
    count_hidden: bool = boolean("0+", tag=1)


class StateEntryData(Struct):
    """``version`` counts the changes of a key since it was created."""

    key: str = string("0+")
    value: bytes = bytes_("0+", secret=True)
    create_revision: int = int64("0+")
    mod_revision: int = int64("0+")
    version: int = int64("0+")
    session_id: int = int64("0+")


class StateResult(Struct):
    """``entries``: those found, before a change. ``count``: also those beyond a limit."""

    count: int = int32("0+")
    entries: list[StateEntryData] = array(StateEntryData, "0+", pre_encoded=True)


class StateTransactionResponse(Message):
    """``revision``: that of the change, or the current one. ``results``: one for each operation.

    ``hidden``: if the request asks, how many values without a session the client may not see.
    """

    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    succeeded: bool = boolean("0+")
    revision: int = int64("0+")
    results: list[StateResult] = array(StateResult, "0+")
    hidden: int = int32("0+", tag=0)
