"""The files of `pegel deploy plan`: three nodes start with them, with authentication and TLS."""

from __future__ import annotations

import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import urllib.error
import urllib.request
from functools import partial
from itertools import pairwise
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography import x509

import pegel
from dev.support.waiting import wait_until
from pegel.runtime.tls.certificates import certificates_in
from pegel.text.parsing import properties_file
from pegel_broker.config.server_properties import node_config
from pegel_broker.security.certificate_authority import is_signed_by
from pegel_deploy.authority import DROP_OLD, TRUST_NEW, USE_NEW
from pegel_deploy.install import System
from pegel_deploy.plan import (
    BOTH,
    CONFIG_DIR,
    DATA_DIR,
    OBSERVER,
    ClusterPlan,
    PlanError,
    arrange,
    server_properties,
)
from pegel_tools.cli.main import pegel as command
from tests.deploy.fake_host import first_package
from tests.system.process.features import Features

HOSTS = ("broker-1", "broker-2", "broker-3")


def _plan(output: Path, *words: str) -> str:
    """What it says if it fails."""
    done = CliRunner().invoke(
        command, ["deploy", "plan", *first_package(output), *words, "--output", str(output)]
    )
    return "" if done.exit_code == 0 else done.output


def _settings(output: Path, host: str) -> dict[str, str]:
    return properties_file.parse((output / host / "etc" / "server.properties").read_text())


@pytest.mark.parametrize(("count", "voters"), [(1, 1), (2, 2), (3, 3), (4, 3), (5, 5), (9, 5)])
def test_an_odd_number_of_hosts_vote(count: int, voters: int) -> None:
    hosts = arrange([f"b{i}" for i in range(count)], {})
    assert [host.roles for host in hosts] == [BOTH] * voters + [OBSERVER] * (count - voters)
    assert [host.node_id for host in hosts] == list(range(1, count + 1))


def test_an_added_host_gets_a_new_id_and_no_vote() -> None:
    known = {"a": (1, BOTH), "c": (3, BOTH)}
    assert [(h.node_id, h.roles) for h in arrange(["new", "c", "a"], known)] == [
        (4, OBSERVER),
        (3, BOTH),
        (1, BOTH),
    ]
    with pytest.raises(PlanError, match="c belongs to this cluster"):
        arrange(["a", "new"], known)
    with pytest.raises(PlanError, match="named twice"):
        arrange(["a", "a"], {})


def test_a_node_listens_on_all_addresses_unless_one_is_given(tmp_path: Path) -> None:
    """On the host itself, its name often resolves to a loopback address."""
    for name, listens in (
        ("broker-1", "0.0.0.0"),
        ("10.0.0.1", "10.0.0.1"),
        ("fd00::1", "[fd00::1]"),
    ):
        plan = ClusterPlan("id", arrange([name], {}))
        text = server_properties(plan, plan.hosts[0])
        found = properties_file.parse(text)
        assert found["listeners"] == f"SASL_SSL://{listens}:9092"
        config = node_config(found)
        assert config.controller_listen == (listens.strip("[]"), 9093)
        assert config.controllers == {1: (name, 9093)}


