"""The page says everything in both languages, and says nothing that has no words."""

from __future__ import annotations

import re
from pathlib import Path

import pegel_addons.page.site
import pegel_tools

ASSETS = Path(pegel_addons.page.site.__file__).parent / "assets"
# What the English page takes from the server.
FROM_SERVER = ("cause.", "kind.", "headline.", "problem.", "next.", "error.", "line.", "explain.")


def _keys(language: str) -> set[str]:
    text = (ASSETS / "words" / f"{language}.js").read_text()
    return set(re.findall(r'(?:^  |, )"([\w. -]+)":', text, re.MULTILINE))


def test_both_languages_have_the_same_words() -> None:
    chinese = {key for key in _keys("zh-hant") if not key.startswith(FROM_SERVER)}
    assert chinese == _keys("en")


def test_problems_are_translated_by_the_kinds_that_the_verdict_has() -> None:
    """A kind that was renamed would silently be told in English."""
    packages = ASSETS.parents[2], Path(pegel_tools.__file__).parent
    told = "".join(path.read_text() for package in packages for path in package.rglob("*.py"))
    text = (ASSETS / "words" / "zh-hant.js").read_text()
    kinds = set(re.findall(r'^  "(?:problem|next|headline)\.([^"]+)":', text, re.MULTILINE))
    assert {"no leader", "broker down", "undecided"} <= kinds
    assert {kind for kind in kinds if f'"{kind}"' not in told} == set()


def test_every_word_that_is_asked_for_is_there() -> None:
    known = _keys("en")
    for path in ASSETS.glob("*.js"):
        for key in re.findall(r'\bt\("([^"]+)"', path.read_text()):
            assert key in known or key in _keys("zh-hant"), f"{path.name}: {key}"
