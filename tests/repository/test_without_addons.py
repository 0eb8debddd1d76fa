"""The core works alone: a copy of the source without any add-on runs a cluster."""

from __future__ import annotations

import ast
import json
import os
import shutil
import subprocess
import sys
import textwrap
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

import pegel
from pegel.protocol.api_keys import ApiKey
from pegel.testing import LocalCluster
from tests.repository.sources import ROOT, files

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
PACKAGES = [
    ROOT / path for path in PROJECT["tool"]["hatch"]["build"]["targets"]["wheel"]["packages"]
]
# The pytest fixture is an add-on too; only its documented paths keep it out of `addons`.
FIXTURE = ("pegel/pytest_plugin.py", "pegel/testing/suite")
# It uses add-ons as any program may, and is copied as it is.
PROGRAM = "pegel_bench"


class _WithoutAddOns(ast.NodeTransformer):
    """Removes the lines of add-ons from a module, as somebody would without understanding them.

    Those are the imports from ``addons``, and whatever uses a name that is so imported: an item of
    a list or table, a decorator, a function whose signature does, or else the statement.
    """

    def __init__(self, module: ast.Module) -> None:
        self._names = {
            alias.asname or alias.name
            for node in ast.walk(module)
            if _imports_addon(node)
            for alias in node.names
        }

    def _uses(self, *nodes: ast.AST | None) -> bool:
        return any(
            _imports_addon(part)
            or (isinstance(part, ast.Name) and part.id in self._names)
            or (isinstance(part, ast.Constant) and _is_addon(part.value))
            for node in nodes
            if node is not None
            for part in ast.walk(node)
        )

    def visit_List(self, node: ast.List) -> ast.AST:
        node.elts = [item for item in node.elts if not self._uses(item)]
        return node

    def visit_Dict(self, node: ast.Dict) -> ast.AST:
        kept = [row for row in zip(node.keys, node.values, strict=True) if not self._uses(*row)]
        return ast.Dict([key for key, _ in kept], [value for _, value in kept])

    def visit(self, node: ast.AST) -> ast.AST | None:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            if self._uses(node.args, node.returns):
                return None
            node.decorator_list = [each for each in node.decorator_list if not self._uses(each)]
        node = super().visit(node)
        if isinstance(node, ast.stmt):
            if self._uses(node):
                return None
            if getattr(node, "body", None) == []:
                node.body = [ast.Pass()]
        return node


def _is_addon(module: object) -> bool:
    return isinstance(module, str) and ".addons." in module and " " not in module


def _imports_addon(node: ast.AST) -> bool:
    return isinstance(node, ast.ImportFrom) and _is_addon(f"{node.module}.")


def _without_addons(source: str) -> str:
    if ".addons." not in source:
        return source
    module = ast.parse(source)
    return ast.unparse(_WithoutAddOns(module).visit(module))


def _write_entry_points(copy: Path) -> None:
    """These hide the entry points of the installed distribution, which has the same name."""
    info = copy / "pegel-0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: pegel\nVersion: 0\n")
    lines = []
    for group, points in PROJECT["project"]["entry-points"].items():
        if group.startswith("pegel."):
            lines.append(f"[{group}]")
            lines += [
                f"{name} = {target}" for name, target in points.items() if not _is_addon(target)
            ]
    (info / "entry_points.txt").write_text("\n".join(lines))


