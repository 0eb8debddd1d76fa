"""The user's own rules, scrape jobs and dashboards, which are loaded beside Pegel's."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Mapping
from pathlib import Path

from pegel.text.untrusted_text import decode_text
from pegel_deploy.files import packaged
from pegel_deploy.monitor.processes import MonitorError

KINDS = RULES, JOBS, DASHBOARDS = "pegel-rules", "pegel-jobs", "pegel-dashboards"
_SUFFIXES = {RULES: (".yml", ".yaml"), JOBS: (".yml", ".yaml"), DASHBOARDS: (".json",)}
# The lines of a file of jobs that are no part of its list.
_AROUND_JOBS = re.compile(r"(?m)^(?:(?:---|scrape_configs:)[ \t]*)?(?:#.*)?$")


def read(kind: str, parent: Path = Path()) -> dict[str, str]:
    """Return the text of each file in the folder ``kind`` by its name; none without that folder.

    Hidden files, such as an editor's, are skipped. Raises MonitorError.
    """
    folder = parent / kind
    check = {JOBS: _list_of_jobs, DASHBOARDS: _dashboard}.get(kind, lambda text, _path: text)
    try:
        paths = sorted(folder.iterdir()) if folder.is_dir() else []
        files = {
            path.name: check(decode_text(path.read_bytes(), str(path)), path)
            for path in paths
            if path.suffix.lower() in _SUFFIXES[kind] and not path.name.startswith(".")
        }
    except OSError as error:
        raise MonitorError(f"{error.filename} cannot be read: {error.strerror}") from None
    except UnicodeError as error:
        raise MonitorError(str(error)) from None
    if kind == DASHBOARDS:
        _check_uids(files, folder)
    return files


def _list_of_jobs(text: str, path: Path) -> str:
    """Return the list without indentation, to be appended to Pegel's jobs.

    Only since version 2.43 can Prometheus read jobs from further files.
    """
    jobs = textwrap.dedent(_AROUND_JOBS.sub("", text.replace("\r\n", "\n"))).strip("\n")
    if re.search(r"^[^-\s#]", jobs, re.MULTILINE):
        raise MonitorError(
            f"{path} must have only a list of jobs, each of which begins with `- job_name:`, with "
            "or without the heading `scrape_configs:`"
        )
    return jobs


def _dashboard(text: str, path: Path) -> str:
    """Grafana would only log these mistakes."""
    try:
        board = json.loads(text)
    except ValueError as error:
        raise MonitorError(f"{path} is not JSON: {error}") from None
    if not isinstance(board, dict) or not board.get("title"):
        raise MonitorError(
            f"{path} has no title: export the dashboard as JSON, in the classic model"
        )
    return text


def _check_uids(dashboards: Mapping[str, str], folder: Path) -> None:
    """Grafana stops all updates of dashboards if two of them have the same uid."""
    owners = {Path(name).stem: "one of Pegel's dashboards" for name in packaged("dashboards")}
    for name, text in dashboards.items():
        uid = str(json.loads(text).get("uid") or "")
        if uid and (owner := owners.setdefault(uid, name)) != name:
            raise MonitorError(f'{folder / name} has the "uid" of {owner}: choose another')


def described(kind: str, files: Mapping[str, str]) -> str:
    """Name the user's files; if there are none, say where they belong."""
    if not files:
        return f"none; put yours into {kind}/*{_SUFFIXES[kind][0]}"
    return ", ".join(f"{kind}/{name}" for name in files)


def noun(kind: str) -> str:
    return kind.removeprefix("pegel-")
