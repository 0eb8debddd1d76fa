"""The core works alone: a copy of the packages without the folder ``addons`` runs a cluster."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

import pegel
from pegel.protocol.api_keys import ApiKey
from pegel.runtime.version import NUMBER
from pegel.testing import ClusterError, LocalCluster
from pegel_bench.chaos.releases import write_metadata
from tests.repository.sources import ROOT, files

pytestmark = [pytest.mark.ci, pytest.mark.process]

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
ENTRY_POINTS = {"console_scripts": PROJECT["project"]["scripts"]} | PROJECT["project"][
    "entry-points"
]
ADDONS = "pegel_addons"
CORE = [
    ROOT / path
    for path in PROJECT["tool"]["hatch"]["build"]["targets"]["wheel"]["packages"]
    if not path.endswith(ADDONS)
]


@pytest.fixture(scope="module")
def core(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the unchanged packages of the core, and their entry points."""
    copy = tmp_path_factory.mktemp("core")
    for package in CORE:
        shutil.copytree(package, copy / package.name)
    # Without this module, Python would find the installed add-ons.
    (copy / "sitecustomize.py").write_text(f"import sys\nsys.modules[{ADDONS!r}] = None\n")
    groups = {
        group: {name: target for name, target in points.items() if ADDONS not in target}
        for group, points in ENTRY_POINTS.items()
    }
    write_metadata(copy, NUMBER, groups)
    return copy


def _run(path: Path, *arguments: str, text: str = "") -> subprocess.CompletedProcess[str]:
    """Run Python with ``path`` before the installed packages, also in its child processes."""
    return subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | {"PYTHONPATH": str(path)},
        cwd=path,
        input=text,
        capture_output=True,
        text=True,
        check=False,
    )


def _python(core: Path, *arguments: str, text: str = "") -> str:
    done = _run(core, *arguments, text=text)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@contextmanager
def _cluster(
    directory: Path, path: Path | None = None
) -> Iterator[tuple[LocalCluster, pegel.Client]]:
    """One broker, which has ``path`` before the installed packages."""
    with pytest.MonkeyPatch.context() as patched:
        if path is not None:
            patched.setenv("PYTHONPATH", str(path))
        with (
            LocalCluster(brokers=1, data_dir=directory) as cluster,
            pegel.Client(cluster.bootstrap) as client,
        ):
            yield cluster, client


def test_a_broker_and_the_commands_work(core: Path, tmp_path: Path) -> None:
    assert f"No module named '{ADDONS}" in _run(core, "-c", f"import {ADDONS}.locks").stderr
    commands = _python(core, "-m", "pegel", "--help")
    assert "\n  produce " in commands
    assert "\n  backup " not in commands
    with _cluster(tmp_path, core) as (cluster, _):

        def command(words: str, text: str = "") -> str:
            return _python(core, "-m", "pegel", *words.split(), "-b", cluster.bootstrap, text=text)

        assert not cluster.page
        command("topics create orders --partitions 1")
        command("produce orders", "one\ntwo\n")
        assert command("consume orders --group billing --exit-at-end") == "one\ntwo\n"
        assert "orders" in command("topics list")
        assert "billing" in command("groups list")
        assert "0 records behind" in command("groups describe billing")
        assert command("cluster health").startswith("healthy")
    assert "this node has no add-ons" in (tmp_path / "node-1/node.log").read_text()


def test_a_registry_is_refused_before_a_cluster_is_created(core: Path, tmp_path: Path) -> None:
    done = _run(core, "-m", "pegel", "up", "--registry", f"--data-dir={tmp_path / 'data'}")
    assert done.returncode == 2
    assert "--registry needs the add-on for the schema registry" in done.stderr
    assert not (tmp_path / "data").exists()


_IMPORT_ALL = """
import importlib, json, sys
print(json.dumps([importlib.import_module(name).__file__ for name in sys.argv[1:]]))
"""


@pytest.mark.long
def test_every_module_of_the_core_can_be_imported(core: Path) -> None:
    modules = [
        ".".join(path.relative_to(core).with_suffix("").parts).removesuffix(".__init__")
        for package in CORE
        for path in files(core / package.name)
        # These are the documented names of the fixture's types.
        if not path.is_relative_to(core / "pegel/testing/suite")
    ]
    found = json.loads(_python(core, "-c", _IMPORT_ALL, *modules))
    assert len(found) == len(modules)
    assert [path for path in found if not Path(path).is_relative_to(core)] == []


@pytest.mark.nightly
def test_the_demo_passes_without_addons(core: Path) -> None:
    """Its exit code is 0 only if nothing was lost, duplicated or reordered."""
    output = _python(core, "-m", "pegel_bench.demo", "--lines", "20000")
    assert "three brokers are ready" in output


_ADVERTISED = """
import json
import pegel_broker.node.node
from pegel_broker.handlers.registry import advertised
print(json.dumps(list(advertised())))
"""


def test_the_apis_of_addons_are_not_advertised(core: Path) -> None:
    keys = set(json.loads(_python(core, "-c", _ADVERTISED)))
    assert {ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.CONSUMER_GROUP_HEARTBEAT} <= keys
    names = {ApiKey(key).name for key in keys}
    assert not {name for name in names if "SHARE" in name or "STATE" in name}
    assert ApiKey.RESTORE_RECORDS not in keys


def _disable(cluster: LocalCluster, feature: str) -> None:
    words = ["cluster", "features", "downgrade", feature, "0", "-b", cluster.bootstrap]
    subprocess.run([sys.executable, "-m", "pegel", *words], check=True)


def test_a_node_does_not_run_without_the_addon_of_its_queues(core: Path, tmp_path: Path) -> None:
    with _cluster(tmp_path) as (cluster, client):
        client.create_topic("jobs", partitions=1)
        client.admin.alter_config("group", "workers", {"share.auto.offset.reset": "earliest"})
        client.send_many("jobs", [b"done"])
        with client.queue("jobs", group="workers") as queue:
            for _ in queue:
                queue.stop()
        client.send("jobs", b"waiting")
        _disable(cluster, "state.version")

    with pytest.raises(ClusterError, match="needs the add-on for queues"), _cluster(tmp_path, core):
        pass

    with _cluster(tmp_path) as (_, client), client.queue("jobs", group="workers") as queue:
        assert next(iter(queue)).value == b"waiting"


def test_a_node_does_not_run_without_the_addon_of_its_locks(core: Path, tmp_path: Path) -> None:
    with _cluster(tmp_path) as (_, client):
        client.state.put("colour", b"blue")

    with pytest.raises(ClusterError, match="needs the add-on for locks"), _cluster(tmp_path, core):
        pass

    with _cluster(tmp_path) as (_, client):
        assert client.state.get("colour").value == b"blue"


def test_a_node_does_not_start_if_a_declared_addon_is_missing(core: Path, tmp_path: Path) -> None:
    shutil.copy(core / "sitecustomize.py", tmp_path)
    done = _run(tmp_path, "-m", "pegel", "server", "--node-id=1", "--data-dir=data", "--check")
    assert done.returncode == 1
    assert "is missing: install Pegel again" in done.stderr
    assert "Traceback" not in done.stderr
