"""Builds the manual as a site with Zensical, and fails on any broken link: ``make tool NAME=site``.

The pages are written to be read in the repository, so they link to files outside ``docs``. The
generator gets a copy of them that includes those files. The index decides the navigation.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
_HERE = Path(__file__).parent
# Code blocks are matched first, so that they stay as they are.
_CODE = r"(?ms)(?P<code>^ *```.*?^ *```)"
_LINK = re.compile(_CODE + r"|(?<=\]\()(?P<path>[\w./-]+)(?=[#)])")
# Forges accept this indentation, but Python-Markdown needs four spaces.
_NESTED_ITEM = re.compile(_CODE + r"|^ {2,3}(?=- )")
_SHOWN_BY_BROWSERS = {".md", ".svg", ".png", ".webp"}


def parts() -> dict[str, list[Path]]:
    """The pages that the index names under each of its headings."""
    sections = (DOCS / "index.md").read_text().split("\n## ")[1:]
    found = {text.partition("\n")[0]: _linked(text, DOCS) for text in sections}
    others = sorted(set((DOCS / "contributing").glob("*.md")) - set(found["Contributing"]))
    found["Contributing"] += others
    return found


def _linked(text: str, folder: Path) -> list[Path]:
    paths = (link["path"] for link in _LINK.finditer(text) if link["path"])
    return list(dict.fromkeys((folder / path).resolve() for path in paths))


def _place(file: Path) -> Path:
    """Where a file of the repository is on the site. Source files are served as plain text."""
    is_inside = file.is_relative_to(DOCS)
    place = file.relative_to(DOCS) if is_inside else "repository" / file.relative_to(ROOT)
    if file.suffix in {*_SHOWN_BY_BROWSERS, ".txt"}:
        return place
    return place.with_name(f"{place.name}.txt")


def _relinked(page: Path) -> str:
    def replace(link: re.Match[str]) -> str:
        if not link["path"]:
            return link[0]
        target = (page.parent / link["path"]).resolve()
        if not target.is_file():
            sys.exit(f"{page.relative_to(ROOT)} links to {link['path']}, which is not a file")
        return os.path.relpath(_place(target), _place(page).parent)

    return _LINK.sub(replace, page.read_text())


def _copy_pages(folder: Path) -> None:
    """All pages, and everything that can be reached from them."""
    waiting = sorted(DOCS.rglob("*.md"))
    while waiting:
        file = waiting.pop()
        copy = folder / _place(file)
        if copy.exists():
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".md":
            copy.write_text(_NESTED_ITEM.sub(lambda item: item["code"] or "    ", _relinked(file)))
            waiting += _linked(file.read_text(), file.parent)
        else:
            shutil.copyfile(file, copy)


def _navigation() -> list[dict[str, object]]:
    navigation: list[dict[str, object]] = [{"Index": "index.md"}]
    listed: set[Path] = set()
    for title, pages in parts().items():
        places = [str(_place(page)) for page in pages if page not in listed]
        listed.update(pages)
        navigation.append({title: places if len(places) > 1 else places[0]})
    return navigation


def build(target: Path) -> None:
    """Replaces the folder ``target``."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        _copy_pages(folder / "docs")
        for asset in "site.css", "site.js":
            shutil.copyfile(_HERE / asset, folder / "docs" / asset)
        settings = (_HERE / "site.yml").read_text()
        (folder / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(_navigation())}\n")
        command = [sys.executable, "-m", "zensical", "build", "--strict"]
        if subprocess.run(command, cwd=folder, check=False).returncode:
            sys.exit("the site was not built")
        shutil.rmtree(target, ignore_errors=True)
        shutil.move(folder / "site", target)


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__).parse_args()
    build(ROOT / "site")
    print("To read it: python3 -m http.server --bind 127.0.0.1 --directory site")
