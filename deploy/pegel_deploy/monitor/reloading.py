"""Gives a running Prometheus and Grafana the user's own files whenever they change."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from pegel_deploy.monitor import configuration, own_files
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch

# An editor may empty a file before it writes the new text, and an empty file is valid.
_SETTLE_SECONDS = 0.3
_RELOAD_SECONDS = 30.0
_METRICS_BYTES = 10_000_000
_LOADED_AT = re.compile(rb"(?m)^prometheus_config_last_reload_success_timestamp_seconds (\S+)")
_REFUSED = "Error reloading config"
_REASON = re.compile(r'msg="loading groups failed".* err="(.*)"')
_OTHER_REASON = re.compile(r'err=".*parsing YAML file \S+: (.*)"')
# The jobs are parsed as a part of Pegel's file, whose line numbers would mislead.
_LINE_OF_COPY = re.compile(r"(?:\\n *)?line \d+: ")


class Prometheus:
    """The running Prometheus at ``address``, whose configuration is below ``folder``."""

    def __init__(self, processes: Processes, folder: Path, address: str) -> None:
        self._processes, self._folder, self._address = processes, folder, address
        self._copies = folder / configuration.OWN_RULES

    def load_rules(self, rules: Mapping[str, str]) -> None:
        """Replace the user's rules. If Prometheus refuses any file, it keeps all that it had.

        Raises:
            MonitorError: with the reason. OSError.
        """
        before = {path.name: path.read_text("utf-8") for path in self._copies.glob("*")}
        replace_copies(self._folder, configuration.OWN_RULES, rules)
        try:
            self._reload()
        except MonitorError:  # Otherwise, Prometheus would refuse changed jobs too.
            replace_copies(self._folder, configuration.OWN_RULES, before)
            raise

    def load_jobs(self, jobs: Mapping[str, str]) -> None:
        """Like ``load_rules``, for the user's scrape jobs."""
        file = self._folder / configuration.PROMETHEUS_FILE
        before = file.read_text("utf-8")
        file.write_text(configuration.with_own_jobs(before, jobs), "utf-8")
        try:
            self._reload()
        except MonitorError:
            file.write_text(before, "utf-8")
            raise

    def _reload(self) -> None:
        loaded_at, logged = self._loaded_at(), len(self._processes.output_of("Prometheus"))
        # The HTTP API for reloads stays off: it would let any web page stop Prometheus too.
        self._processes.ask_to_reload("Prometheus")
        deadline = time.monotonic() + _RELOAD_SECONDS
        while time.monotonic() < deadline:
            self._processes.pause()
            if _REFUSED in (said := self._processes.output_of("Prometheus")[logged:]):
                reasons = (
                    "; ".join(
                        _REASON.findall(said) or _OTHER_REASON.findall(_LINE_OF_COPY.sub(" ", said))
                    )
                    or said.strip()
                )
                # The user has to correct the rule file, not its copy.
                reasons = reasons.replace(str(self._copies), own_files.RULES)
                raise MonitorError(reasons.replace('\\"', '"'))
            if (now := self._loaded_at()) and loaded_at and now != loaded_at:
                return
        raise MonitorError(f"Prometheus has not confirmed them within {_RELOAD_SECONDS:g} s")

    def _loaded_at(self) -> bytes | None:
        found = _LOADED_AT.search(fetch(f"http://{self._address}/metrics", _METRICS_BYTES) or b"")
        return found[1] if found else None


def replace_copies(folder: Path, subfolder: str, files: Mapping[str, str]) -> None:
    """Raises OSError."""
    for path in (folder / subfolder).glob("*"):
        if path.name not in files:
            path.unlink()
    configuration.write(folder, configuration.below(subfolder, files))


class Watcher:
    """Calls ``load`` once for each change of what ``read`` returns; both raise MonitorError."""

    def __init__(
        self,
        kind: str,
        files: Mapping[str, str],
        load: Callable[[Mapping[str, str]], None],
        read: Callable[[str], Mapping[str, str]] = own_files.read,
    ) -> None:
        self._kind, self._load, self._read = kind, load, read
        self._seen: Mapping[str, str] | str = files

    def refresh(self) -> Iterator[str]:
        """Yield a message if the files have changed."""
        if (found := self._files_or_problem()) == self._seen:
            return
        time.sleep(_SETTLE_SECONDS)
        if self._files_or_problem() != found:
            return
        self._seen = found
        what = f"your changed {own_files.noun(self._kind)}"
        try:
            if isinstance(found, str):
                raise MonitorError(found)
            self._load(found)
        except MonitorError as error:
            yield f"{what} are not loaded, and the previous ones stay: {error.message}"
        except OSError as error:
            yield f"{what} are not loaded: {error.filename} cannot be written: {error.strerror}"
        else:
            yield f"loaded {what}: {own_files.described(self._kind, found)}"

    def _files_or_problem(self) -> Mapping[str, str] | str:
        try:
            return self._read(self._kind)
        except MonitorError as error:
            return error.message
