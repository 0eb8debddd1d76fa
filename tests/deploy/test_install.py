"""The decisions of `install.sh`, on a host whose systemd and cluster follow a script.

`make hosts SYSTEMD=1` runs it on hosts with a real systemd.
"""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from pegel_deploy.install import read_settings
from pegel_tools.health.config_mismatch import settings_problems
from pegel_tools.health.problem import document
from tests.deploy.fake_host import HOSTS, FakeHost, run_pegel

ONE_IS_DOWN = {"health": "degraded", "can_lose": [], "problems": [{"text": "broker 3 is down"}]}


def _plan(host: FakeHost, *words: str, setting: str = "") -> None:
    if setting:
        (host.plan / "cluster.properties").write_text(setting)
    done = run_pegel("deploy", "plan", *words, "--output", str(host.plan))
    assert done.exit_code == 0, done.output


@pytest.fixture
def empty(tmp_path: Path) -> FakeHost:
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    _plan(host, *HOSTS)
    return host


@pytest.fixture
def host(empty: FakeHost) -> FakeHost:
    """With a running node and its data."""
    assert empty.install() == ""
    (empty.root / "var/lib/pegel/log/orders-0").mkdir(parents=True)
    shutil.copy(_installed(empty), empty.root / "var/lib/pegel/log/meta.properties")
    return empty


def _installed(host: FakeHost) -> Path:
    return host.root / "etc/pegel/server.properties"


def _add(file: Path, line: str) -> None:
    file.write_text(f"{file.read_text()}{line}\n")


@pytest.mark.ci
@pytest.mark.parametrize("listening", [set(), {"h2"}])
def test_the_first_hosts_do_not_wait_for_the_others(empty: FakeHost, listening: set[str]) -> None:
    empty.listening, empty.pages = listening, [None, "it is starting"]
    assert empty.install() == ""
    assert empty.said.endswith("h3: install there next\n")
    assert (empty.root / "usr/local/bin/pegel").readlink() == empty.root / "opt/pegel/bin/pegel"


@pytest.mark.ci
def test_a_node_that_has_only_its_identity_waits_for_the_last_host(host: FakeHost) -> None:
    (host.root / "var/lib/pegel/log/orders-0").rmdir()
    host.listening, host.pages = {"h2"}, ["waiting for controller 3"]
    assert host.install() == ""
    assert host.said.endswith("h3: install there next\n")


@pytest.mark.ci
def test_it_returns_when_the_replicas_are_in_sync(host: FakeHost) -> None:
    _plan(host, setting="log.retention.hours=48\nssl.key.password=hunter2")
    host.pages = [None, "2 replicas not in sync", "1 replica not in sync", ""]
    assert host.install() == ""
    assert host.pages == [""]
    assert "log.retention.hours: not set -> 48" in host.said
    assert "hunter2" not in host.said


@pytest.mark.ci
@pytest.mark.parametrize("service", ["registry", "mirror"])
def test_a_release_without_the_command_of_a_service_is_refused(
    host: FakeHost, service: str
) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _plan(host, "--registry")
    host.lacking = {service}
    assert f"has no `pegel {service}`, which this host runs" in host.refusal()


