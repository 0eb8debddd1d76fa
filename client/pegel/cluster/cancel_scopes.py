"""Shields a cancelled task's clean-up from further cancellations by anyio, as under FastAPI.

asyncio cancels a task once. anyio cancels it again at every ``await``, until the task has left the
cancelled scope. The client never imports anyio: a program that has scopes has imported it.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import AbstractContextManager, nullcontext, suppress
from math import inf
from typing import Any


def cancelled_once() -> AbstractContextManager[object]:
    """Return a block in which a scope that has already cancelled this task does not do so again.

    Any other cancellation, such as a second ``task.cancel()``, still ends the block.
    """
    anyio: Any = sys.modules.get("anyio")
    if anyio is not None:
        with suppress(RuntimeError):  # the garbage collector closes coroutines outside any loop
            task = asyncio.current_task()
            if task and task.cancelling() and anyio.current_effective_deadline() == -inf:
                shield: AbstractContextManager[object] = anyio.CancelScope(shield=True)
                return shield
    return nullcontext()
