"""Commands that delete several things: what can be deleted is, whatever happens to the others."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING

from pegel_tools.cli.shared.near_names import with_near_name
from pegel_tools.cli.shared.options import explain
from pegel_tools.cli.shared.output import echo, print_json

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel_tools.dry_run.topic_changes import Loss

_AT_ONCE = 100
# A name, and why it was not deleted.
Deletion = tuple[str, Exception | None]


async def each_by_itself(
    names: Sequence[str], delete: Callable[[str], Awaitable[object]]
) -> AsyncIterator[Deletion]:
    """Delete with one call for each name; several calls run at a time.

    If the cluster does not respond, the others are not tried: each would take as long.
    """
    from pegel.errors import BrokerError, PegelError

    async def attempt(name: str) -> Deletion:
        try:
            await delete(name)
        except PegelError as error:
            return name, error
        return name, None

    for first in range(0, len(names), _AT_ONCE):
        done = await asyncio.gather(*map(attempt, names[first : first + _AT_ONCE]))
        # An error that ends the command comes last, so that it hides no deletion.
        for one in sorted(done, key=lambda one: not isinstance(one[1], BrokerError | None)):
            yield one


async def report_deletions(
    kind: str,
    deletions: AsyncIterator[Deletion],
    *,
    as_json: bool,
    client: AsyncClient | None = None,
    execute: bool = True,
    losses: Mapping[str, Loss] = MappingProxyType({}),
    absent: tuple[type[Exception], ...] = (),
) -> None:
    """Report each deletion, and each error; exits with code 1 if there was one.

    Args:
        client: looks for the near name, if the first error is about a missing topic or group.
        execute: False for a preview, in which the names were only checked.
        losses: in a preview, the records that would go with each name.
        absent: errors that mean that there is nothing to delete, and are no failure.
    """
    from pegel.errors import AuthenticationError, BrokerError, NoControllerError

    deleted: list[str] = []
    has_failed = False
    async for name, refusal in deletions:
        try:
            if refusal is not None:
                raise refusal
        except (AuthenticationError, NoControllerError):
            raise
        except absent:
            echo(f"pegel: there is no {kind} {name}", err=True)
            continue
        except BrokerError as error:
            message = explain(error)
            if client is not None and not has_failed:
                message = await with_near_name(client, message)
            has_failed = True
            echo(f"pegel: {message}", err=True)
            continue
        deleted.append(name)
        if not as_json:
            loss = f" with {losses[name]}" if name in losses else ""
            echo(f"{'deleted' if execute else 'would delete'} {kind} {name}{loss}")
    if as_json:
        preview: dict[str, object] = {"deleted": [], "executed": False, "would_delete": deleted}
        if losses:
            preview["deletes"] = {name: loss._asdict() for name, loss in losses.items()}
        print_json({"deleted": deleted, "executed": True} if execute else preview)
    elif deleted and not execute:
        echo("nothing was changed; run it with --execute to do it")
    if has_failed:
        sys.exit(1)
