"""The user's own alerts and recording rules, which Prometheus loads beside Pegel's."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from pegel.text.untrusted_text import decode_text
from pegel_deploy.monitor.processes import MonitorError

FOLDER = "pegel-rules"
_SUFFIXES = {".yml", ".yaml"}


def read(folder: Path = Path(FOLDER)) -> dict[str, str]:
    """Return the text of each rule file by its name; none if there is no such folder.

    Hidden files, such as an editor's, are skipped. Raises MonitorError.
    """
    try:
        paths = sorted(folder.iterdir()) if folder.is_dir() else []
        return {
            path.name: _text_of(path)
            for path in paths
            if path.suffix.lower() in _SUFFIXES and not path.name.startswith(".")
        }
    except OSError as error:
        raise MonitorError(f"{error.filename} cannot be read: {error.strerror}") from None


def _text_of(path: Path) -> str:
    try:
        return decode_text(path.read_bytes(), str(path))
    except UnicodeError as error:
        raise MonitorError(str(error)) from None


def described(rules: Mapping[str, str]) -> str:
    """Name the user's rule files; if there are none, say where they belong."""
    if not rules:
        return f"none; put yours into {FOLDER}/*.yml"
    return ", ".join(f"{FOLDER}/{name}" for name in rules)
