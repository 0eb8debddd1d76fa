"""The files that ``pegel up`` writes and removes, without starting its nodes."""

import socket
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import ANY, MagicMock, Mock

import pytest
from click.testing import CliRunner, Result

from pegel.text.parsing import properties_file
from pegel_addons.registry.local import process as registry_process
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from pegel_deploy.local_cluster import remote_access, up
from pegel_deploy.local_cluster.layout import ARBITER, BOTH, OBSERVER, REPLICAS, load
from tests.deploy.local_cluster.fake_ports import Anywhere

NAMES = {"my-host": "192.0.2.1", "debian": "127.0.1.1", "router": "198.51.100.1"}


def look_up(name, port, **_):
    if name == "unknown":
        raise socket.gaierror
    return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (NAMES.get(name, name), port))]


def bind(address):
    if address[0] not in ("192.0.2.1", "127.0.1.1"):
        raise OSError


MACHINE = SimpleNamespace(**vars(socket) | {"getaddrinfo": look_up, "socket": MagicMock()})
MACHINE.socket.return_value.__enter__.return_value.bind = bind


@pytest.fixture
def data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(up, "Supervisor", Mock(**{"return_value.run.return_value": 0}))
    monkeypatch.setattr(up, "Ports", Anywhere)
    monkeypatch.setattr(up, "claim", lambda directory: f"the lock of {directory}")
    monkeypatch.setattr(
        registry_process, "reserve_port", lambda port, ports: ports.hold(port) and port
    )
    monkeypatch.setattr(remote_access, "socket", MACHINE)
    registry = Mock(url="https://127.0.0.1:5000", user_info="admin:secret")
    monkeypatch.setattr(registry_process, "RegistryProcess", Mock(return_value=registry))
    return tmp_path / "new" / "data"


def start(data: Path, *options: str, code: int = 0) -> Result:
    done = CliRunner().invoke(up.up, [f"--data-dir={data}", *options], catch_exceptions=False)
    assert done.exit_code == code, done.output
    return done


def settings_of(data: Path, node: int = 1) -> dict[str, str]:
    return properties_file.parse((data / f"node-{node}/server.properties").read_text())


def test_nodes_keep_their_roles_and_ports(data):
    start(
        data,
        "--brokers=1",
        "--arbiters=1",
        "--observers=1",
        "--racks=a, b",
        "--base-port=4000",
        "--page-port=4100",
    )
    layout, nodes = load(data), [settings_of(data, node) for node in (1, 2, 3)]
    assert [(node["process.roles"], node["broker.rack"]) for node in nodes] == [
        (BOTH, "a"),
        (ARBITER, "b"),
        (OBSERVER, "a"),
    ]
    assert (layout.nodes[2].ports, layout.page) == ((4001, 4004, 4007), 4100)
    for option in "--brokers=2", "--arbiters=0", "--observers=0", "--sasl":
        start(data, option, code=1)
    assert load(data) == layout


def test_a_mistake_removes_only_a_directory_that_it_has_created(data):
    mistake = "--brokers=1", "--topic=orders:1:2"
    start(data, *mistake, code=2)
    assert list(data.parent.iterdir()) == []
    start(data, "--brokers=1", "--topic=orders:1:1")
    start(data, *mistake, code=2)
    assert load(data) is not None


def test_the_number_of_replicas_outlasts_a_start(data):
    start(data, "--brokers=2", f"--set={REPLICAS}=1", "--set=num.partitions=7", "--topic=orders")
    told = start(data).stderr
    assert [word for word in told.split() if "=" in word] == ["num.partitions=7"]
    assert settings_of(data)[REPLICAS] == "1"