@pytest.fixture(scope="module")
def core(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with all packages, without their add-ons."""
    copy = tmp_path_factory.mktemp("core")
    left_out = shutil.ignore_patterns("addons", "__pycache__", "*.so")
    for package in PACKAGES:
        shutil.copytree(package, copy / package.name, ignore=left_out)
        if package.name != PROGRAM:
            for path in files(copy / package.name):
                path.write_text(_without_addons(path.read_text()))
    for name in FIXTURE:
        path = copy / name
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    _write_entry_points(copy)
    return copy


def _python(core: Path, *arguments: str) -> str:
    """Run Python with the copy in place of the installed packages, also in its child processes."""
    done = subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | {"PYTHONPATH": str(core)},
        cwd=core,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.ci
def test_only_the_lines_of_addons_are_removed() -> None:
    before = """
        from shop.addons.gifts import Gift, wrapped
        from shop.goods import Book

        GOODS = [Book, Gift]
        LAZY = {'Book': 'shop.goods', 'Gift': 'shop.addons.gifts'}

        class Till:

            @wrapped
            def sell(self):
                self.sold += 1
                if self.is_generous:
                    self.add(Gift())

            def give(self) -> Gift:
                return self.gifts.pop()
    """
    after = """
        from shop.goods import Book
        GOODS = [Book]
        LAZY = {'Book': 'shop.goods'}

        class Till:

            def sell(self):
                self.sold += 1
                if self.is_generous:
                    pass
    """
    assert _without_addons(textwrap.dedent(before)) == textwrap.dedent(after).strip()


_IMPORT_ALL = """
import importlib, json, sys
print(json.dumps([importlib.import_module(name).__file__ for name in sys.argv[1:]]))
"""


@pytest.mark.long
def test_every_module_of_the_core_can_be_imported(core: Path) -> None:
    modules = [
        ".".join(path.relative_to(core).with_suffix("").parts).removesuffix(".__init__")
        for package in PACKAGES
        if package.name != PROGRAM
        for path in files(core / package.name)
    ]
    found = json.loads(_python(core, "-c", _IMPORT_ALL, *modules))
    assert len(found) == len(modules)
    assert [path for path in found if not Path(path).is_relative_to(core)] == []


@pytest.mark.nightly
@pytest.mark.process
def test_the_demo_passes_without_addons(core: Path) -> None:
    """Its exit code is 0 only if nothing was lost, duplicated or reordered."""
    output = _python(core, "-m", "pegel_bench.demo", "--lines", "20000")
    assert "three brokers are ready" in output


_ADVERTISED = """
import json
import pegel_broker.node.installed
from pegel_broker.handlers.registry import advertised
print(json.dumps(list(advertised())))
"""


@pytest.mark.nightly
def test_the_apis_of_addons_are_not_advertised(core: Path) -> None:
    keys = set(json.loads(_python(core, "-c", _ADVERTISED)))
    assert {ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.CONSUMER_GROUP_HEARTBEAT} <= keys
    names = {ApiKey(key).name for key in keys}
    assert not {name for name in names if "SHARE" in name or "STATE" in name}
    assert ApiKey.RESTORE_RECORDS not in keys


@contextmanager
def _cluster(directory: Path) -> Iterator[tuple[LocalCluster, pegel.Client]]:
    with (
        LocalCluster(brokers=1, data_dir=directory) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        yield cluster, client


@pytest.mark.nightly
@pytest.mark.process
def test_the_progress_of_a_queue_survives_a_run_without_addons(
    core: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with _cluster(tmp_path) as (cluster, client):
        client.create_topic("jobs", partitions=1)
        client.admin.alter_config("group", "workers", {"share.auto.offset.reset": "earliest"})
        with client.producer() as producer:
            producer.send("jobs", b"done")
        with client.queue("jobs", group="workers") as queue:
            for _ in queue:
                queue.stop()
        # A node without the add-on for locks refuses metadata in which they are enabled.
        disable = ["cluster", "features", "downgrade", "state.version", "0"]
        environment = os.environ | {"PEGEL_BOOTSTRAP": cluster.bootstrap}
        subprocess.run([sys.executable, "-m", "pegel", *disable], env=environment, check=True)

    with monkeypatch.context() as patched:
        patched.setenv("PYTHONPATH", str(core))
        with _cluster(tmp_path) as (cluster, client), client.producer() as producer:
            assert not cluster.page, "the copy is what runs"
            producer.send("jobs", b"waiting")

    with _cluster(tmp_path) as (_, client), client.queue("jobs", group="workers") as queue:
        assert next(iter(queue)).value == b"waiting"