def test_generating_the_files_again_keeps_the_cluster(tmp_path: Path) -> None:
    assert _plan(tmp_path, *HOSTS) == ""
    file = tmp_path / "broker-1" / "etc" / "server.properties"
    file.write_text(file.read_text() + "log.retention.hours=24\n")
    kept = ["authority.key", "admin.password", "broker-1/etc/node.pem", "broker-1/etc/tokens"]
    before = [(tmp_path / name).read_text() for name in kept]
    prometheus = tmp_path / "prometheus" / "prometheus.yml"
    prometheus.write_text(prometheus.read_text().replace("# alerting:", "alerting:"))
    assert _plan(tmp_path, *HOSTS, "broker-4") == ""
    assert [(tmp_path / name).read_text() for name in kept] == before
    assert "\nalerting:\n" in prometheus.read_text()
    assert "broker-4:9644" in prometheus.read_text()
    assert _settings(tmp_path, "broker-1")["log.retention.hours"] == "24"
    ids = [_settings(tmp_path, host)["cluster.id"] for host in (*HOSTS, "broker-4")]
    assert len(set(ids)) == 1
    assert all(
        not path.stat().st_mode & 0o077
        for path in tmp_path.rglob("*")
        if path.name in {"authority.key", "admin.password", "node.pem", "users", "tokens"}
    )
    assert "broker-4 belongs to this cluster" in _plan(tmp_path, *HOSTS)
    assert "leave out the port" in _plan(tmp_path / "other", "broker-1:9092")
    assert "write a host's name" in _plan(tmp_path / "other", "broker 1")
    wheels = [str(tmp_path / name) for name in ("pegel-1.whl", "pegel-2.whl")]
    Path(wheels[0]).touch()
    assert "--package takes one wheel" in _plan(tmp_path / "other", *HOSTS, "--package", *wheels)
    assert not (tmp_path / "other").exists()


def test_hosts_keep_their_package_until_there_is_another(tmp_path: Path) -> None:
    def packages() -> set[tuple[str, ...]]:
        return {
            ((home / "requirements.txt").read_text(), *(one.name for one in home.glob("*.whl")))
            for home in output.glob("broker-*")
        }

    output = tmp_path / "plan"
    assert _plan(output, *HOSTS) == ""
    assert packages() == {("./placeholder.whl\n", "placeholder.whl")}
    for name in "pegel-1.whl", "pegel-2.whl":
        package = tmp_path / name
        package.write_text(name)
        assert _plan(output, *HOSTS, "--package", str(package)) == ""
        package.unlink()
        assert _plan(output, *HOSTS, "broker-4") == ""
        assert packages() == {(f"./{name}\n", name)}
        assert (output / "broker-4" / name).read_text() == name
        shutil.rmtree(output / "broker-4")


def test_hosts_never_install_pegel_by_its_name(tmp_path: Path) -> None:
    words = ["deploy", "plan", "broker-1", "--output", str(tmp_path / "plan")]
    done = CliRunner().invoke(command, words)
    assert (done.exit_code, "give it with --package" in done.output) == (1, True)
    assert not (tmp_path / "plan").exists()


@pytest.mark.parametrize("encoding", ["utf-8-sig", pytest.param("utf-8", marks=pytest.mark.ci)])
def test_custom_settings_are_kept_however_an_editor_saved_them(
    tmp_path: Path, encoding: str
) -> None:
    assert _plan(tmp_path, *HOSTS) == ""
    file = tmp_path / "broker-1" / "etc" / "server.properties"
    own = file.read_text() + "# für ein Jahr\nlog.retention.hours=8760\n"
    file.write_bytes(own.replace("\n", "\r\n").encode(encoding))
    assert _plan(tmp_path, *HOSTS) == ""
    assert file.read_text(encoding="utf-8") == own


def test_a_new_ca_replaces_the_old_one_without_interrupting_connections(tmp_path: Path) -> None:
    def trusts(trusting: str, shown: str) -> bool:
        """Whether a node with the files of one step accepts a node with those of another."""
        return any(is_signed_by(shown, authority) for authority in certificates_in(trusting))

    files = []
    for step in ([], [TRUST_NEW], [], [USE_NEW], [], [DROP_OLD]):
        assert _plan(tmp_path, *HOSTS, *(f"--authority={name}" for name in step)) == ""
        etc = tmp_path / "broker-1" / "etc"
        files.append(((etc / "authority.pem").read_text(), (etc / "node.pem").read_text()))
    for (trusted, shown), (later_trusted, later_shown) in pairwise(files):
        assert trusts(trusted, later_shown)
        assert trusts(later_trusted, shown)
    assert not trusts(files[0][0], files[-1][1])
    issuers = [x509.load_pem_x509_certificate(shown.encode()).issuer for _, shown in files]
    assert issuers[0] == issuers[2] != issuers[3] == issuers[5]


