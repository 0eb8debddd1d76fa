"""Lets programs use modules by the names that they had in earlier releases.

``pegel.record.encode`` is ``pegel.protocol.record_batch.encode`` today, and the same module by
either name: in imports, as an attribute, in pickles, in entry points and after ``python -m``. Each
package lists its former names in ``_former_names.py``. Nothing is imported until it is asked for.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Any

_moved: dict[str, str] = {}
_split: dict[str, Sequence[str]] = {}
# Folders that have lost a member, or that took the name of a module.
_changed: set[str] = set()


def install(package: str, moved: Mapping[str, str], split: Mapping[str, Sequence[str]]) -> None:
    """Called last by the ``__init__`` of the package.

    Args:
        moved: today's name of each module, and of each folder with everything in it. A folder
            without a successor has "", and its members have entries of their own.
        split: for each module that has become a folder, the modules there that have its names.
    """
    if not _moved:
        sys.meta_path.insert(0, _Finder())
    _moved.update(moved)
    _split.update(split)
    _changed.update(split, (name.rpartition(".")[0] for name in moved))
    _add_former_members(sys.modules[package], package)


def current_name(name: str) -> str | None:
    """None unless ``name`` is a former one."""
    former = name
    while former and former not in _moved:
        former = former.rpartition(".")[0]
    if not former or (former != name and not _moved[former]):
        return None
    return _moved[former] + name.removeprefix(former)


class _Finder:
    """Comes before Python's own finders: those would load a module a second time."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not name.startswith("pegel"):
            return None
        if name == "pegel_tools":  # an editable install of an earlier release lacks its folder
            tools = os.path.normpath(os.path.join(__file__, "../../../tools"))
            return PathFinder.find_spec(name, [*sys.path, tools])
        now = current_name(name)
        if now is None:
            return self._with_former_members(name, path) if name in _changed else None
        if not now:
            return ModuleSpec(name, _FolderLoader(None), is_package=True)  # type: ignore[arg-type]
        real = find_spec(now)
        if real is None:
            return None
        spec = ModuleSpec(name, _AliasLoader(name, real), origin=real.origin)  # type: ignore[arg-type]
        spec.submodule_search_locations = real.submodule_search_locations
        return spec

    def _with_former_members(self, name: str, path: Sequence[str] | None) -> ModuleSpec | None:
        # Only the later ones: an earlier one may be asking us in the same way.
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path)):
                spec.loader = _FolderLoader(spec.loader)  # type: ignore[assignment]
                return spec
        return None


class _AliasLoader:
    """Gives the module that ``real`` describes."""

    def __init__(self, former: str, real: ModuleSpec) -> None:
        self._former = former
        self._real = real

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_module(self._real.name)
        self._real = module.__spec__ or self._real
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._real  # which importing it has replaced
        if self._former in _changed:
            _add_former_members(module, self._former)

    def get_code(self, name: str) -> CodeType:
        """For ``python -m``."""
        loader: Any = self._real.loader
        code: CodeType = loader.get_code(self._real.name)
        return code


class _FolderLoader:
    """Adds the former members to a folder, after its own loader (if it has one) has run it."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: Any) -> None:
        if self._loader is not None:
            module.__loader__ = module.__spec__.loader = self._loader
            self._loader.exec_module(module)
        _add_former_members(module, module.__name__)


def _add_former_members(folder: ModuleType, former: str) -> None:
    """Makes what was in the folder ``former`` available as attributes of ``folder``."""
    own_lookup = vars(folder).get("__getattr__")

    def lookup(name: str) -> object:
        if f"{former}.{name}" in _moved:
            return import_module(f"{former}.{name}")
        # `from folder import module` tries the attribute first, and must not load anything else.
        if former in _split and not name.startswith("_") and not find_spec(f"{former}.{name}"):
            for part in _split[former]:
                if hasattr(module := import_module(f"{former}.{part}"), name):
                    return getattr(module, name)
        if own_lookup is None:
            raise AttributeError(f"module {folder.__name__!r} has no attribute {name!r}")
        return own_lookup(name)

    vars(folder)["__getattr__"] = lookup
