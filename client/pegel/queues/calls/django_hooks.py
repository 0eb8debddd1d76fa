"""Does for a worker and its jobs what Django does for a server and its requests."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from importlib import import_module
from importlib.util import find_spec
from typing import TypeVar

T = TypeVar("T")
_log = logging.getLogger("pegel.worker")


def is_used() -> bool:
    """Whether the program has settings for Django, which it may not have imported yet."""
    if os.environ.get("DJANGO_SETTINGS_MODULE"):
        return "django" in sys.modules or find_spec("django") is not None
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    return settings is not None and bool(settings.configured)


def set_up() -> None:
    """Load Django's applications if necessary, so that their models can be imported."""
    if _needs_set_up():
        import_module("django").setup()


def _needs_set_up() -> bool:
    return is_used() and not import_module("django.apps").apps.ready


def load(import_handler: Callable[[], T]) -> T:
    """Import the user's code, and set Django up.

    The import is tried first, because a module that calls ``django.setup()`` itself may prepare the
    environment from which the settings are read, such as the address of the database.
    """
    try:
        loaded = import_handler()
    except Exception:
        # If the module's own set-up has failed, Django refuses a second one.
        if not _needs_set_up() or import_module("django.apps").apps.loading:
            raise
    else:
        set_up()
        return loaded
    set_up()
    return import_handler()


@contextmanager
def around_call() -> Iterator[None]:
    """Close this thread's broken and expired connections, before and after a plain function."""
    _clean_up()
    try:
        yield
    finally:
        _clean_up()


@contextmanager
def _logging_errors() -> Iterator[None]:
    """A connection that cannot be closed is no reason to repeat a job, or to give one up."""
    try:
        yield
    except Exception:
        _log.exception("Django's connections could not be closed")


@_logging_errors()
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


@_logging_errors()
def _close_all() -> None:
    import_module("django.db").connections.close_all()
    import_module("django.core.cache").close_caches()