def test_an_interrupted_change_of_the_ca_can_be_completed(tmp_path: Path) -> None:
    """Without its new certificate, the others would refuse the host after the last step."""
    assert _plan(tmp_path, *HOSTS) == ""
    file = tmp_path / "broker-3" / "etc" / "node.pem"
    before = file.read_text()
    for step in TRUST_NEW, USE_NEW:
        assert _plan(tmp_path, *HOSTS, f"--authority={step}") == ""
    file.write_text(before)
    assert _plan(tmp_path, *HOSTS) == ""
    assert is_signed_by(file.read_text(), (tmp_path / "authority.pem").read_text())


def test_no_step_of_the_ca_change_can_be_skipped(tmp_path: Path) -> None:
    def refusal(step: str) -> str:
        return _plan(tmp_path, "broker-1", f"--authority={step}")

    assert "begin with --authority trust-new" in refusal(USE_NEW)
    assert refusal(TRUST_NEW) == ""
    assert "continue with --authority use-new" in refusal(TRUST_NEW)
    assert "continue with --authority use-new" in refusal(DROP_OLD)
    assert refusal(USE_NEW) == ""
    assert "finish that with --authority drop-old" in refusal(TRUST_NEW)
    assert refusal(DROP_OLD) == ""


def test_each_host_can_have_several_brokers(tmp_path: Path) -> None:
    assert _plan(tmp_path, *HOSTS) == ""
    assert _plan(tmp_path, *HOSTS, "--brokers=3") == ""
    assert _plan(tmp_path, *HOSTS, "broker-4") == ""
    for host in *HOSTS, "broker-4":
        first, *others = (
            node_config(properties_file.parse((tmp_path / host / "etc" / name).read_text()))
            for name in ("server.properties", "broker-2.properties", "broker-3.properties")
        )
        assert [node.node_id for node in others] == [first.node_id + 1000, first.node_id + 2000]
        assert [node.advertise for node in others] == [(host, 9192), (host, 9292)]
        assert {node.rack for node in (first, *others)} == {host}
        assert {str(node.data_dir) for node in others} == {f"{DATA_DIR}-2", f"{DATA_DIR}-3"}
    assert "broker-4:9292" in (tmp_path / "admin.env").read_text()
    assert (
        "9092,9093,9644,9192,9744,9292,9844/tcp"
        in (tmp_path / "broker-4" / "ufw.profile").read_text()
    )
    assert "each host has 3" in _plan(tmp_path, *HOSTS, "broker-4", "--brokers=2")


def _addresses() -> list[str]:
    """Of three "hosts", for this process only."""
    pid = os.getpid()
    return [f"127.{1 + pid % 250}.{pid // 250 % 250}.{i}" for i in (1, 2, 3)]


def _start(settings: Path, data: Path) -> subprocess.Popen[str]:
    """Like the systemd unit, except for the two directories, which all "hosts" share."""
    text = settings.read_text().replace(CONFIG_DIR, str(settings.parent))
    own = Path(f"{data}.properties")
    own.write_text(re.sub(f"{DATA_DIR}.*", str(data), text))
    return subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pegel",
            "server",
            "--config",
            str(own),
            "--json",
            "--log-file",
            f"{data}.log",
        ],
        stdout=subprocess.PIPE,
        text=True,
    )


