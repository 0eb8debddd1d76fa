"""Completes the records that a share partition has given up, once their dead letters are written.

The order is what keeps a job from vanishing: the persister learns that it is being archived, its
letter is written, and only then is it complete. The next leader repeats whatever is left, so a job
may have two letters, but never none. Apache Kafka completes it after some failed attempts; here it
waits for as long as it takes.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.leader.dead_letters import DeadLetterError
from pegel_addons.queues.broker.leader.partition import GivenUpRecord, SharePartition

_log = logging.getLogger("pegel.broker")

# Letters in one batch.
LETTERS_MAX = 500
# Seconds between attempts, which double up to the limit.
RETRY_MIN, RETRY_MAX = 0.1, 2.0

Persisted = Callable[[], Awaitable[ErrorCode]]
Write = Callable[[Sequence[GivenUpRecord]], Awaitable[Sequence[GivenUpRecord]]]


class Archiver:
    """Has the dead letters of the share partition ``name`` written, and completes their records.

    Attributes:
        problem: why the last attempt has failed; "" if it has not.
    """

    def __init__(self, name: str) -> None:
        self.problem = ""
        self.task: asyncio.Task[None] | None = None
        self._name = name

    def start(
        self,
        core: SharePartition,
        persisted: Persisted,
        write: Write,
        on_change: Callable[[], None],
    ) -> None:
        """If there is anything to do, and it is not running yet.

        Args:
            persisted: completes when the persister has all changes so far, or with an error.
            write: writes the letters of the first jobs and returns these; raises DeadLetterError.
            on_change: called when records have become complete.
        """
        if self.task is None and core.archiving:
            work = self._archive(core, persisted, write, on_change)
            self.task = asyncio.create_task(work, name="write dead letters")
            self.task.add_done_callback(partial(self._on_done, on_change))

    def _on_done(self, on_change: Callable[[], None], task: asyncio.Task[None]) -> None:
        self.task = None
        if not task.cancelled():
            task.result()  # an unexpected error is logged by the event loop
            on_change()

    async def _archive(
        self,
        core: SharePartition,
        persisted: Persisted,
        write: Write,
        on_change: Callable[[], None],
    ) -> None:
        pause = RETRY_MIN
        while jobs := core.given_up(LETTERS_MAX):
            try:
                # Otherwise, the next leader could deliver a job again that has a dead letter.
                if error := await persisted():
                    raise DeadLetterError(f"the group's state cannot be stored: {error.message}")
                written = await write(jobs)
            except DeadLetterError as failure:
                if str(failure) != self.problem:
                    _log.warning("cannot write the dead letters of %s yet: %s", self._name, failure)
                self.problem = str(failure)
                await asyncio.sleep(pause)
                pause = min(2 * pause, RETRY_MAX)
                continue
            if self.problem:
                _log.info("the dead letters of %s can be written again", self._name)
            self.problem, pause = "", RETRY_MIN
            core.on_archived(written)
            on_change()
