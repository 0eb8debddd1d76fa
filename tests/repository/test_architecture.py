"""The pages about the code stay correct: every name in ``code`` exists, where they say."""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from tests.repository.sources import ROOT, nodes

pytestmark = pytest.mark.ci

SOURCES = ("client", "tools", "controller", "broker", "bench", "deploy", "addons", "dev", "tests")
READMES = [f"{name}/README.md" for name in SOURCES if (ROOT / name / "README.md").exists()]
READMES += sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("addons/*/*/README.md"))
_IDENTIFIER = re.compile(r"[A-Za-z_]\w*")
_PATH = re.compile(r"[\w.-]*/[\w./-]*")
_DECLARATION = re.compile(r"^ *(?:async )?(class|def) (\w+)", re.MULTILINE)
_MEMBER = re.compile(r"([A-Za-z_]\w*)\.([A-Za-z_]\w*)")


def _names(page: str) -> list[str]:
    text = re.sub(r"```.*?```", "", (ROOT / page).read_text(), flags=re.DOTALL)
    return sorted(set(re.findall(r"`([^`]+)`", text)))


@cache
def _paths() -> frozenset[str]:
    found: set[str] = set()
    for source in (*SOURCES, "grafana", "docs"):
        for path in (ROOT / source).rglob("*"):
            if "__pycache__" not in path.parts:
                found.add(str(path.relative_to(ROOT)))
    return frozenset(found)


def _is_path(name: str) -> bool:
    wanted = name.rstrip("/")
    return any(path == wanted or path.endswith("/" + wanted) for path in _paths())


@cache
def _texts() -> dict[Path, str]:
    files = sorted(path for source in SOURCES for path in (ROOT / source).rglob("*.py"))
    return {path: path.read_text() for path in files if path != Path(__file__)}


@cache
def _declaring() -> tuple[dict[str, list[Path]], dict[str, set[str]]]:
    """The files that declare each class, and the functions and classes in modules of each name."""
    classes: dict[str, list[Path]] = {}
    modules: dict[str, set[str]] = {}
    for path, text in _texts().items():
        if path.is_relative_to(ROOT / "tests") or path.is_relative_to(ROOT / "dev"):
            continue
        for kind, name in _DECLARATION.findall(text):
            modules.setdefault(path.stem, set()).add(name)
            if kind == "class":
                classes.setdefault(name, []).append(path)
    return classes, modules


@cache
def _members_of(name: str) -> set[str]:
    """The members of a class, including inherited ones. Only files with such a class are parsed."""
    found: set[str] = set()
    for path in _declaring()[0].get(name, []):
        for node in nodes(path):
            if isinstance(node, ast.ClassDef) and node.name == name:
                found |= _members(node)
                for parent in node.bases:
                    found |= _members_of(ast.unparse(parent))
    return found


def _members(node: ast.ClassDef) -> set[str]:
    found: set[str] = set()
    for inner in ast.walk(node):
        match inner:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                found.add(name)
            case ast.AnnAssign(target=ast.Name(id=name)) | ast.Assign(targets=[ast.Name(id=name)]):
                found.add(name)
            case ast.Attribute(value=ast.Name(id="self"), attr=name):
                found.add(name)
    return found


@cache
def _is_word(word: str) -> bool:
    alone = re.compile(rf"\b{word}\b")
    return any(word in text and alone.search(text) for text in _texts().values())


def _exists(name: str) -> bool:
    classes, modules = _declaring()
    if _is_path(name) or _PATH.fullmatch(name):
        return _is_path(name)
    member = _MEMBER.fullmatch(name)
    if member and member[1] in classes:
        return member[2] in _members_of(member[1])
    if member and member[1] in modules:
        return member[2] in modules[member[1]]
    return all(map(_is_word, _IDENTIFIER.findall(name)))


@pytest.mark.parametrize("page", ["ARCHITECTURE.md", "docs/contributing/extending.md", *READMES])
def test_every_name_in_the_page_exists(page: str) -> None:
    missing = [name for name in _names(page) if not _exists(name)]
    assert not missing, f"{page} names what is nowhere: {missing}"


def test_an_unknown_name_is_detected() -> None:
    assert not _exists("ReplicaManager.no_such_method")
    assert not _exists("handlers/no_such_file.py")
    assert not _exists("noSuchNameAnywhere" + "AtAll")
    assert _exists("OfflineLog.append_as_leader"), "an inherited member"
