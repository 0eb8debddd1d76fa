"""Serves the page's own files, under names that change with their content."""

from __future__ import annotations

import hashlib
from importlib.resources import files
from importlib.resources.abc import Traversable

from pegel.metrics.http_types import Page

_TYPES = {
    "css": "text/css; charset=utf-8",
    "html": "text/html; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "svg": "image/svg+xml",
}
# Allow scripts, styles and data only from this server, and do not allow other sites to embed the
# page.
_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)
_SAFE = (
    ("content-security-policy", _POLICY),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-resource-policy", "same-origin"),
)
_FOR_EVER = ("cache-control", "public, max-age=31536000, immutable")
_EACH_TIME = ("cache-control", "no-cache")
INDEX = "index.html"


class Files:
    """The files are read once, when the first browser connects."""

    def __init__(self) -> None:
        self._pages: dict[str, Page] = {}

    def page(self, path: str) -> Page | None:
        """``path`` starts with the version that ``index`` refers to."""
        return self._all().get(path)

    def index(self, root: str) -> Page:
        """``root`` is the relative path to the other files."""
        page = self._all()[INDEX]
        return page._replace(body=page.body.replace(b"ROOT/", root.encode()))

    def _all(self) -> dict[str, Page]:
        if not self._pages:
            found = dict(_read(files("pegel_addons.page.site").joinpath("assets"), ""))
            digest = hashlib.sha256()
            for name in sorted(found):
                digest.update(name.encode() + b"\0" + found[name] + b"\0")
            version = digest.hexdigest()[:12]
            index = found.pop(INDEX).replace(b"VERSION", version.encode())
            self._pages = {
                f"{version}/{name}": Page(200, _type(name), body, (*_SAFE, _FOR_EVER))
                for name, body in found.items()
            }
            self._pages[INDEX] = Page(200, _type(INDEX), index, (*_SAFE, _EACH_TIME))
        return self._pages


def _type(name: str) -> str:
    return _TYPES.get(name.rpartition(".")[2], "text/plain; charset=utf-8")


def _read(folder: Traversable, prefix: str) -> list[tuple[str, bytes]]:
    found = []
    for entry in folder.iterdir():
        if entry.is_dir():
            found += _read(entry, f"{prefix}{entry.name}/")
        else:
            found.append((prefix + entry.name, entry.read_bytes()))
    return found