def test_a_secured_cluster_stays_secured_and_keeps_its_secrets(data):
    start(
        data,
        "--brokers=1",
        "--rights",
        "--tls",
        "--registry-port=5000",
        "--log-level=info",
        "--log-format=json",
    )
    password = (data / "admin.password").read_text().strip()
    for name in "admin.password", "users", "node.secret", "node-1/server.properties":
        assert (data / name).stat().st_mode & 0o777 == 0o600
    authority, certificate = data / "authority.pem", data / "node-1/certificate.pem"
    access = "127.0.0.1:9092", ("admin", password), (authority, certificate)
    registry_process.RegistryProcess.assert_called_once_with(5000, access, data / "registry.log")
    up.Supervisor.assert_called_once_with(
        data,
        f"the lock of {data}",
        ANY,
        "info",
        "json",
        registry=registry_process.RegistryProcess(),
    )
    assert {"https://127.0.0.1:5000", "admin:secret"} <= set(settings_of(data).values())

    assert "admin:secret" not in start(data, "--sasl").output
    assert (data / "users").read_text() == f"admin:{password}\n"
    expected = {
        "listeners": "SASL_SSL://127.0.0.1:9092",
        "listener.security.protocol.map": "CONTROLLER:SSL",
        "ssl.keystore.location": str(certificate),
        "ssl.truststore.location": str(authority),
        "node.secret.file": str(data / "node.secret"),
        "sasl.bootstrap.users.file": str(data / "users"),
        "authorizer.class.name": STANDARD_AUTHORIZER,
        "super.users": "User:admin",
    }
    assert expected.items() <= settings_of(data).items()
    start(data, "--no-rights")
    assert expected.keys() - settings_of(data).keys() == {"authorizer.class.name", "super.users"}


def test_advertise_opens_only_a_second_listener_and_only_for_one_start(data):
    assert "no authentication" in start(data, "--advertise=my-host").stderr
    node = settings_of(data, 2)
    assert node["listeners"] == "PLAINTEXT://127.0.0.1:9093,REMOTE://192.0.2.1:19093"
    assert node["advertised.listeners"] == "PLAINTEXT://127.0.0.1:9093,REMOTE://my-host:19093"
    assert not [key for key, value in node.items() if "0.0.0.0" in value]
    assert "only this machine" in start(data).stderr
    assert settings_of(data, 2)["listeners"] == "PLAINTEXT://127.0.0.1:9093"


@pytest.mark.parametrize("host", ["198.51.100.1", "router", "debian", "unknown"])
def test_a_host_that_is_not_this_machine_needs_a_login(data, host):
    start(data)
    assert "needs a login" in start(data, f"--advertise={host}", code=2).output
    assert (load(data).advertised, "REMOTE" in settings_of(data)["listeners"]) == ("", False)
    open_port = "--set=listener.name.remote.sasl.enabled.mechanisms="
    assert "no authentication" in start(data, f"--advertise={host}", open_port).stderr
    start(data.with_name("guarded"), f"--advertise={host}", "--sasl")
    assert settings_of(data.with_name("guarded"))["listeners"].endswith("REMOTE://0.0.0.0:19092")


def test_prometheus_gets_a_token_however_the_logins_are_set(data):
    start(data, "--brokers=1")
    assert not (data / "prometheus.token").exists()
    start(data, "--set=listeners=SASL_PLAINTEXT://127.0.0.1:9092")
    token = data / "prometheus.token"
    listed = Path(settings_of(data)["http.tokens.file"])
    assert listed.read_text() == f"prometheus:{token.read_text()}\n"
    assert not (token.stat().st_mode | listed.stat().st_mode) & 0o077
    start(data)
    assert "http.tokens.file" not in settings_of(data)


def test_the_second_listener_is_secured_like_the_first(data):
    assert start(data, "--advertise=fd00::1", "--sasl", "--tls").stderr == ""
    assert settings_of(data)["listener.security.protocol.map"] == "CONTROLLER:SSL,REMOTE:SASL_SSL"
    assert load(data).remote_bootstrap.startswith("[fd00::1]:19092,")


def test_addresses_that_cannot_work_are_refused(data):
    for host in "0.0.0.0", "host:9092", "9092", "":
        assert "cannot connect" in start(data, f"--advertise={host}", code=2).output
    listeners = "--set=listeners=PLAINTEXT://0.0.0.0:9092"
    assert "--advertise HOST" in start(data, listeners, code=2).output
    start(data, listeners, "--brokers=1")


def test_settings_may_have_units(data):
    start(data, "--set=log.retention.ms=30d", "--set=log.segment.bytes=64MiB")
    found = settings_of(data)
    assert (found["log.retention.ms"], found["log.segment.bytes"]) == ("2592000000", "67108864")
