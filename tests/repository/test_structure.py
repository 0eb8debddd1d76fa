"""Design rules that a reviewer would otherwise have to remember.

Import direction, add-ons, purity of cores and the three interfaces to the outside world. A rule is
relaxed by editing the table here, with a reason, never by a comment in the code.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator, Mapping
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from tests.repository.sources import ROOT, files, nodes

pytestmark = pytest.mark.ci

SOURCES = {
    "pegel": ROOT / "client" / "pegel",
    "pegel_tools": ROOT / "tools" / "pegel_tools",
    "pegel_controller": ROOT / "controller" / "pegel_controller",
    "pegel_broker": ROOT / "broker" / "pegel_broker",
    "pegel_bench": ROOT / "bench" / "pegel_bench",
    "pegel_deploy": ROOT / "deploy" / "pegel_deploy",
    "pegel_addons": ROOT / "addons" / "pegel_addons",
}
MAY_IMPORT = {
    "pegel": {"pegel"},
    "pegel_tools": {"pegel", "pegel_tools"},
    "pegel_controller": {"pegel", "pegel_controller"},
    "pegel_broker": {"pegel", "pegel_controller", "pegel_broker"},
    "pegel_bench": {"pegel", "pegel_tools", "pegel_bench"},
    "pegel_deploy": {"pegel", "pegel_tools", "pegel_controller", "pegel_broker", "pegel_deploy"},
    "pegel_addons": set(SOURCES),
}
# Modules next to the folders of a package: only those that users import.
LOOSE = {
    "pegel": {"client", "config", "errors", "formats", "types"},
    "pegel_controller": set(),
    "pegel_broker": set(),
    "pegel_addons": set(),
}
DEPENDENCIES = {
    "aiokafka",
    "avro",
    "click",
    "confluent_kafka",
    "cramjam",
    "crc32c",
    "cryptography",
    "fastavro",
    "google",  # protobuf
    "h11",
    "jsonschema",
    "kazoo",
    "msgpack",
    "msgspec",
    "obstore",
    "opentelemetry",
    "prometheus_client",
    "pytest",
    "re2",
    "referencing",  # with jsonschema
    "rich",
    "uvloop",
    "mypy_extensions",  # for type checkers and the compiler only
    "typing_extensions",  # for type checkers only
}

# Pure cores: no clock, no randomness except an injected generator, no I/O, no concurrency.
PURE_FOLDERS = [
    "controller/pegel_controller/metadata",
    "controller/pegel_controller/control",
    "broker/pegel_broker/coordinator/group",
    "addons/pegel_addons/queues/broker/state",
    "client/pegel/text/parsing",
    "addons/pegel_addons/registry/server/core",
    "client/pegel/protocol/record_batch",
    "client/pegel/protocol/messages",
]
# Any other module is a core if its docstring says so.
SAYS_PURE = re.compile(r"\bPure\b|\b(module|core|code) is pure\b|^The pure\b|\bas (a )?pure\b")
IMPURE_MODULES = {
    "asyncio", "concurrent", "multiprocessing", "os", "select", "selectors", "signal", "socket",
    "subprocess", "tempfile", "threading", "time", "uvloop",
}  # fmt: skip

# The only places that use files, sockets and clocks: the interfaces, and the outermost shells that
# start processes and use terminals.
SEAM_FILES = {
    "client/pegel/runtime/tls/certificates.py",  # OpenSSL reads keys only from files
    "client/pegel/runtime/clock.py",
    "client/pegel/runtime/disks/disk.py",
    "client/pegel/runtime/networks/name_lookup.py",
    "client/pegel/runtime/networks/network.py",
    "client/pegel/runtime/networks/web.py",
}
OUTERMOST = (
    "addons/pegel_addons/fixture/suite/",
    "addons/pegel_addons/queues/bench/",
    "addons/pegel_addons/registry/deploy/",
    "bench/",
    "addons/pegel_addons/page/local/",
    "addons/pegel_addons/registry/local/",
    "deploy/pegel_deploy/local_cluster/",
    "broker/pegel_broker/node/isolation.py",
    "broker/pegel_broker/node/server_command.py",
    "broker/pegel_broker/node/service_manager.py",  # systemd's socket
    "client/pegel/queues/calls/child.py",
    "client/pegel/queues/calls/child_process.py",
    "addons/pegel_addons/backups/cli/command.py",
    "addons/pegel_addons/fixture/cli/command.py",
    "addons/pegel_addons/locks/cli/locked_command.py",
    "addons/pegel_addons/locks/cli/locks_command.py",
    "addons/pegel_addons/registry/server/formats/protoc.py",
    "tools/pegel_tools/cli/",
    "client/pegel/runtime/networks/free_ports.py",
    "client/pegel/runtime/processes/portable_process.py",
    "client/pegel/runtime/processes/process_family.py",
    "client/pegel/runtime/processes/readiness.py",
    "client/pegel/runtime/processes/tether.py",
    "client/pegel/testing/",
    "deploy/",
)
WORLD_MODULES = {"socket", "subprocess", "select", "selectors", "fcntl", "shutil", "tempfile"}

WORLD_CALLS = {
    "asyncio.open_connection", "asyncio.start_server", "io.open", "open", "os.fdopen", "os.open",
    "time.monotonic", "time.sleep", "time.time",
}  # fmt: skip


def _all_sources() -> list[Path]:
    return [p for root in SOURCES.values() for p in files(root)]


def _relative(path: Path) -> str:
    return str(path.relative_to(ROOT))


def _imports(path: Path) -> Iterator[tuple[int, str]]:
    """The line and dotted name of each imported module, also of late imports and for types."""
    for node in nodes(path):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield node.lineno, alias.name
        elif isinstance(node, ast.ImportFrom):
            yield node.lineno, node.module or ""


@pytest.mark.parametrize("package", sorted(SOURCES))
def test_imports_go_one_way_only(package: str) -> None:
    wrong = []
    for path in files(SOURCES[package]):
        for line, name in _imports(path):
            top = name.split(".", maxsplit=1)[0]
            ours = top.startswith("pegel")
            allowed = (
                top in MAY_IMPORT[package]
                if ours
                else (top in sys.stdlib_module_names or top in DEPENDENCIES or top == "__future__")
            )
            if not allowed:
                wrong.append(f"{_relative(path)}:{line} imports {name}")
    assert not wrong, "\n".join(wrong)


def test_nothing_below_the_addons_names_them() -> None:
    """Not even in a string, with which they could be imported or started."""
    below = [
        path for name, root in SOURCES.items() if name != "pegel_addons" for path in files(root)
    ]
    assert [_relative(path) for path in below if "pegel_addons" in path.read_text()] == []


def test_each_addon_has_a_readme() -> None:
    folders = [path.parent for path in SOURCES["pegel_addons"].glob("*/__init__.py")]
    assert folders
    assert [folder.name for folder in folders if not (folder / "README.md").exists()] == []


Graph = Mapping[str, set[str]]


def _modules(name: str, root: Path) -> dict[str, Path]:
    """The files of the package ``name``, by import name."""
    found = {}
    for path in files(root):
        parts = path.relative_to(root).with_suffix("").parts
        found[".".join([name, *(part for part in parts if part != "__init__")])] = path
    return found


def _graph(modules: Mapping[str, Path]) -> Graph:
    """The other modules that each module imports, including late imports and those for types."""
    graph: dict[str, set[str]] = {}
    for name, path in modules.items():
        imported = set()
        for node in nodes(path):
            if isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.module:
                whole = {f"{node.module}.{alias.name}" for alias in node.names}
                imported |= whole & modules.keys()
                if whole - modules.keys():  # something that the module itself defines
                    imported.add(node.module)
        graph[name] = (imported & modules.keys()) - {name}
    return graph


@cache
def _paths() -> dict[str, Path]:
    return {k: v for name, root in SOURCES.items() for k, v in _modules(name, root).items()}


@cache
def _all() -> Graph:
    return _graph(_paths())


def _circle(graph: Graph) -> str | None:
    """One import cycle, in order."""
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return " -> ".join(reversed(error.args[1]))
    return None


def test_modules_do_not_import_each_other_in_a_circle() -> None:
    assert (found := _circle(_all())) is None, f"what each needs belongs below both: {found}"


def _folders(graph: Graph, depth: int) -> Graph:
    """The neighbours that each folder ``depth`` levels below the top imports."""
    folders: dict[str, set[str]] = {}
    for name, imported in graph.items():
        own = _folder(name, depth)
        beside = {
            _folder(other, depth)
            for other in imported
            if _parent(other, depth) == _parent(name, depth)
        }
        folders.setdefault(own, set()).update(beside - {own})
    return folders


def _folder(name: str, depth: int) -> str:
    return ".".join(name.split(".")[: depth + 1])


def _parent(name: str, depth: int) -> str:
    return _folder(name, depth - 1) if depth > 1 else ""


@pytest.mark.parametrize("depth", [0, 1, 2])
def test_folders_do_not_import_each_other_in_a_circle(depth: int) -> None:
    """So that a package can be read from the top down, one folder after another."""
    found = _circle(_folders(_all(), depth))
    assert found is None, f"what each needs belongs below both: {found}"


@pytest.mark.parametrize("depth", [1, 2, 3, 4])
def test_the_tools_do_not_import_each_other_in_a_circle(depth: int) -> None:
    graph = _graph(_modules("dev", ROOT / "dev"))
    found = _circle(graph) or _circle(_folders(graph, depth))
    assert found is None, f"what each needs belongs below both: {found}"


def test_the_tools_do_not_import_tests() -> None:
    wrong = [
        f"{_relative(path)}:{line} imports {name}"
        for path in files(ROOT / "dev")
        for line, name in _imports(path)
        if name.partition(".")[0] == "tests"
    ]
    assert not wrong, "move what both need to dev/support"


@pytest.mark.parametrize("package", sorted(LOOSE))
def test_modules_are_in_folders(package: str) -> None:
    """A module without a folder would bypass the rule above."""
    root = SOURCES[package]
    loose = {path.stem for path in root.glob("[!_]*.py")}
    assert loose == LOOSE[package], "put it into the folder whose job it is"


@pytest.mark.parametrize(
    "back",
    [
        "if TYPE_CHECKING:\n    from shop.till import Till",
        "def late():\n    import shop.till",
        "from shop import till",
    ],
)
def test_an_import_cycle_is_detected(tmp_path: Path, back: str) -> None:
    def shop(name: str, prices: str) -> Graph:
        folder = tmp_path / name
        folder.mkdir()
        (folder / "__init__.py").write_text("")
        (folder / "till.py").write_text("from shop.goods import price")
        (folder / "goods.py").write_text("from shop.prices import PRICES")
        (folder / "prices.py").write_text(prices)
        return _graph(_modules("shop", folder))

    assert _circle(shop("straight", "import decimal")) is None
    found = _circle(shop("round", back))
    assert found is not None
    assert "shop.prices -> shop.till" in found


def _core_files() -> list[Path]:
    found = {
        path for path in _all_sources() if SAYS_PURE.search(ast.get_docstring(nodes(path)[0]) or "")
    }
    for folder in PURE_FOLDERS:
        assert (ROOT / folder).is_dir(), f"{folder} is listed as pure but does not exist"
        found.update(files(ROOT / folder))
    # This file chooses between two pure implementations, once, when it is imported.
    found.remove(ROOT / "client/pegel/protocol/record_batch/kernel/__init__.py")
    return sorted(found)


def test_cores_are_pure() -> None:
    wrong = []
    for path in _core_files():
        imports_random = any(
            alias.name == "random" and alias.asname is None
            for node in nodes(path)
            if isinstance(node, ast.Import)
            for alias in node.names
        )
        for line, name in _imports(path):
            if name.split(".", maxsplit=1)[0] in IMPURE_MODULES:
                wrong.append(f"{_relative(path)}:{line} imports {name}")
        for node in nodes(path):
            if isinstance(node, ast.AsyncFunctionDef | ast.Await):
                wrong.append(f"{_relative(path)}:{node.lineno} is asynchronous")
            # The module `random` is used only for the type of an injected, seeded generator.
            if (
                imports_random
                and isinstance(node, ast.Attribute)
                and isinstance(node.value, ast.Name)
                and node.value.id == "random"
                and node.attr != "Random"
            ):
                wrong.append(f"{_relative(path)}:{node.lineno} uses random.{node.attr}")
            if (
                isinstance(node, ast.Call)
                and isinstance(node.func, ast.Name)
                and node.func.id in {"open", "print", "input"}
            ):
                wrong.append(f"{_relative(path)}:{node.lineno} calls {node.func.id}()")
    assert not wrong, "\n".join(wrong)


def _dotted(node: ast.expr) -> str:
    """The dotted name ``a.b.c`` of an expression; of others, only the last part."""
    parts = []
    while isinstance(node, ast.Attribute):
        parts.append(node.attr)
        node = node.value
    parts.append(node.id if isinstance(node, ast.Name) else "")
    return ".".join(reversed(parts))


def test_only_the_interfaces_access_the_outside_world() -> None:
    wrong = []
    for path in _all_sources():
        name = _relative(path)
        if name in SEAM_FILES or name.startswith(OUTERMOST):
            continue
        for line, module in _imports(path):
            if module.split(".", maxsplit=1)[0] in WORLD_MODULES:
                wrong.append(f"{name}:{line} imports {module}")
        for node in nodes(path):
            if not isinstance(node, ast.Call):
                continue
            call = _dotted(node.func)
            if call in WORLD_CALLS:
                wrong.append(f"{name}:{node.lineno} calls {call}()")
            if call.endswith((".create_connection", ".create_server")):
                wrong.append(f"{name}:{node.lineno} calls {call}()")
    assert not wrong, "\n".join(wrong)


def test_addresses_are_formatted_by_one_function() -> None:
    """``write_address`` knows that IPv6 addresses need brackets."""
    there = SOURCES["pegel"] / "text" / "parsing" / "addresses.py"
    found = [p for root in SOURCES.values() for p in files(root) if "host}:{" in p.read_text()]
    assert found == [there]


def test_every_package_is_typed() -> None:
    for root in SOURCES.values():
        assert (root / "py.typed").exists(), f"{root.name} lacks py.typed"


def test_every_module_has_a_docstring() -> None:
    silent = [
        _relative(path)
        for path in _all_sources()
        if path.name != "__init__.py" and not ast.get_docstring(nodes(path)[0])
    ]
    assert not silent, "\n".join(silent)


def test_every_dependency_has_a_reason() -> None:
    text = (ROOT / "pyproject.toml").read_text()
    declared = text[text.index("\ndependencies = [") : text.index("\n[project.scripts]")]
    lines = [line for line in declared.splitlines() if ">=" in line]
    assert lines
    assert [line for line in lines if "  # " not in line] == []