@pytest.mark.long
@pytest.mark.process
@pytest.mark.linux("elsewhere there is only one loopback address")
def test_the_replicas_of_a_partition_are_on_different_hosts(tmp_path: Path) -> None:
    hosts, output = _addresses(), tmp_path / "plan"
    assert _plan(output, *hosts, "--brokers=2") == ""
    nodes = [
        _start(file, tmp_path / f"{host}-{file.stem}")
        for host in hosts
        for file in (output / host / "etc").glob("*.properties")
    ]
    try:
        assert all(node.stdout is not None and node.stdout.readline() for node in nodes)
        user = pegel.Scram512("admin", (output / "admin.password").read_text().strip())
        authority = str(output / "authority.pem")
        with pegel.Client(f"{hosts[0]}:9192", credentials=user, tls=authority) as client:
            wait_until(
                lambda: len(client.admin.describe_cluster().brokers) == 6, "all are registered"
            )
            client.create_topic("orders", partitions=12)
            host_of = {b.node_id: b.host for b in client.admin.describe_cluster().brokers}
            partitions = client.admin.describe_topic("orders").partitions
        assert len({replica for p in partitions for replica in p.replicas}) == 6
        for partition in partitions:
            assert {host_of[replica] for replica in partition.replicas} == set(hosts)
    finally:
        for node in nodes:
            node.kill()
            node.wait()


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.linux("elsewhere there is only one loopback address")
def test_three_hosts_start_from_their_files_and_restart(tmp_path: Path) -> None:
    hosts, output = _addresses(), tmp_path / "plan"
    assert _plan(output, *hosts) == ""

    def start(host: str) -> subprocess.Popen[str]:
        return _start(output / host / "etc" / "server.properties", tmp_path / host)

    nodes = {host: start(host) for host in hosts}
    try:
        for host, node in nodes.items():
            assert node.stdout is not None
            assert json.loads(node.stdout.readline())["client"] == f"{host}:9092"
        secret = (output / "admin.password").read_text().strip()
        token = (output / "prometheus" / "prometheus.token").read_text().strip()
        bootstrap = ",".join(f"{host}:9092" for host in hosts)
        with pegel.Client(
            bootstrap,
            tls=str(output / "authority.pem"),
            credentials=pegel.Scram512("admin", secret),
        ) as client:
            client.create_topic("orders")
            for host in hosts:
                client.send("orders", b"10 euros")
                nodes[host].terminate()
                assert nodes[host].wait() == 0
                nodes[host] = start(host)
                assert nodes[host].stdout.readline()  # type: ignore[union-attr]
            topic = client.admin.describe_topic("orders")
            assert {len(p.replicas) for p in topic.partitions} == {3}
            with client.consumer("orders", offset_reset="earliest") as consumer:
                assert [record.value for _, record in zip(hosts, consumer, strict=False)] == [
                    b"10 euros"
                ] * 3
            assert _scrape(output, hosts[0], "") == 401
            assert _scrape(output, hosts[0], token) == 403
            client.admin.allow("prometheus", "describe", cluster=True)
            wait_until(lambda: _scrape(output, hosts[0], token) == 200, "it has the right")
    finally:
        for node in nodes.values():
            node.kill()
            node.wait()


def test_an_arbiter_votes_but_counts_as_no_broker(tmp_path):
    assert _plan(tmp_path, "a", "b", "--arbiter", "witness", "--brokers=2") == ""
    assert _plan(tmp_path) == ""
    assert _settings(tmp_path, "witness")["process.roles"] == "controller"
    assert not list(tmp_path.glob("witness/etc/broker-*"))
    assert "witness" not in (tmp_path / "admin.env").read_text()
    for host in "a", "witness":
        found = _settings(tmp_path, host)
        assert found["controllers"] == "1@a:9093,2@b:9093,3@witness:9093"
        assert found.keys().isdisjoint({"default.replication.factor", "min.insync.replicas"})
    for late in "a", "new":
        assert "only the first plan" in _plan(tmp_path, "--arbiter", late)
    assert "all hosts are arbiters" in _plan(tmp_path / "other", "a", "--arbiter", "a")


