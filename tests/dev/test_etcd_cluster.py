"""The etcd with which ``make etcd-answers`` compares."""

from __future__ import annotations

import pytest

from dev.campaigns.programs.etcd_cluster import find_program
from pegel.testing import ClusterError


def test_a_missing_etcd_is_named_with_how_to_install_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    with pytest.raises(ClusterError, match="apt install etcd-server"):
        find_program(None)
    with pytest.raises(ClusterError, match="/no/etcd is not a program"):
        find_program("/no/etcd")
