"""Writes the tables and the plot from the result file; `make docs` runs this."""

from __future__ import annotations

from pathlib import Path

from dev.measure.figures.plot import plot
from dev.measure.figures.result import ROOT, Result
from dev.measure.figures.tables import fill

PAGES = (ROOT / "README.md", ROOT / "docs" / "reference" / "performance.md")
PLOT = ROOT / "docs" / "images" / "ack-modes.svg"


def files(result: Result) -> dict[Path, str]:
    """What each committed file has to hold."""
    pages = {page: fill(page.read_text(encoding="utf-8"), result) for page in PAGES}
    return pages | {PLOT: plot(result)}


def publish() -> None:
    for path, text in files(Result.read()).items():
        path.write_text(text, encoding="utf-8")
        print(path.relative_to(ROOT))


if __name__ == "__main__":
    publish()