@pytest.mark.long
@pytest.mark.process
@pytest.mark.linux("elsewhere there is only one loopback address")
def test_a_planned_site_with_an_arbiter_survives_the_loss_of_each_host(tmp_path):
    hosts, output = _addresses(), tmp_path / "plan"
    assert _plan(output, *hosts[:2], "--arbiter", hosts[2]) == ""

    def start(host):
        return _start(output / host / "etc" / "server.properties", tmp_path / host)

    def is_ready(host):
        """What install.sh waits for."""
        return System().why_not_ready(f"https://{host}:9644/readyz?replicas=in-sync") == ""

    nodes = {host: start(host) for host in hosts}
    try:
        assert all(node.stdout.readline() for node in nodes.values())
        user = pegel.Scram512("admin", (output / "admin.password").read_text().strip())
        bootstrap, authority = f"{hosts[0]}:9092,{hosts[1]}:9092", str(output / "authority.pem")
        with pegel.Client(bootstrap, credentials=user, tls=authority) as client:
            site = Features(client)
            for host in hosts:
                nodes[host].kill()
                nodes[host].wait()
                site.use_all()
                nodes[host] = start(host)
                wait_until(partial(is_ready, host), "the node is ready")
                site.wait_until_in_sync()
    finally:
        for node in nodes.values():
            node.kill()
            node.wait()


def _scrape(output: Path, host: str, token: str) -> int:
    """The HTTP status that Prometheus gets."""
    trusted = ssl.create_default_context(cafile=str(output / "prometheus" / "authority.pem"))
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    request = urllib.request.Request(f"https://{host}:9644/metrics", headers=headers)
    try:
        with urllib.request.urlopen(request, context=trusted, timeout=60) as page:
            return int(page.status)
    except urllib.error.HTTPError as error:
        return error.code


def test_the_files_of_a_plan_and_who_may_read_them(tmp_path: Path) -> None:
    def names(folder: Path) -> set[str]:
        return set(os.listdir(folder))

    output = tmp_path / "new" / "plan"
    home, etc = output / "broker-1", output / "broker-1/etc"
    assert _plan(output, "broker-1", "--registry") == ""
    for path in output, output / "cluster.properties", *etc.iterdir():
        assert not path.stat().st_mode & 0o077, path
    assert (etc / "registry.password").read_text() == (output / "admin.password").read_text()
    assert str(output / "admin.password") in (output / "admin.env").read_text()
    certificate = x509.load_pem_x509_certificate((etc / "node.pem").read_bytes())
    valid_for = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {str(name.value) for name in valid_for} == {"broker-1", "localhost", "127.0.0.1", "::1"}
    assert names(output / "prometheus") == {
        "authority.pem",
        "prometheus.token",
        "prometheus.yml",
        "rules",
    }
    assert names(output / "grafana")

    before = names(home) | names(etc)
    assert _plan(output, "--no-registry") == ""
    assert before - names(home) - names(etc) == {
        "pegel-registry.service",
        "registry.env",
        "registry.password",
    }
    assert names(home) == {
        "etc",
        "firewalld.xml",
        "placeholder.whl",
        "install.py",
        "install.sh",
        "pegel-mirror.service",
        "pegel.service",
        "pegel@.service",
        "requirements.txt",
        "ufw.profile",
    }


def test_a_new_arbiter_takes_the_place_of_one_that_has_left(tmp_path):
    assert _plan(tmp_path, "a", "b", "--arbiter=old") == ""
    assert "delete its folder" in _plan(tmp_path, "a", "b", "--arbiter=new")
    shutil.rmtree(tmp_path / "old")
    assert "name all hosts that stay" in _plan(tmp_path, "--arbiter=new")
    assert "only the first plan" in _plan(tmp_path, "a", "b", "--arbiter=new", "--arbiter=more")
    assert _plan(tmp_path, "a", "b", "--arbiter=new") == ""
    assert _settings(tmp_path, "new")["process.roles"] == "controller"
    assert _settings(tmp_path, "a")["controllers"] == "1@a:9093,2@b:9093,4@new:9093"


def test_only_a_renamed_host_gets_a_new_certificate(tmp_path):
    assert _plan(tmp_path, "Upper", "10.0.0.2", "old") == ""
    files = [tmp_path / name / "etc/node.pem" for name in ("Upper", "10.0.0.2")]
    before = [file.read_text() for file in files]
    (tmp_path / "old").rename(tmp_path / "10.0.9.3")
    assert _plan(tmp_path) == ""
    assert [file.read_text() for file in files] == before
    assert _settings(tmp_path, "10.0.9.3")["node.id"] == "3"
    assert not (tmp_path / "old").exists()
    own = x509.load_pem_x509_certificates((tmp_path / "10.0.9.3/etc/node.pem").read_bytes())[0]
    names = own.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {"10.0.9.3", "old"} <= {str(name.value) for name in names}


