"""The decisions of `install.sh`, on a host whose systemd and cluster follow a script.

`make hosts SYSTEMD=1` runs it on hosts with a real systemd.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
from pathlib import Path

import pytest

from pegel_deploy import install
from pegel_deploy.install import REGISTRY, read_settings
from tests.deploy.fake_host import HOSTS, FakeHost, first_package, run_pegel

ONE_IS_DOWN = {"health": "degraded", "spare": None, "problems": [{"text": "broker 3 is down"}]}
SETTINGS = """
cluster.id=ours
node.id=1
controllers=1@h1:9093, 2@h2:9093, 3@h3:9093
advertised.listeners=SASL_SSL://h1:9092,OTHER://elsewhere:9094
http.listener=https://0.0.0.0:9644/
data.dir=/var/lib/pegel
"""
SKETCH = {
    "requirements.txt": "pegel==1\n",
    "pegel.service": "the unit",
    "etc/server.properties": SETTINGS,
    "etc/admin.env": "export PEGEL_USER=admin PEGEL_BOOTSTRAP=h2:9092,h1:9092\n",
    "etc/users": "admin:pass: word\nother:secret\n",
}


def _plan(host: FakeHost, *words: str) -> None:
    done = run_pegel(
        "deploy", "plan", *first_package(host.plan), *words, "--output", str(host.plan)
    )
    assert done.exit_code == 0, done.output


@pytest.fixture
def empty(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeHost:
    """With the sketch of a plan, which costs much less than a real one."""
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    (host.plan / "h1/etc").mkdir(parents=True)
    for name, text in SKETCH.items():
        (host.plan / "h1" / name).write_text(text)
    host.answers["pegel server"] = (0, "", "")
    monkeypatch.setattr(install, "trusts", lambda _authorities, _node: True)
    monkeypatch.setattr(os, "fsync", os.fstat)
    return host


@pytest.fixture
def host(empty: FakeHost) -> FakeHost:
    return _running(empty)


@pytest.fixture
def planned(tmp_path: Path) -> FakeHost:
    """With the files of `pegel deploy plan`, whose settings and certificates are checked."""
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    _plan(host, *HOSTS)
    return _running(host)


def _running(host: FakeHost) -> FakeHost:
    """Gives the host a running node and its data."""
    assert host.install() == ""
    (host.root / "var/lib/pegel/log/orders-0").mkdir(parents=True)
    shutil.copy(_installed(host), host.root / "var/lib/pegel/log/meta.properties")
    return host


def _set(host: FakeHost, line: str) -> None:
    _add(host.plan / "h1/etc/server.properties", line)


def _add_registry(host: FakeHost) -> None:
    (host.plan / "h1" / REGISTRY).touch()


def _installed(host: FakeHost) -> Path:
    return host.root / "etc/pegel/server.properties"


def _add(file: Path, line: str) -> None:
    file.write_text(f"{file.read_text()}{line}\n")


@pytest.mark.parametrize("listening", [set(), {"h2"}])
def test_the_first_hosts_do_not_wait_for_the_others(empty: FakeHost, listening: set[str]) -> None:
    empty.listening, empty.pages = listening, [None, "it is starting"]
    assert empty.install() == ""
    assert empty.said.endswith("h3: install there next\n")
    assert (empty.root / "usr/local/bin/pegel").readlink() == empty.root / "opt/pegel/bin/pegel"


def test_a_node_that_has_only_its_identity_waits_for_the_last_host(host: FakeHost) -> None:
    (host.root / "var/lib/pegel/log/orders-0").rmdir()
    host.listening, host.pages = {"h2"}, ["waiting for controller 3"]
    assert host.install() == ""
    assert host.said.endswith("h3: install there next\n")


def test_it_returns_when_the_replicas_are_in_sync(host: FakeHost) -> None:
    _set(host, "log.retention.hours=48\nssl.key.password=hunter2")
    host.pages = [None, "2 replicas not in sync", "1 replica not in sync", ""]
    assert host.install() == ""
    assert host.pages == [""]
    assert "log.retention.hours: not set -> 48" in host.said
    assert "hunter2" not in host.said


def test_a_mirror_that_does_not_come_back_fails_the_installation(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _set(host, "log.retention.hours=48")
    host.mirror_restarts = False
    for _ in range(2):
        assert "the mirror has stopped" in host.install()
    host.mirror_is_enabled = False
    assert host.install() == ""


def test_a_mirror_that_was_stopped_before_is_only_named(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _set(host, "log.retention.hours=48")
    host.mirror_runs = False
    assert host.install() == ""
    assert "stays stopped" in host.said


def test_a_second_run_restarts_the_services_that_the_first_did_not_reach(host: FakeHost) -> None:
    (host.root / "etc/pegel/mirror.toml").touch()
    _add_registry(host)
    host.pages = ["1 replica not in sync"]
    assert "no other host may stop" in host.install()
    host.pages, host.mirror_restarts = [""], False
    for _ in range(2):
        assert "the mirror has stopped" in host.install()
        assert host.registry_restarts == 1


def test_a_second_run_restarts_nothing_and_goes_on_waiting(host: FakeHost) -> None:
    host.pages = ["1 replica not in sync"]
    assert "no other host may stop" in host.install()
    host.pages = [""]
    assert host.install() == ""
    assert host.restarts == ["pegel"]


def test_a_process_that_somebody_else_started_is_restarted(host: FakeHost) -> None:
    """The install.sh of an earlier release may have done that, with another package."""
    host.restarts.append("pegel")
    assert host.install() == ""
    assert len(host.restarts) == 3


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
    ],
)
def test_a_mistake_stops_no_node(planned: FakeHost, line: str, problem: str) -> None:
    _add(planned.plan / "h1/etc/server.properties", line)
    assert problem in planned.refusal()


def test_the_files_of_another_host_are_refused(empty: FakeHost) -> None:
    _set(empty, "advertised.listeners=SASL_SSL://h2:9092,OTHER://h1:9094")
    assert "these files are for h2, and this is h1" in empty.refusal()


@pytest.mark.parametrize("by_last_release", [False, True])
def test_settings_that_were_added_on_the_host_are_not_lost(
    host: FakeHost, by_last_release: bool
) -> None:
    if by_last_release:
        shutil.rmtree(host.root / "etc/pegel/.installed")
    _add(_installed(host), "log.retention.hours=-1")
    assert "log.retention.hours that the plan lacks" in host.refusal()
    _set(host, "log.retention.hours=-1")
    assert host.install() == ""
    _add(_installed(host), "log.retention.hours=1")
    assert host.install(discard_edits=True) == ""
    assert read_settings(_installed(host))["log.retention.hours"] == "-1"


def test_a_node_stops_only_if_the_cluster_can_spare_it(planned: FakeHost) -> None:
    _plan(planned, "--no-sync")
    planned.health = {"health": "unknown", "refused": "wrong password"}
    assert "wrong password" in planned.refusal()
    planned.health = ONE_IS_DOWN
    assert "cannot spare node 1 now: broker 3 is down" in planned.refusal()
    assert planned.install(now=True) == ""
    _plan(planned, "--brokers=2")
    planned.health = ONE_IS_DOWN | {"spare": []}
    assert planned.install() == ""
    assert planned.restarts == ["pegel", "pegel", "pegel", "pegel@2"]


@pytest.mark.ci
def test_no_step_of_replacing_the_authority_can_be_left_out(planned: FakeHost) -> None:
    for steps, missed in (["trust-new", "use-new"], "authority.pem"), (["drop-old"], "node.pem"):
        for step in steps:
            _plan(planned, f"--authority={step}")
        assert f"copy etc/{missed}" in planned.refusal()
        shutil.copy(planned.plan / "h1/etc" / missed, planned.root / "etc/pegel")
    assert planned.install() == ""


def test_each_package_has_its_own_environment_and_old_ones_go(host: FakeHost) -> None:
    current, seen = host.root / "opt/pegel", []
    current.unlink()
    current.mkdir()  # as the last release left it
    (host.plan / "h1/requirements.txt").write_text("./pegel-1.whl[tls]")
    for content in "abc":
        for release in (host.root / "opt/pegel-releases").iterdir():
            os.utime(release, (0, release.stat().st_mtime - 60))  # a minute passes
        (host.plan / "h1/pegel-1.whl").write_text(content)
        assert host.install() == ""
        seen.append(current.readlink())
    assert len(set(seen)) == 3
    assert set((host.root / "opt/pegel-releases").iterdir()) == set(seen[1:])


def test_the_commands_of_a_first_installation(empty: FakeHost) -> None:
    empty.answers["id pegel"] = (1, "", "no such user")
    assert empty.install() == ""
    pip = "RELEASE/bin/pip install --quiet pegel==1"
    check = "RELEASE/bin/pegel server --config /etc/pegel.check/server.properties --check"
    assert [line for line in empty.commands if not line.startswith("systemctl show")] == [
        "id pegel",
        "useradd --system --home-dir=/var/lib/pegel --shell=/usr/sbin/nologin pegel",
        f"{sys.executable} -m venv --clear RELEASE",
        pip,
        "RELEASE/bin/pegel --version",
        check,
        "sync --file-system RELEASE",
        "systemctl daemon-reload",
        "systemctl enable --quiet pegel",
        "systemctl restart --no-block pegel",
    ]
    assert empty.options[pip] == {"cwd": empty.plan / "h1"}
    assert empty.options[check] == {
        "user": "pegel",
        "group": "pegel",
        "extra_groups": [],
        "cwd": "/",
    }
    assert empty.urls == ["https://127.0.0.1:9644/readyz?replicas=in-sync"]


def test_only_the_service_may_read_its_secrets(host: FakeHost) -> None:
    etc, umask = host.root / "etc", os.umask(0o022)
    (etc / "pegel/own.pem").write_text("the operator's")
    (etc / "pegel.check").mkdir()  # as an interrupted run leaves it
    try:
        assert host.install() == ""
    finally:
        os.umask(umask)
    modes = {
        "pegel": 0o750,
        "pegel/users": 0o640,
        "pegel/.installed/server.properties": 0o600,
        "systemd/system/pegel.service": 0o644,
    }
    assert {name: (etc / name).stat().st_mode & 0o777 for name in modes} == modes
    assert {
        (etc / name).stat().st_ino for name in ("pegel", "pegel/users")
    } <= host.given_to_service
    assert (etc / "pegel/own.pem").read_text() == "the operator's"
    assert "cp --archive --dereference /etc/pegel /etc/pegel.check" in host.commands
    assert sorted(os.listdir(etc)) == ["pegel", "systemd"]


@pytest.mark.parametrize("line", ["data.dir=/mnt/pegel", "cluster.id=another", "node.id=2"])
def test_a_node_starts_only_with_its_own_data(host: FakeHost, line: str) -> None:
    _set(host, line)
    assert line.partition("=")[2] in host.refusal()


@pytest.mark.parametrize("line", ["data.dir=/mnt/pegel", "cluster.id=another", "node.id=2"])
def test_an_arbiter_starts_only_with_its_own_metadata_log(host, line):
    data = host.root / "var/lib/pegel"
    shutil.rmtree(data / "log")
    (data / "raft").mkdir()
    (data / "raft/00000000000000000001.wal").touch()
    _set(host, line)
    assert line.partition("=")[2] in host.refusal()
    shutil.move(data, host.root / "mnt/pegel")
    assert host.install() == ""


def test_the_plan_may_change_its_own_settings_but_not_the_operators(host: FakeHost) -> None:
    for hours in 1, 2:
        _set(host, f"log.retention.hours={hours}")
        assert host.install() == ""
    _add(_installed(host), "log.retention.hours=3")
    assert "log.retention.hours" in host.refusal()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_settings_are_read_however_an_editor_saved_them(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "file").write_bytes("a = 1,\\\r\n2\r\n# für=uns\r\nb:3\r\n".encode(encoding))
    assert read_settings(tmp_path / "file") == {"a": "1,2", "b": "3"}


def test_settings_in_another_encoding_are_refused_by_name(host: FakeHost) -> None:
    (host.plan / "h1/etc/server.properties").write_text(SETTINGS, "utf-16")
    assert "server.properties is not UTF-8 text" in host.install()


def test_a_refused_setting_names_the_installed_file(host: FakeHost) -> None:
    host.answers["pegel server"] = (2, "", f"Usage\nError: {host.root}/etc/pegel.check/key\n")
    assert "/etc/pegel/key" in host.refusal().splitlines()


def test_a_release_before_0_9_0_is_neither_installed_nor_joined(host: FakeHost) -> None:
    _set(host, "log.retention.hours=48")
    host.answers["RELEASE/bin/pegel --version"] = (0, "pegel, version 0.8.0 (compiled)\n", "")
    assert "cannot install Pegel 0.8.0" in host.refusal()
    host.answers["RELEASE/bin/pegel --version"] = (0, "pegel, version 0.10.0\n", "")
    host.answers["/opt/pegel/bin/pegel --version"] = (0, "pegel, version 0.8.0\n", "")
    assert "upgrade all hosts to 0.9.0 first, or stop" in host.refusal()
    host.answers["/opt/pegel/bin/pegel --version"] = (0, "pegel, version 0.9.0\n", "")
    assert host.install() == ""


def test_an_upgrade_keeps_the_packages_that_the_operator_has_added(host: FakeHost) -> None:
    (host.root / "opt/pegel/bin").mkdir()
    (host.root / "opt/pegel/bin/pip").touch()
    listed = json.dumps([{"name": name} for name in ("pip", "obstore", "ours", "pegel")])
    frozen = "obstore==1\nours @ file:///srv/ours.whl\npegel @ file:///root/pegel.whl\n"
    host.answers["/opt/pegel/bin/pip freeze"] = (0, frozen, "")
    host.answers["/opt/pegel/bin/pip list --not-required --format=json"] = (1, listed, "")
    (host.plan / "h1/requirements.txt").write_text("pegel==2")
    assert host.install() == ""
    assert host.ran("pip install") == [
        "RELEASE/bin/pip install --quiet pegel==2 obstore ours @ file:///srv/ours.whl"
    ]


def test_the_health_is_asked_for_as_the_admin(host: FakeHost) -> None:
    _set(host, "log.retention.hours=48")
    assert host.install() == ""
    assert host.options["RELEASE/bin/pegel cluster health --json"]["env"] == {
        "PEGEL_BOOTSTRAP": "h2:9092,h1:9092",
        "PEGEL_USER": "admin",
        "PEGEL_PASSWORD": "pass: word",
        "PEGEL_TLS_CA": str(host.plan / "h1/etc/authority.pem"),
    }


def test_only_one_of_two_controllers_stops_without_asking(host: FakeHost) -> None:
    host.health = {}
    _set(host, "controllers=2@h2:9093,3@h3:9093")
    assert host.refusal()
    _set(host, "controllers=1@h1:9093,2@h2:9093")
    assert host.install() == ""


def test_the_cluster_has_to_spare_each_broker_of_a_host(host: FakeHost) -> None:
    second = f"{SETTINGS}node.id=1001\ndata.dir=/var/lib/pegel-2"
    (host.plan / "h1/etc/broker-2.properties").write_text(second)
    host.restarts, host.health = (
        ["pegel@2", "pegel"],
        ONE_IS_DOWN | {"spare": [{"node": 1001, "can_spare": False}]},
    )
    assert "1001" in host.install()
    assert host.restarts == ["pegel@2", "pegel", "pegel"]


@pytest.mark.parametrize("evidence", ["orders-0", "metadata-log-id"])
def test_a_member_of_a_cluster_is_excused_only_without_a_majority(
    host: FakeHost, evidence: str
) -> None:
    if evidence == "metadata-log-id":
        (host.root / "var/lib/pegel/log/orders-0").rmdir()
        (host.root / "var/lib/pegel/log" / evidence).touch()
    host.listening, host.pages = {"h2"}, ["it is starting"]
    assert "it is starting" in host.install()
    host.listening = set()
    assert host.install() == ""


def test_a_failure_comes_with_the_end_of_the_journal(empty: FakeHost) -> None:
    empty.crashes = True
    empty.answers["journalctl --unit pegel --lines=10 --output=cat"] = (1, "the disk is full", "")
    assert "the disk is full" in empty.install()


def test_ufw_opens_the_ports(empty: FakeHost) -> None:
    empty.programs = {"ufw"}
    (empty.plan / "h1/ufw.profile").write_text("ports")
    assert empty.install() == ""
    assert empty.ran("ufw") == ["ufw app update Pegel", "ufw allow Pegel"]
    assert (empty.root / "etc/ufw/applications.d/pegel").read_text() == "ports"


def test_firewalld_opens_the_ports_if_it_runs(empty: FakeHost) -> None:
    empty.programs = {"firewall-cmd"}
    (empty.plan / "h1/firewalld.xml").write_text("ports")
    assert empty.install() == ""
    steps = ["--state", "--reload", "--permanent --add-service=pegel", "--reload"]
    assert empty.ran("firewall") == [f"firewall-cmd {step}" for step in steps]
    assert (empty.root / "etc/firewalld/services/pegel.xml").read_text() == "ports"
    empty.answers["--state"] = (252, "not running", "")
    assert empty.install() == ""
    assert empty.ran("firewall") == ["firewall-cmd --state"]


def test_the_registry_comes_and_goes_with_the_plan(empty: FakeHost) -> None:
    _add_registry(empty)
    assert empty.install() == ""
    assert empty.urls[-1] == "https://127.0.0.1:8081/healthz"
    empty.pages = ["", "the registry is loading"]
    assert REGISTRY in empty.install()
    assert empty.ran(REGISTRY) == [
        f"systemctl enable --quiet {REGISTRY}",
        f"systemctl start {REGISTRY}",
    ]

    etc, empty.pages = empty.root / "etc", [""]
    others = set(os.listdir(etc / "pegel"))
    (etc / "pegel/registry.password").touch()
    (empty.plan / "h1" / REGISTRY).unlink()
    assert empty.install() == ""
    assert empty.commands[-2:] == [
        f"systemctl disable --quiet --now {REGISTRY}",
        "systemctl daemon-reload",
    ]
    assert set(os.listdir(etc / "pegel")) == others
    assert os.listdir(etc / "systemd/system") == ["pegel.service"]


def test_a_healthy_cluster_may_need_a_node(host: FakeHost) -> None:
    _set(host, "log.retention.hours=720")
    needed = {"node": 1, "can_spare": False, "why": "writes would stop", "remedy": "add a replica"}
    host.health = {"health": "healthy", "spare": [needed]}
    assert "cannot spare node 1 now: writes would stop; add a replica" in host.refusal()
    needed |= {"can_spare": True, "why": "it has the only replica of t"}
    assert host.install() == ""
    assert "interrupts clients: it has the only replica of t" in host.said


def test_only_a_controller_that_is_no_voter_waits_for_a_vote(empty: FakeHost) -> None:
    empty.pages = ["it has no leader"]
    empty.answers["cluster quorum"] = (0, '{"voters": [{"id": 1}, {"id": 2}]}', "")
    assert "is not ready yet" in empty.install()
    empty.answers["cluster quorum"] = (0, '{"voters": [{"id": 2}, {"id": 3}]}', "")
    assert empty.install() == ""
    assert "waits for a vote: run `pegel cluster quorum add 1@h1:9093`" in empty.said
