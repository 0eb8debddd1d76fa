"""Does for a worker and its jobs what Django does for a server and its requests."""

from __future__ import annotations

import os
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from importlib import import_module
from importlib.util import find_spec


def is_used() -> bool:
    """Whether the program has settings for Django, which it may not have imported yet."""
    if os.environ.get("DJANGO_SETTINGS_MODULE"):
        return "django" in sys.modules or find_spec("django") is not None
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    return settings is not None and bool(settings.configured)


def set_up() -> None:
    """Load Django's applications if necessary, so that their models can be imported."""
    if is_used() and not import_module("django.apps").apps.ready:
        import_module("django").setup()


@contextmanager
def around_call() -> Iterator[None]:
    """Close this thread's broken and expired connections, before and after a plain function."""
    _clean_up()
    try:
        yield
    finally:
        _clean_up()


def _clean_up() -> None:
    if is_used():
        database = import_module("django.db")
        database.reset_queries()
        database.close_old_connections()
        import_module("django.core.cache").close_caches()


@asynccontextmanager
async def around_coroutine() -> AsyncIterator[None]:
    """Give a coroutine's queries their own thread, so that no other job closes their connection."""
    if not is_used():
        yield
        return
    bridge = import_module("asgiref.sync")
    async with bridge.ThreadSensitiveContext():
        try:
            yield
        finally:
            await bridge.sync_to_async(_close_all)()


def _close_all() -> None:
    import_module("django.db").connections.close_all()
    import_module("django.core.cache").close_caches()
