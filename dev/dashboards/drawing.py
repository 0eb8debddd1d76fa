"""Draws dashboards in Chromium, and reports what each panel shows."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from dev.dashboards.source import Source
from dev.support.browser import FLAGS, PATIENCE_MS, find_browser
from grafana.boards import BOARDS
from grafana.panels import Dashboard, dashboard_json
from grafana.programs import ROOT

if TYPE_CHECKING:
    from playwright.sync_api import Page

_HERE = Path(__file__).parent
_BUILT = ROOT / ".tools" / "dashboards"
WIDTH, ROW_HEIGHT = 1600, 38
_HTML = '<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="out.css"><div id="root">'


@dataclass(frozen=True)
class Drawn:
    """``values``: of each line, bar or row at the end of the time range. Tiles have a colour."""

    title: str
    text: str
    values: Mapping[str, float]
    colour: str


def build_page() -> Path:
    """Fetch Grafana's libraries if they have changed, and bundle them with ``page.jsx``."""
    if shutil.which("npm") is None:
        raise SystemExit("Grafana's libraries come from npm: install Node.js and npm")
    _BUILT.mkdir(parents=True, exist_ok=True)
    wanted, installed = (_HERE / "package.json").read_text(), _BUILT / "installed.json"
    for name in "package.json", "page.jsx":
        shutil.copy(_HERE / name, _BUILT)
    if not installed.exists() or installed.read_text() != wanted:
        quiet = "--no-audit", "--no-fund", "--loglevel=error"
        subprocess.run(["npm", "install", "--ignore-scripts", *quiet], cwd=_BUILT, check=True)
        installed.write_text(wanted)
    options = (
        "--bundle",
        "--minify",
        "--external:*.ttf",
        "--define:global=window",
        "--log-level=error",
    )
    bundler = _BUILT / "node_modules" / ".bin" / "esbuild"
    subprocess.run([bundler, "page.jsx", "--outfile=out.js", *options], cwd=_BUILT, check=True)
    (_BUILT / "page.html").write_text(f'{_HTML}</div><script src="out.js"></script>')
    return _BUILT / "page.html"


@contextmanager
def opened(html: Path) -> Iterator[Page]:
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=find_browser(), args=FLAGS)
        page = browser.new_page(locale="en-US")
        page.set_default_timeout(PATIENCE_MS)
        page.on("pageerror", lambda error: print(f"error in the page: {error}"))
        page.goto(html.as_uri())
        yield page
        browser.close()


def draw(page: Page, board: Dashboard, prometheus: str, end: int, minutes: int = 0) -> list[Drawn]:
    """Show a dashboard at the Unix time ``end``, by default with its own time range."""
    document, seconds = dashboard_json(board), 60 * (minutes or board.minutes)
    source = Source(prometheus, document, end, seconds)
    panels = [one for top in document["panels"] for one in (top, *top.pop("panels", ()))]
    for panel in panels:
        panel["frames"] = [x for target in panel.get("targets", ()) for x in source.frames(target)]
    rows = max(panel["gridPos"]["y"] + panel["gridPos"]["h"] for panel in panels)
    page.set_viewport_size({"width": WIDTH, "height": rows * ROW_HEIGHT + 8})
    given = json.dumps({"panels": panels, "start": 1000 * (end - seconds), "end": 1000 * end})
    return [Drawn(**one) for one in page.evaluate("text => draw(JSON.parse(text))", given)]


def draw_all(page: Page, prometheus: str, end: int, folder: Path) -> dict[str, list[Drawn]]:
    """Write a picture and a text of each dashboard, and return the panels by its short name."""
    folder.mkdir(parents=True, exist_ok=True)
    found = {}
    for board in BOARDS:
        name = board.uid.removeprefix("pegel-")
        panels = found[name] = draw(page, board, prometheus, end)
        page.screenshot(path=folder / f"{name}.png")
        (folder / f"{name}.txt").write_text("".join(map(_describe, panels)))
    return found


def _describe(panel: Drawn) -> str:
    if panel.colour:
        return f"{panel.title}: {panel.text} ({panel.colour})\n"
    values = ", ".join(f"{name} = {value:.4g}" for name, value in panel.values.items())
    return f"{panel.title}: {panel.text}\n    now: {values or 'nothing'}\n"
