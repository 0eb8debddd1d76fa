"""Commands that delete several things: what can be deleted is, whatever happens to the others."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable, Sequence

from pegel_tools.cli.options import explain
from pegel_tools.cli.output import echo, print_json


async def delete_each(
    kind: str, names: Sequence[str], delete: Callable[[str], Awaitable[None]], *, as_json: bool
) -> None:
    """Report each deletion, and each error; exits with code 1 if there was one.

    If the cluster does not respond, the others are not tried: each would take as long.
    """
    from pegel.errors import AuthenticationError, BrokerError, NoControllerError

    deleted: list[str] = []
    for name in names:
        try:
            await delete(name)
        except (AuthenticationError, NoControllerError):
            raise
        except BrokerError as error:
            echo(f"pegel: {explain(error)}", err=True)
            continue
        deleted.append(name)
        if not as_json:
            echo(f"deleted {kind} {name}")
    if as_json:
        print_json({"deleted": deleted})
    if len(deleted) < len(names):
        sys.exit(1)
