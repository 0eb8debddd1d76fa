"""Reads files as people save them, and writes planned ones with the permissions that they need."""

from __future__ import annotations

import json
import secrets
from collections.abc import Mapping
from importlib.resources import files
from pathlib import Path
from typing import Any, TypeVar

from pegel.runtime.disks.disk import RealDisk
from pegel.text.untrusted_text import decode_text
from pegel_deploy.settings import PlanError

T = TypeVar("T")

SECRET, OPEN = 0o600, 0o644
OPTIONS_FILE = "plan.json"


def read(file: Path) -> str:
    """The text of a properties file, or of another small one, with ``\n`` at the end of lines.

    Raises:
        OSError, UnicodeError: the message names the file.
    """
    text = decode_text(RealDisk().read_small(str(file)), str(file))
    return text.replace("\r\n", "\n").replace("\r", "\n")


def read_if_there(file: Path) -> str:
    return read(file) if file.exists() else ""


def save(file: Path, content: str | bytes, mode: int = OPEN) -> None:
    """Replace the file atomically; creates its folder."""
    file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    data = content.encode() if isinstance(content, str) else content
    RealDisk().write_file(str(file), data, mode=mode)


def kept_secret(file: Path) -> str:
    """The secret in the file, which is made on first use."""
    if not file.exists():
        save(file, f"{secrets.token_urlsafe(24)}\n", SECRET)
    return read(file).strip()


def remembered(folder: Path, kind: type[T]) -> T | None:
    """The options of the last run, as the dataclass ``kind``. Raises PlanError."""
    file = folder / OPTIONS_FILE
    if not file.exists():
        return None
    try:
        return kind(**json.loads(read(file)))
    except (TypeError, ValueError) as error:
        raise PlanError(
            f"{file} is damaged, or was written by another command ({error}): restore it from "
            "your copy, or give another --output"
        ) from None


def remember(folder: Path, options: Mapping[str, Any]) -> None:
    """Call this before any file that follows from them, so that an interrupted run can continue."""
    # Without the flags that are off, releases that do not know them can still read the file.
    chosen = {name: value for name, value in options.items() if value is not False}
    save(folder / OPTIONS_FILE, json.dumps(chosen, indent=2) + "\n")


def packaged(folder: str) -> dict[str, str]:
    """Return the texts in a folder below ``grafana``, by file name."""
    home = Path(__file__).with_name("grafana")
    if not home.is_dir():  # Only a wheel has a copy; an editable installation uses the checkout.
        home = Path(__file__).parents[2] / "grafana"
    return {file.name: file.read_text() for file in (home / folder).iterdir()}


def template(name: str) -> str:
    return (files("pegel_deploy") / name).read_text()
