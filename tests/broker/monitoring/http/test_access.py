"""The log describes correctly what everybody may do on a node's pages."""

from __future__ import annotations

import pytest

from pegel_broker.config.node_config import NodeConfig
from pegel_broker.monitoring.http.access import may_show_groups, open_to_all

SASL = {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "http.authentication": "none"}


@pytest.mark.parametrize(
    ("host", "settings", "groups", "words"),
    [
        ("0.0.0.0", {}, False, "can see the state of the cluster"),
        ("0.0.0.0", {"page.access": "none"}, False, "can see the state of the cluster"),
        ("0.0.0.0", {"page.access": "read"}, True, "can read all records and groups"),
        ("0.0.0.0", {"page.access": "change"}, True, "can read, write and delete everything"),
        ("127.0.0.1", {}, True, "can read, write and delete everything"),
        ("0.0.0.0", {"page.access": "change", **SASL}, False, "can see the state of the cluster"),
    ],
)
def test_what_anonymous_visitors_may_do(
    host: str, settings: dict[str, str], groups: bool, words: str
) -> None:
    config = NodeConfig(1, "/d", {1: ("127.0.0.1", 1)}, http=(host, 0), settings=settings)
    assert may_show_groups(config) is groups
    assert words in open_to_all(config)
