"""What a user can do about the errors with which brokers refuse a load."""

from __future__ import annotations

from collections.abc import Iterable

from pegel_bench.load.spec import TOPIC_PREFIX

_DENIED = "AUTHORIZATION_FAILED"
_CLIENTS_ADVICE = "; an administrator can allow"
_ADVICE = {
    "MESSAGE_TOO_LARGE": "send smaller records or batches, or raise the limit with "
    "--topic-config max.message.bytes=BYTES",
    "INVALID_RECORD": "if the topic is compacted, use `pegel bench end-to-end --keys`",
    "NOT_ENOUGH_REPLICAS": "`pegel cluster health` shows why",
}


def with_rights(message: str) -> str:
    """If the message tells of a missing right, end it with the command that grants the rights.

    The client's own advice names one topic or group, but the next run will have other names.
    """
    names = f"'{TOPIC_PREFIX}*'"
    if f"TRANSACTIONAL_ID_{_DENIED}" in message:
        resources = f"--transaction {names}"
    elif f"TOPIC_{_DENIED}" in message or f"GROUP_{_DENIED}" in message:
        resources = f"{names} --group {names}"
    else:
        return message
    return (
        f"{message.partition(_CLIENTS_ADVICE)[0]}; an administrator can allow what the bench "
        f"needs with `pegel rights allow USER all {resources}`"
    )


def with_advice(errors: Iterable[str]) -> str:
    """List the names of errors, each with its remedy if one is known."""
    return with_rights(", ".join(f"{e} ({_ADVICE[e]})" if e in _ADVICE else e for e in errors))
