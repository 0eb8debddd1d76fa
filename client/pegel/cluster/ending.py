"""The rule for closing anything that buffers records, commits or acknowledgements.

At a normal end, everything that is buffered is delivered, or its failure is raised. Closing waits
as long as a delivery may take, and explains a long wait in the log.

An exception, Ctrl-C or a cancellation makes the end a hurried one. Closing then waits only briefly,
and logs what it leaves behind, so that the program's own exception is the one that it gets.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from pegel.errors import PegelError
from pegel.runtime.plurals import span

_log = logging.getLogger("pegel.client")

# Seconds for which a hurried end waits.
SHORT_WAIT = 5.0
# Seconds until a wait is explained in the log, and between two explanations.
_EXPLAIN_AFTER, _EXPLAIN_EVERY = 5.0, 15.0

# Carries the caller's state to the tasks, and to the thread, that close things on its behalf.
hurried: ContextVar[bool | None] = ContextVar("hurried", default=None)


def is_failure(error: BaseException | None) -> bool:
    """Whether ``error`` makes an end a hurried one.

    ``sys.exit(0)`` reports success, and a generator is closed when a loop over it is left.
    """
    if isinstance(error, SystemExit):
        return error.code not in (None, 0)
    return error is not None and not isinstance(error, GeneratorExit)


def is_hurried() -> bool:
    """Whether the current call cleans up after a failure, as in a ``finally`` block."""
    decided = hurried.get()
    return is_failure(sys.exception()) if decided is None else decided


def is_exit_hurried() -> bool:
    """Whether the interpreter is ending because of an exception that nothing has caught."""
    is_interactive = hasattr(sys, "ps1")
    return not is_interactive and is_failure(getattr(sys, "last_value", None))


@contextmanager
def ending(*, in_a_hurry: bool) -> Iterator[None]:
    """Decide what ``is_hurried`` returns within the block, and in the tasks that it starts."""
    token = hurried.set(in_a_hurry)
    try:
        yield
    finally:
        hurried.reset(token)


async def leave_block(
    close: Callable[[], Awaitable[None]], error: BaseException | None, what: str
) -> None:
    """Close ``what`` at the end of a ``with`` block, whose body has raised ``error``."""
    has_failed = is_failure(error)
    try:
        with ending(in_a_hurry=has_failed):
            await close()
    except PegelError as closing:
        if error is None or not has_failed:
            raise
        if closing is not error:
            error.add_note(f"and on closing {what}: {closing}")
            # Nobody sees the notes of a cancellation, of SystemExit, or of an error that is caught.
            _log.error("on closing %s: %s", what, with_notes(closing))


def raise_first(outcomes: Iterable[BaseException | None]) -> None:
    """Raise the first error among the outcomes of several closings; notes name the others."""
    errors = [outcome for outcome in outcomes if outcome is not None]
    for other in errors[1:]:
        if other is not errors[0]:
            errors[0].add_note(f"and also: {with_notes(other)}")
    if errors:
        raise errors[0]


def with_notes(error: BaseException) -> str:
    """The error's message and notes, in one line."""
    return "; ".join([str(error), *getattr(error, "__notes__", ())])


@contextmanager
def explained_wait(waits_for: Callable[[], str], limit: float) -> Iterator[None]:
    """Log what the block is waiting for, if it takes long; it may take ``limit`` seconds."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + limit
    timer: asyncio.TimerHandle

    def explain() -> None:
        nonlocal timer
        timer = loop.call_later(_EXPLAIN_EVERY, explain)
        left = deadline - loop.time()
        if left >= 1:
            _log.warning("closing waits up to %s more for %s", span(round(left)), waits_for())

    timer = loop.call_later(_EXPLAIN_AFTER, explain)
    try:
        yield
    finally:
        timer.cancel()