@pytest.mark.ci
def test_a_mirror_that_is_turned_off_needs_no_command(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    host.lacking, host.mirror_runs, host.mirror_is_enabled = {"mirror"}, False, False
    assert host.install() == ""


@pytest.mark.ci
def test_a_mirror_that_does_not_come_back_fails_the_installation(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _plan(host, setting="log.retention.hours=48")
    host.mirror_restarts = False
    for _ in range(2):
        assert "the mirror has stopped" in host.install()
    host.mirror_is_enabled = False
    assert host.install() == ""


@pytest.mark.ci
def test_a_mirror_that_was_stopped_before_is_only_named(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _plan(host, setting="log.retention.hours=48")
    host.mirror_runs = False
    assert host.install() == ""
    assert "stays stopped" in host.said


@pytest.mark.ci
def test_a_second_run_restarts_the_services_that_the_first_did_not_reach(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _plan(host, "--registry")
    host.pages = ["1 replica not in sync"]
    assert "no other host may stop" in host.install()
    host.pages, host.mirror_restarts = [""], False
    for _ in range(2):
        assert "the mirror has stopped" in host.install()
        assert host.registry_restarts == 1


@pytest.mark.ci
def test_a_second_run_restarts_nothing_and_goes_on_waiting(host: FakeHost) -> None:
    host.pages = ["1 replica not in sync"]
    assert "no other host may stop" in host.install()
    host.pages = [""]
    assert host.install() == ""
    assert host.restarts == ["pegel"]


@pytest.mark.ci
def test_a_process_that_somebody_else_started_is_restarted(host: FakeHost) -> None:
    """The install.sh of an earlier release may have done that, with another package."""
    host.restarts.append("pegel")
    assert host.install() == ""
    assert len(host.restarts) == 3


@pytest.mark.ci
def test_a_node_that_cannot_start_is_never_a_success(host: FakeHost) -> None:
    host.crashes, host.listening = True, set()
    for _ in range(2):
        assert "node 1 failed" in host.install()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("log.retention.hourz=48", "did you mean log.retention.hours?"),
        ("ssl.keystore.location=/etc/pegel/other.pem", "/etc/pegel/other.pem"),
        ("http.tokens.file=/etc/pegel/others", "http.tokens.file"),
        ("node.secret.file=/etc/pegel/secret", "cannot be read"),
        ("data.dir=/mnt/pegel", "move the data to /mnt/pegel first"),
        ("cluster.id=another", "plan in the folder with which this cluster was installed"),
        ("node.id=2", "copy the folder that has this host's name"),
    ],
)
def test_a_mistake_stops_no_node(host: FakeHost, line: str, problem: str) -> None:
    _add(host.plan / "h1/etc/server.properties", line)
    assert problem in host.refusal()


@pytest.mark.ci
def test_the_files_of_another_host_are_refused(empty: FakeHost) -> None:
    assert "these files are for h2, and this is h1" in empty.refusal("h2")


@pytest.mark.ci
@pytest.mark.parametrize("by_last_release", [False, True])
def test_settings_that_were_added_on_the_host_are_not_lost(
    host: FakeHost, by_last_release: bool
) -> None:
    if by_last_release:
        shutil.rmtree(host.root / "etc/pegel/.installed")
    _add(_installed(host), "log.retention.hours=-1")
    assert "log.retention.hours that the plan lacks" in host.refusal()
    _plan(host, setting="log.retention.hours=-1")
    assert host.install() == ""
    _add(_installed(host), "log.retention.hours=1")
    assert host.install(discard_edits=True) == ""
    assert read_settings(_installed(host))["log.retention.hours"] == "-1"


def test_a_node_stops_only_if_the_cluster_can_spare_it(host: FakeHost) -> None:
    _plan(host, "--sync")
    host.health = {"health": "unknown", "refused": "wrong password"}
    assert "wrong password" in host.refusal()
    host.health = ONE_IS_DOWN
    assert "cannot spare node 1 now: broker 3 is down" in host.refusal()
    assert host.install(now=True) == ""
    _plan(host, "--brokers=2")
    host.health = ONE_IS_DOWN | {"can_lose": [1]}
    assert host.install() == ""
    assert host.restarts == ["pegel", "pegel", "pegel", "pegel@2"]


@pytest.mark.ci
def test_a_new_retention_reaches_the_second_host_too(host: FakeHost) -> None:
    """The first host has made the cluster degraded. With a topic of one replica, no node could
    fail unnoticed, but that was so while it was healthy as well."""
    _plan(host, setting="log.retention.hours=720")
    hours = {1: {"log.retention.hours": "168"}, 2: {"log.retention.hours": "720"}}
    differs = list(map(document, settings_problems(hours)))
    down = {"health": "degraded", "kind": "broker down", "text": "broker 3 is down"}
    host.health = {"health": "degraded", "can_lose": [], "problems": [*differs, down]}
    assert "broker 3 is down" in host.refusal()
    host.health["problems"] = differs
    assert host.install() == ""


@pytest.mark.ci
def test_no_step_of_replacing_the_authority_can_be_left_out(host: FakeHost) -> None:
    for planned, missed in (["trust-new", "use-new"], "authority.pem"), (["drop-old"], "node.pem"):
        for step in planned:
            _plan(host, f"--authority={step}")
        assert f"copy etc/{missed}" in host.refusal()
        shutil.copy(host.plan / "h1/etc" / missed, host.root / "etc/pegel")
    assert host.install() == ""


def test_each_package_has_its_own_environment_and_old_ones_go(host: FakeHost) -> None:
    current, wheel, seen = host.root / "opt/pegel", host.plan.with_name("pegel-1.whl"), set()
    current.unlink()
    current.mkdir()  # as the last release left it
    for content in "abc":
        wheel.write_text(content)
        _plan(host, f"--package={wheel}")
        assert host.install() == ""
        seen.add(current.readlink())
    assert len(seen) == 3
    assert len(list((host.root / "opt/pegel-releases").iterdir())) == 2
