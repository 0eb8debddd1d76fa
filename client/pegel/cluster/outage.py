"""Logs when no broker responds any more, and when one does again."""

from __future__ import annotations

import logging
from collections.abc import Callable

from pegel.errors import PegelError
from pegel.text.plurals import span

_log = logging.getLogger("pegel.cluster")
# Shorter interruptions are not worth a line: a single broker that is restarted takes as long.
_REPORT_AFTER = 1.0


class Outage:
    """Detects outages from the result of each attempt to reach a broker.

    Args:
        addresses: what to call the cluster in the log.
        on_change: called with the error when an outage is reported, and with ``None`` at its end.
    """

    def __init__(
        self, addresses: str, on_change: Callable[[PegelError | None], object] | None
    ) -> None:
        self._addresses, self._on_change = addresses, on_change
        self._since: float | None = None
        self._reported = False

    def on_failure(self, error: BaseException, now: float) -> None:
        """No broker responded; ``now`` is in seconds, on any clock."""
        if not isinstance(error, PegelError) or not error.retriable:
            return  # callers get it at once
        if self._since is None:
            self._since = now
        if self._reported or now - self._since < _REPORT_AFTER:
            return
        self._reported = True
        _log.warning("%s; trying until one does", error)
        self._tell(error)

    def on_success(self, now: float) -> None:
        """A broker responded."""
        since, self._since = self._since, None
        if self._reported and since is not None:
            self._reported = False
            _log.warning("brokers of %s answer again, after %s", self._addresses, span(now - since))
            self._tell(None)

    def _tell(self, error: PegelError | None) -> None:
        if self._on_change is None:
            return
        try:
            self._on_change(error)
        except Exception:
            _log.exception("on_outage failed")
