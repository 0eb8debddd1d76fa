"""What `pegel up` prints: every line is correct and can be copied as it is."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from pegel_deploy.local_cluster.layout import (
    ARBITER,
    BOTH,
    OBSERVER,
    Layout,
    NodeLayout,
)
from pegel_deploy.local_cluster.ready_message import lines, yet_to_vote

LAYOUT = Layout("c", {1: NodeLayout((9092, 9093, 9094))})


def _said(directory: Path, page: str = "127.0.0.1:9095") -> list[str]:
    nodes = [{"id": 1, "http": "127.0.0.1:9094"}]
    return lines(LAYOUT, directory, nodes, page, 0.5)[1:-1]


def test_the_metrics_of_every_node_are_named(tmp_path: Path) -> None:
    nodes = [{"id": 1, "http": "127.0.0.1:9098"}, {"id": 2, "http": "127.0.0.1:9099"}]
    assert lines(LAYOUT, tmp_path, nodes, "", 0.5)[-1] == (
        "metrics: http://127.0.0.1:9098/metrics http://127.0.0.1:9099/metrics"
    )


@pytest.mark.parametrize("rights", [False, True])
def test_with_acls_the_right_that_the_token_needs_is_named(tmp_path: Path, rights: bool) -> None:
    (tmp_path / "users").touch()
    (tmp_path / "prometheus.token").touch()
    layout = Layout("c", LAYOUT.nodes, rights=rights)
    metrics = lines(layout, tmp_path, [{"id": 1, "http": "127.0.0.1:9094"}], "", 0.5)[-1]
    assert f"bearer token in {tmp_path}/prometheus.token" in metrics
    assert ("`pegel rights allow prometheus describe --cluster`" in metrics) == rights


def test_a_cluster_without_tls_prints_only_its_address(tmp_path: Path) -> None:
    assert _said(tmp_path) == ["see it in a browser: http://127.0.0.1:9095/"]
    assert _said(tmp_path, page="") == ["see it in a browser: http://127.0.0.1:9094/"]


@pytest.mark.parametrize(("users", "protocol"), [(False, "SSL"), (True, "SASL_SSL")])
def test_a_cluster_with_tls_prints_the_ca_certificate(
    tmp_path: Path, users: bool, protocol: str
) -> None:
    authority, password = tmp_path / "authority.pem", tmp_path / "admin.password"
    authority.touch()
    if users:
        (tmp_path / "users").touch()
    browser, *others = _said(tmp_path)
    login = f"log in as admin, with the password in {password}; " if users else ""
    assert browser == (
        f"see it in a browser: http://127.0.0.1:9095/ ({login}not encrypted, as only this "
        "machine can reach it; https:// works as well)"
    )
    assert others[0] == f"encrypted: export PEGEL_TLS_CA={authority}"
    assert others[1] == (
        f"other clients: security.protocol={protocol} ssl.ca.location={authority} "
        f"(Java: ssl.truststore.type=PEM ssl.truststore.location={authority})"
    )
    assert len(others) == 2 + users
    assert _said(tmp_path, page="")[0].startswith("see it in a browser: https://127.0.0.1:9094/ (")


def test_a_shell_reads_the_exports_whatever_the_folder_is_called(tmp_path: Path) -> None:
    folder = tmp_path / "Ann's site (1)"
    folder.mkdir()
    (folder / "authority.pem").touch()
    (folder / "users").touch()
    exports = [line.partition(": export ")[2] for line in _said(folder)]
    assert shlex.split(" ".join(exports)) == [
        f"PEGEL_TLS_CA={folder}/authority.pem",
        "PEGEL_USER=admin",
        f"PEGEL_PASSWORD_FILE={folder}/admin.password",
    ]


def test_a_node_that_was_added_but_does_not_vote_is_listed_with_the_command() -> None:
    roles = [BOTH, BOTH, BOTH, OBSERVER, ARBITER, BOTH]
    places = {i: NodeLayout((i, 100 + i, 200 + i), role) for i, role in enumerate(roles, 1)}
    layout = Layout("c", places, joining=[6])
    assert yet_to_vote(layout, [1, 2, 5, 6]) == [], "the vote of node 3 was removed"
    assert yet_to_vote(layout, [1, 2, 3]) == [
        "give node 5 its vote with: pegel cluster quorum add 5@127.0.0.1:105",
        "give node 6 its vote with: pegel cluster quorum add 6@127.0.0.1:106",
    ]


@pytest.mark.parametrize(
    ("ports", "is_told"), [([9092, 13270, 25564], True), ([9092, 9093, 9094, 25564], False)]
)
def test_commands_need_the_address_of_brokers_that_have_moved(
    tmp_path: Path, ports: list[int], is_told: bool
) -> None:
    layout = Layout("c", {i: NodeLayout((port, 1, 2)) for i, port in enumerate(ports, 1)})
    said = lines(layout, tmp_path, [], "127.0.0.1:9101", 0.5)
    assert (f"reach it: export PEGEL_BOOTSTRAP={layout.bootstrap}" in said) == is_told
