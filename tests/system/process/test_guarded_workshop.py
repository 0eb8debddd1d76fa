"""The fault page of ``pegel up`` with authentication or TLS."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

import pegel
from dev.support.asking import ask_page
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process


def _break_and_mend(address: str, login: str = "", trusted: str | None = None) -> None:
    """Breaks and repairs a node under load; nothing is lost."""

    def ask(what: str, order: Mapping[str, object] | None = None) -> dict[str, Any]:
        return ask_page(address, what, order, login, trusted)

    def acknowledged() -> int:
        return sum(point[1] for point in ask("workshop")["load"]["points"])

    ask("load", {"on": True})
    wait_until(lambda: acknowledged() > 0, "the load is on")
    assert ask("order", {"act": "kill", "node": 1})["nodes"] == {"1": "dead"}
    before = acknowledged()
    assert not ask("order", {"act": "start", "node": 1}).get("error")
    wait_until(
        lambda: ask("workshop")["nodes"] == {"1": "running"}, "it is started once it has ended"
    )
    wait_until(lambda: acknowledged() > before, "the load goes on")
    ask("load", {})
    count = ask("count", {})
    assert count["acknowledged"] > 0
    assert count["lost"] == 0


def test_the_first_user_can_break_nodes() -> None:
    with LocalCluster(brokers=1, sasl=True) as cluster:
        own = cluster.credentials
        _break_and_mend(cluster.page, f"{own.user}:{own.password}")

        with pegel.Client(cluster.bootstrap, credentials=own) as client:
            client.admin.set_user(own.user, "a new one")
        wait_until(
            lambda: _counts(cluster.page, "admin:a new one"), "the page uses the new password"
        )
        assert not _counts(cluster.page, f"{own.user}:{own.password}")


def _counts(address: str, login: str) -> bool:
    """Whether the page's own client is authenticated yet."""
    try:
        return "acknowledged" in ask_page(address, "count", {}, login)
    except OSError:
        return False


@pytest.mark.nightly
def test_nodes_with_tls_can_be_broken_by_clients_with_and_without_it() -> None:
    with LocalCluster(brokers=1, tls=True) as cluster:
        assert ask_page(cluster.page, "about") == {"workshop": True, "access": "change"}
        encrypted = cluster.page.replace("http://", "https://")
        _break_and_mend(encrypted, trusted=cluster.authority)


@pytest.mark.nightly
def test_with_certificates_only_there_is_no_fault_page(tmp_path: Path) -> None:
    """Every user of the machine could use it."""
    command = [
        sys.executable,
        "-m",
        "pegel",
        "up",
        "--brokers",
        "1",
        "--base-port",
        "0",
        "--json",
        "--until-eof",
        "--data-dir",
        "c",
        "--tls",
        "--set",
        "ssl.client.auth=requested",
    ]
    with subprocess.Popen(
        command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as up:
        assert up.stdout is not None
        assert json.loads(up.stdout.readline())["page"] is None
        up.communicate()
    assert up.returncode == 0


@pytest.mark.nightly
def test_tests_are_told_that_there_is_no_fault_page() -> None:
    with LocalCluster(brokers=1, tls=True, settings={"ssl.client.auth": "requested"}) as cluster:
        assert cluster.page == ""
