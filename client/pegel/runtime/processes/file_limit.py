"""Raises the limit on the number of files and sockets that this process may open."""

from __future__ import annotations

import logging
import resource
import sys

_log = logging.getLogger("pegel.node")

ANY_NUMBER = 1 << 20
OPEN_MAX_OF_MACOS = 10_240


def raise_limit() -> int:
    """Raise the limit on open files as far as allowed, as a JVM does, and return the limit.

    The default soft limit is low for the sake of programs that use ``select``, which Pegel does not
    use.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = hard
    if sys.platform == "darwin" and hard == resource.RLIM_INFINITY:
        # Older versions of macOS refuse an infinite soft limit, and newer versions apply
        # kern.maxfilesperproc instead. The manual of setrlimit(2) advises asking for OPEN_MAX.
        wanted = OPEN_MAX_OF_MACOS if soft == hard else max(soft, OPEN_MAX_OF_MACOS)
    if soft != wanted:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
        except (OSError, ValueError) as error:
            _log.debug("cannot raise the limit of %d open files: %s", soft, error)
        else:
            soft = wanted
    return ANY_NUMBER if soft in (resource.RLIM_INFINITY, -1) else soft
