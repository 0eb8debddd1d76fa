"""Modules of earlier releases still work by their old names, however a program refers to them."""

from __future__ import annotations

import pickle
import pkgutil
import subprocess
import sys
from importlib import import_module
from importlib.util import find_spec

import pytest

import pegel
from dev.public_interface.declared import source_files
from dev.public_interface.snapshots import ROOT, read
from pegel import _aliases

pytestmark = pytest.mark.ci

# Internal modules and folders without a successor.
REMOVED = (
    "pegel.producer.frames",  # a hand-written codec; the generated one replaces it
    "pegel.producer.loan",
    "pegel.protocol.record_batch.plain",
    "pegel.protocol.record_batch.repeats",
    "pegel.protocol.record_batch.varied",
    "pegel.protocol.record_batch.walk",
    "pegel_broker.coordinator.state.seats",
    "pegel_broker.log.maintenance",
    "pegel_broker.log.sealing",
    "pegel_broker.log.segments.roll",
    "pegel_broker.log.stored_log",
    "pegel_broker.replication.leader.check_budget",
    # One-off measurements and tools for contributors, which are no longer installed.
    "pegel_bench.aged.building",
    "pegel_bench.aged.checks",
    "pegel_bench.aged.gauges",
    "pegel_bench.aged.history",
    "pegel_bench.aged.report",
    "pegel_bench.aged.trial",
    "pegel_bench.clients",
    "pegel_bench.etcd",
    "pegel_bench.healing",
    "pegel_bench.jobs",
    "pegel_bench.moving",
)
NAMES = {
    "pegel.record.encode": "pegel.protocol.record_batch.encode",
    "pegel.network.connection": "pegel.cluster.network.connection",
    "pegel.seams.clock": "pegel.runtime.clock",
    "pegel.seams": "pegel.runtime",
    "pegel.tls": "pegel.security.tls",
    "pegel.cli.topics": "pegel_tools.cli.topics",
    "pegel.cli.options": "pegel_tools.cli.shared.options",  # moved twice
    "pegel_broker.group.records": "pegel_broker.coordinator.group.records",
}


def _released(section: str) -> list[str]:
    return sorted({name for release in read().values() for name in release[section]})


def _python(*arguments: str) -> str:
    done = subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_every_module_of_a_release_can_be_imported() -> None:
    today = source_files(ROOT)
    lost = []
    for name in _released("modules"):
        if name not in today and not name.startswith(REMOVED):
            try:
                import_module(name)
            except ModuleNotFoundError:
                lost.append(name)
    assert not lost, "add them to _former_names.py of their package, or to REMOVED"
    for name in today.keys() & sys.modules.keys():  # importing sets an attribute of the folder
        folder, _, last = name.rpartition(".")
        member = vars(sys.modules[folder]).get(last) if folder else None
        assert member is None or member.__name__.endswith(last), f"an alias has replaced {name}"
    assert not [name for name in today if _aliases.current_name(name) is not None], "hidden"
    assert not today.keys() & set(REMOVED)


def test_the_entry_points_of_every_release_load() -> None:
    """An editable install keeps them until it is installed again."""
    for point in _released("entry points"):
        assert pkgutil.resolve_name(point)


@pytest.mark.process
def test_an_editable_install_that_does_not_know_the_tools_finds_them() -> None:
    code = f"""
import sys
sys.path = [folder for folder in sys.path if folder != {str(ROOT / "tools")!r}]
from pegel.cli.main import main
main()
"""
    assert "Usage" in _python("-c", code, "topics", "--help")


@pytest.mark.process
@pytest.mark.parametrize("first", ["former", "now"])
def test_a_module_is_the_same_by_its_old_and_new_name(first: str) -> None:
    code = f"""
from importlib import import_module
for former, now in {NAMES}.items():
    names = (former, now) if {first!r} == "former" else (now, former)
    one, other = map(import_module, names)
    assert one is other, names
    assert one.__name__ == one.__spec__.name == now, one.__spec__
"""
    _python("-c", code)


@pytest.mark.process
def test_old_modules_are_attributes_of_their_old_folders() -> None:
    code = """
import pegel.sync, pegel_broker
assert pegel.operations.health.__name__ == "pegel_tools.health.health"
assert pegel.sync.queue.Queue is pegel.Queue
assert pegel_broker.up.up.name == "up"
from pegel.cli import state
from pegel.operations import opentelemetry
assert opentelemetry.OpenTelemetry is pegel.OpenTelemetry
"""
    _python("-c", code)


def test_a_module_that_became_a_folder_keeps_its_names() -> None:
    from pegel.cluster import Cluster
    from pegel_broker.node import Node
    from pegel_controller.config import BROKER_CONFIGS

    assert (Cluster.__name__, Node.__name__) == ("Cluster", "Node")
    assert "log.dirs" in BROKER_CONFIGS


def test_pickles_of_earlier_releases_load() -> None:
    credentials = pegel.Scram256("alice", "secret")
    old = pickle.dumps(credentials, 0).replace(b"pegel.security.", b"pegel.")
    assert b"pegel.credentials" in old
    assert pickle.loads(old) == credentials


@pytest.mark.process
def test_python_runs_a_module_by_its_old_name() -> None:
    assert (
        _python("-m", "pegel_broker.gate.document")
        == (ROOT / "docs/reference/acl-operations.md").read_text()
    )


@pytest.mark.process
def test_the_package_can_be_imported_a_second_time() -> None:
    """As by tools that reload code; there are two finders then."""
    code = """
import sys, pegel
for name in [name for name in sys.modules if name.startswith("pegel")]:
    del sys.modules[name]
import pegel.sync, pegel.tls
"""
    _python("-c", code)


@pytest.mark.process
def test_aliases_load_nothing_until_they_are_used() -> None:
    code = "import sys, pegel.cluster, pegel_broker.node; print(*sys.modules)"
    ours = {name for name in _python("-c", code).split() if name.startswith("pegel")}
    assert {name for name in ours if "._" not in name} == {
        "pegel",
        "pegel.cluster",
        "pegel_broker",
        "pegel_broker.node",
    }


@pytest.mark.parametrize("name", ["pegel.record.no_such", "pegel.operations.no_such"])
def test_names_that_never_existed_are_not_found(name: str) -> None:
    assert find_spec(name) is None
    assert not hasattr(import_module(name.rpartition(".")[0]), "no_such")
