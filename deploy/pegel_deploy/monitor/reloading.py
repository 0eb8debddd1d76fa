"""Gives a running Prometheus the user's rule files whenever they change."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from pegel_deploy.monitor import configuration, own_rules
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch

# An editor may empty a file before it writes the new text, and an empty file is valid.
_SETTLE_SECONDS = 0.3
_RELOAD_SECONDS = 30.0
_METRICS_BYTES = 10_000_000
_LOADED_AT = re.compile(rb"(?m)^prometheus_config_last_reload_success_timestamp_seconds (\S+)")
_REFUSED = "Error reloading config"
_REASON = re.compile(r'msg="loading groups failed".* err="(.*)"')


class Prometheus:
    """The running Prometheus at ``address``, whose configuration is below ``folder``."""

    def __init__(self, processes: Processes, folder: Path, address: str) -> None:
        self._processes, self._folder, self._address = processes, folder, address
        self._copies = (folder / configuration.PROMETHEUS_FILE).with_name(own_rules.FOLDER)

    def load(self, rules: Mapping[str, str]) -> None:
        """Replace the user's rules. If Prometheus refuses any file, it keeps all that it had.

        Raises:
            MonitorError: with the reason.
        """
        try:
            for path in self._copies.glob("*"):
                path.unlink()
            configuration.write(self._folder, configuration.own_rule_files(rules))
        except OSError as error:
            raise MonitorError(f"{error.filename} cannot be written: {error.strerror}") from None
        loaded_at, logged = self._loaded_at(), len(self._processes.output_of("Prometheus"))
        # The HTTP API for reloads stays off: it would let any web page stop Prometheus too.
        self._processes.ask_to_reload("Prometheus")
        deadline = time.monotonic() + _RELOAD_SECONDS
        while time.monotonic() < deadline:
            self._processes.pause()
            if _REFUSED in (said := self._processes.output_of("Prometheus")[logged:]):
                reasons = "; ".join(_REASON.findall(said)) or said.strip()
                # The user has to correct the rule file, not its copy.
                reasons = reasons.replace(str(self._copies), own_rules.FOLDER)
                raise MonitorError(reasons.replace('\\"', '"'))
            if (now := self._loaded_at()) and loaded_at and now != loaded_at:
                return
        raise MonitorError(f"Prometheus has not confirmed them within {_RELOAD_SECONDS:g} s")

    def _loaded_at(self) -> bytes | None:
        found = _LOADED_AT.search(fetch(f"http://{self._address}/metrics", _METRICS_BYTES) or b"")
        return found[1] if found else None


class RuleWatcher:
    """Calls ``load`` once for each change of what ``read`` returns; both raise MonitorError."""

    def __init__(
        self,
        rules: Mapping[str, str],
        load: Callable[[Mapping[str, str]], None],
        read: Callable[[], Mapping[str, str]] = own_rules.read,
    ) -> None:
        self._load, self._read = load, read
        self._seen: Mapping[str, str] | str = rules

    def refresh(self) -> Iterator[str]:
        """Yield a message if the files have changed."""
        if (found := self._rules_or_problem()) == self._seen:
            return
        time.sleep(_SETTLE_SECONDS)
        if self._rules_or_problem() != found:
            return
        self._seen = found
        try:
            if isinstance(found, str):
                raise MonitorError(found)
            self._load(found)
        except MonitorError as error:
            yield f"your changed rules are not loaded, and the previous ones stay: {error.message}"
        else:
            yield f"loaded your changed rules: {own_rules.described(found)}"

    def _rules_or_problem(self) -> Mapping[str, str] | str:
        try:
            return self._read()
        except MonitorError as error:
            return error.message
