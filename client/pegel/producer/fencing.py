"""Explains why a producer was fenced, as far as its coordinator knows, and what to do about it."""

from __future__ import annotations

from pegel.cluster.coordinator import Coordinator
from pegel.errors import PegelError, ProducerFencedError
from pegel.producer.idempotence import ProducerIdentity
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    TransactionState,
)
from pegel.text.plurals import span

_TIMEOUT = 2.0


async def explain_fencing(
    coordinator: Coordinator,
    error: PegelError,
    identity: ProducerIdentity,
    *,
    open_for: float,
    timeout: float,
) -> ProducerFencedError:
    """``error`` with a helpful message; asks the coordinator, but only for a moment.

    Args:
        identity: of the producer that was fenced.
        open_for: seconds for which its transaction was open; ``timeout`` is what it was allowed.
    """
    state: TransactionState | None = None
    try:
        response = await coordinator.ask(
            DescribeTransactionsRequest(transactional_ids=[coordinator.name]),
            DescribeTransactionsResponse,
            lambda r: max((s.error_code for s in r.transaction_states), default=0),
            timeout=_TIMEOUT,
        )
        state = next((s for s in response.transaction_states if not s.error_code), None)
    except PegelError:
        pass  # the coordinator does not support the request, or does not authorize us
    explained = ProducerFencedError(
        _in_words(coordinator.name, state, identity, open_for, timeout), error.code
    )
    explained.__cause__ = error
    return explained


def took_too_long(open_for: float, timeout: float) -> str:
    """Why the coordinator aborted a transaction on its own, and what to do about it."""
    return (
        f"it was open for {span(open_for)}, and the brokers abort it after "
        f"transaction_timeout={timeout:g}: raise that timeout, or put less into one transaction"
    )


def _in_words(
    name: str,
    state: TransactionState | None,
    identity: ProducerIdentity,
    open_for: float,
    timeout: float,
) -> str:
    # A time-out bumps the epoch once; a new producer bumps it again, and may have another producer
    # id.
    only_one_on = state is None or (state.producer_id, state.producer_epoch) == (
        identity.producer_id,
        identity.epoch + 1,
    )
    if open_for > timeout and only_one_on:
        return (
            f"the transaction of {name!r} was aborted: {took_too_long(open_for, timeout)}. "
            "Continue with a new producer"
        )
    who = f"another producer with transactional_id={name!r} took over"
    if state is not None and (state.producer_id, state.producer_epoch) != identity:
        who += (
            f" (producer {state.producer_id}, epoch {state.producer_epoch}; this one was "
            f"{identity.producer_id}, epoch {identity.epoch})"
        )
    return (
        f"{who}, so this producer's last transaction is aborted. Stop this producer if the other "
        "one replaces it; otherwise give each producer an id of its own"
    )
