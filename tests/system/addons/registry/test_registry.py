"""The schema registry as a process: with `pegel up`, with security, and after a restore."""

from __future__ import annotations

import json
import os
import re
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

import pegel
from dev.campaigns.addons.registry.failover.clients import stored_in
from dev.campaigns.addons.registry.failover.copies import running_copies
from dev.support.manual import PAGES, examples
from dev.support.processes import PATIENT, WAIT
from dev.support.registry_client import RegistryClient, record
from dev.support.registry_core import confluents
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_addons.registry.server import extra
from pegel_addons.registry.server.metrics import REGISTRY
from pegel_tools.cli.main import pegel as command
from tests.system.process.command import pegel_command

pytestmark = pytest.mark.process

PAGE = "guides/schema-registry.md"
SERVER_PAGE = (PAGES / "guides/schema-registry-server.md").read_text()


@contextmanager
def pegel_up(directory: Path, *options: str) -> Iterator[dict[str, Any]]:
    """Yields what it prints when it is ready."""
    words = [sys.executable, "-m", "pegel", "up", "--json", "--until-eof", "--brokers", "1"]
    words += ["--data-dir", str(directory), "--base-port", "0", "--registry-port", "0", *options]
    words += [f"--set={key}={value}" for key, value in PATIENT.items()]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        yield json.loads(process.stdout.readline())
    assert process.returncode == 0


def on_the_page(page: RegistryClient, topic: str) -> list[object]:
    """The values, once the page can decode them: it gives the registry only a few seconds."""
    values: list[dict[str, str]] = []

    def are_decoded() -> bool:
        found = page.ok(f"GET /page/api/records?topic={topic}&at=oldest")
        values[:] = [each["value"] for each in found["records"]]
        return all(value.get("name") for value in values)

    wait_until(are_decoded, "the page decodes the records", pause=0.1)
    return [json.loads(value["text"]) for value in values]