def _notes(output: Path, *words: str) -> str:
    done = CliRunner().invoke(
        command, ["deploy", "plan", *first_package(output), *words, "--output", str(output)]
    )
    assert done.exit_code == 0, done.output
    return done.stderr


def test_the_plan_says_what_it_makes_of_a_changed_folder(tmp_path):
    assert "folder" not in _notes(tmp_path, "a", "b", "c", "d")
    for copy in "a.old", "0-backup":
        shutil.copytree(tmp_path / "a", tmp_path / copy)
        assert f"the folder {copy} is a copy of a" in _plan(tmp_path)
        shutil.rmtree(tmp_path / copy)
    (tmp_path / "notes").mkdir()
    (tmp_path / "c").rename(tmp_path / "e")
    assert "the folder c was renamed, so node 3 now has the name e" in _notes(tmp_path)
    shutil.rmtree(tmp_path / "d")
    assert "written anew for node 4" in _notes(tmp_path)
    shutil.rmtree(tmp_path / "d")
    assert "node 4 on d has left the plan" in _notes(tmp_path, "a", "b", "e")
    assert "folder" not in _notes(tmp_path, "a", "b", "e", "f")


def test_a_forgotten_arbiter_option_does_no_harm(tmp_path):
    assert _plan(tmp_path, "a", "b", "--arbiter=old") == ""
    assert "arbiter" not in _notes(tmp_path, "a", "b")
    assert _settings(tmp_path, "a")["controllers"] == "1@a:9093,2@b:9093,3@old:9093"
    shutil.rmtree(tmp_path / "old")
    assert "a host that only votes, with --arbiter" in _notes(tmp_path, "a", "b")
    assert "other hosts and --arbiter new" in _notes(tmp_path, "a", "b", "new")
    assert "only the first plan" in _plan(tmp_path, "a", "b", "--arbiter=new")
    shutil.rmtree(tmp_path / "new")
    assert "--voter 5@new:9093" in _notes(tmp_path, "a", "b", "--arbiter=new")


def test_an_asynchronous_host_stays_so_also_with_more_brokers(tmp_path):
    assert "writes do not wait for far" in _notes(tmp_path, "one", "two", "--async", "far")
    assert {_settings(tmp_path, h)["async.brokers"] for h in ("one", "two", "far")} == {"3"}
    assert not _plan(tmp_path, "--brokers", "2")
    assert _settings(tmp_path, "one")["async.brokers"] == "3,1003"
    assert not _plan(tmp_path, "--async", "two")
    assert _settings(tmp_path, "one")["async.brokers"] == "2,1002"
    assert (tmp_path / "cluster.properties").read_text().count("--async") == 1


def test_an_asynchronous_host_that_gains_nothing_or_risks_records_is_refused(tmp_path):
    assert "2 other hosts" in _plan(tmp_path, "one", "--async", "far")
    assert "no broker" in _plan(tmp_path, "one", "two", "--arbiter", "far", "--async", "far")
    assert not _plan(tmp_path, *HOSTS)
    assert "no broker" in _plan(tmp_path, "--async", "typo")
    with (tmp_path / "cluster.properties").open("a") as file:
        file.write("min.insync.replicas=1\n")
    assert "one disk only" in _plan(tmp_path, "--async", HOSTS[2])


def test_a_rollback_is_refused_while_a_host_is_asynchronous(tmp_path):
    output, wheel = tmp_path / "plan", tmp_path / "pegel-0.9.0-py3-none-any.whl"
    assert not _plan(output, "one", "two", "--async", "far")
    (planned,) = output.glob("*.whl")
    shutil.copy(planned, wheel)
    assert "first remove that setting" in _plan(output, "--package", str(wheel))
    assert planned.exists()
