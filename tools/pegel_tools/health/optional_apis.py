"""Handles requests that older brokers do not support."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import TypeVar

T = TypeVar("T")


async def if_supported(answer: Awaitable[T], otherwise: T) -> T:
    """The result of ``answer``, or ``otherwise`` if the brokers are too old."""
    from pegel.errors import UnsupportedFeatureError, UnsupportedVersionError

    try:
        return await answer
    except (UnsupportedFeatureError, UnsupportedVersionError):
        return otherwise