def test_the_manual_leads_to_an_evolved_record_on_the_page(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", WAIT)
    with pegel_up(tmp_path, "--registry") as ready:
        url, bootstrap = ready["registry"], ready["bootstrap"]
        ours = {"http://127.0.0.1:8081": url, "localhost:9092": bootstrap}
        exec(examples(PAGE, "A first record", **ours)[0], {})
        shown = on_the_page(RegistryClient(f"http://{ready['page']}"), "payments")
        assert shown == [{"euros": 5}, {"euros": 7, "payer": "Ada"}]
        metrics = RegistryClient(url).ok("GET /metrics")
        assert "pegel_registry_versions 2" in metrics
        assert all(f"# TYPE {metric.name} " in metrics for metric in REGISTRY)
    with pytest.raises(OSError, match="refused"):
        RegistryClient(url).ask("GET /")


@pytest.mark.ci
def test_a_missing_extra_says_what_to_install(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(extra, "find_spec", lambda _name: None)
    up = ["up", "--registry", "--base-port", "0", "--data-dir", str(tmp_path / "new")]
    for words in ["registry"], up:
        done = CliRunner().invoke(command, words)
        assert (done.exit_code, "pip install avro fastavro" in done.stderr) == (1, True)


@pytest.mark.ci
def test_a_port_in_use_is_reported_before_anything_starts(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        words = ["up", "--base-port", "0", "--data-dir", str(tmp_path / "new")]
        done = CliRunner().invoke(command, [*words, f"--registry-port={taken.getsockname()[1]}"])
    assert (done.exit_code, "--registry-port" in done.stderr) == (1, True)
    assert not (tmp_path / "new").exists()


@pytest.mark.nightly
def test_it_has_the_clusters_tls_users_and_acls(tmp_path: Path) -> None:
    with pegel_up(tmp_path, "--rights", "--tls") as ready:
        bootstrap, authority = ready["bootstrap"], str(tmp_path / "authority.pem")
        password = (tmp_path / "admin.password").read_text().strip()
        tls = ssl.create_default_context(cafile=authority)
        admin = RegistryClient(
            ready["registry"].replace("http:", "https:"), login=f"admin:{password}", tls=tls
        )
        secret = admin.register("salaries-value", record("Salary", "euros"))
        credentials = pegel.Scram512("admin", password)
        with pegel.Client(bootstrap, credentials=credentials, tls=authority) as client:
            client.create_topic("salaries", partitions=1)
            client.send("salaries", b"\0" + secret.to_bytes(4) + b"\x02")
            for user in "alice", "registry":
                client.admin.set_user(user, f"{user}'s own")
            client.admin.allow("alice", "write", topic="orders")
        page = RegistryClient(f"http://{ready['page']}", login=f"admin:{password}")
        assert on_the_page(page, "salaries") == [{"euros": 1}]

        # Another copy, with no more rights than the manual gives it.
        cluster = {"PEGEL_BOOTSTRAP": bootstrap, "PEGEL_TLS_CA": authority}
        for line in re.findall(r"^\$ pegel (rights allow registry .*)", SERVER_PAGE, re.MULTILINE):
            login = {"PEGEL_USER": "admin", "PEGEL_PASSWORD": password}
            assert CliRunner(env=cluster | login).invoke(command, line).exit_code == 0
        (tmp_path / "tokens").write_text("prometheus:scrapes\n")
        login = {"PEGEL_USER": "registry", "PEGEL_PASSWORD": "registry's own"}
        options = ["--web-tokens", str(tmp_path / "tokens")]
        with running_copies(
            bootstrap, 1, tmp_path, options, os.environ | cluster | login
        ) as copies:
            url = copies[0].url()
            nobody, alice = RegistryClient(url), RegistryClient(url, login="alice:alice's own")
            assert nobody.error("GET /subjects") == nobody.error("GET /metrics") == 401
            assert RegistryClient(url, login="alice:wrong").error("GET /subjects") == 401
            assert nobody.ask("GET /healthz").status in {200, 503}
            assert nobody.ask("GET /metrics", None, {"authorization": "Bearer scrapes"})[0] == 200

            assert alice.register("orders-value", record("Order")) == secret + 1
            assert alice.ok("GET /subjects") == ["orders-value"]
            assert [each["id"] for each in alice.ok("GET /schemas")] == [secret + 1]
            reference = {"name": "Salary", "subject": "salaries-value", "version": 1}
            for line, body in {
                f"GET /schemas/ids/{secret}": None,
                "GET /subjects/salaries-value/versions/1": None,
                "POST /subjects/salaries-value/versions": {"schema": '"int"'},
                "POST /subjects/orders-key/versions": {
                    "schema": '"int"',
                    "references": [reference],
                },
                "DELETE /subjects/orders-value": None,
                "PUT /config": {"compatibility": "NONE"},
                "PUT /mode/orders-value": {"mode": "IMPORT"},
            }.items():
                assert alice.error(line, body) == 40301, line


@pytest.mark.nightly
def test_a_restore_keeps_ids_and_does_not_free_deleted_ones(tmp_path: Path) -> None:
    place = str(tmp_path / "backup")
    with (
        LocalCluster(brokers=1, settings=PATIENT) as old,
        running_copies(old.bootstrap, 1, tmp_path) as copies,
    ):
        api = RegistryClient(copies[0].url())
        assert [api.register(name, record(name)) for name in ("a", "b", "c")] == [1, 2, 3]
        for path in "b", "c", "c?permanent=true":
            api.ok(f"DELETE /subjects/{path}")
        api.ok("PUT /config/a", {"compatibility": "FULL"})
        before = stored_in(copies[0].url())
        assert pegel_command(old, "backup", "create", place, "--timeout", "60")[0] == 0
    with LocalCluster(brokers=1, settings=PATIENT) as new:
        code, _, said = pegel_command(new, "backup", "restore", place, "--timeout", "60")
        assert code == 0, said
        with running_copies(new.bootstrap, 1, tmp_path) as copies:
            api = RegistryClient(copies[0].url())
            assert stored_in(copies[0].url()) == before
            assert api.ok("GET /subjects") == ["a"]
            assert api.ok("GET /config/a") == {"compatibilityLevel": "FULL"}
            assert api.register("d", record("d")) == 4


@pytest.mark.ci
def test_a_takeover_is_checked_without_writing(kafka: Any) -> None:
    topic = "schemas-of-the-old-registry"

    def check(*more: str) -> Any:
        words = ["registry", "-b", kafka.bootstrap, "--topic", topic, "--check-takeover", *more]
        command = [sys.executable, "-m", "pegel", *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=WAIT, check=False)

    with pegel.Client(kafka.bootstrap) as client:
        missing = check()
        assert (missing.returncode, "there is no topic" in missing.stderr) == (1, True)
        client.create_topic(topic, partitions=1, config={"cleanup.policy": "compact"})
        assert check().returncode == 1, "an empty topic proves nothing"
        key, value = confluents("orders-value", 1, 1, record("Order", "id"))
        client.send(topic, value, key=key)
        clean = check("--json")
        assert (clean.returncode, json.loads(clean.stdout)["differences"]) == (0, [])
        key, value = confluents("carts-key", 1, 2, record("shop-db.Key", "id"))
        assert client.send(topic, value, key=key).offset == 1
        found = check()
    assert found.returncode == 1
    assert found.stdout.startswith("subject carts-key, version 1 (id 2)\n")
    assert found.stdout.endswith("1 difference in 2 subjects with 2 versions\n")
    assert max(map(len, found.stdout.splitlines())) <= 80
    assert check("--listen", ":0").returncode == 2
