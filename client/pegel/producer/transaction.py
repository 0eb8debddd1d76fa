"""The ``async with`` block for one transaction."""

from __future__ import annotations

from types import TracebackType
from typing import Any

from pegel.consumer.consumer import Consumer
from pegel.errors import PegelError
from pegel.producer.transactions import FENCED
from pegel.producer.transactor import Transactor


class Transaction:
    """One ``async with producer.transaction():``; committed at the end, aborted by an exception."""

    def __init__(self, transactor: Transactor, consumer: Consumer[Any, Any] | None) -> None:
        self._transactor, self._consumer = transactor, consumer

    async def __aenter__(self) -> None:
        await self._transactor.begin(self._consumer)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        transactor = self._transactor
        await transactor.rest()
        if transactor.is_ended:  # explicitly, inside the block
            return
        if error is None:
            await transactor.commit()
            return
        try:
            await transactor.abort()
        except PegelError as ending:
            if isinstance(error, PegelError) and error.code in FENCED:
                raise ending from error  # the abort's error says more
            if ending is not error:
                error.add_note(f"aborting the transaction failed too: {ending}")
