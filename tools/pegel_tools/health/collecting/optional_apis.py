"""Handles requests that older brokers do not support."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from pegel.errors import PegelError

T = TypeVar("T")


async def if_supported(answer: Awaitable[T], otherwise: T) -> T:
    """The result of ``answer``, or ``otherwise`` if the brokers are too old."""
    from pegel.errors import PegelError

    try:
        return await answer
    except PegelError as error:
        if not is_unsupported(error):
            raise
        return otherwise


def is_unsupported(error: PegelError) -> bool:
    from pegel.errors import UnsupportedFeatureError, UnsupportedVersionError

    return isinstance(error, UnsupportedFeatureError | UnsupportedVersionError)
