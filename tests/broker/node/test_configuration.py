"""The settings of add-ons are checked together with those of the core."""

from __future__ import annotations

import pytest

from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.node.configuration import checked_config

NODE = {"node.id": "1", "data.dir": "/data", "controllers": "1@127.0.0.1:9093"}
URL, USER = "schema.registry.url", "schema.registry.basic.auth.user.info"


@pytest.mark.parametrize(
    ("settings", "problem"),
    [
        ({URL: "registry:8081"}, "that is not the URL of a schema registry"),
        ({URL: "https://alice:secret@registry"}, "is visible to everybody"),
        ({USER: "alice:secret"}, "is set, but no schema registry"),
    ],
)
def test_a_wrong_schema_registry_is_refused(settings: dict[str, str], problem: str) -> None:
    with pytest.raises(NodeConfigError, match=problem) as refused:
        checked_config(NODE | settings)
    assert "secret" not in str(refused.value)


def test_all_problems_are_reported_at_once() -> None:
    with pytest.raises(NodeConfigError) as refused:
        checked_config(NODE | {"num.partitions": "many", URL: "registry:8081"})
    first, second = refused.value.problems
    assert "num.partitions" in first
    assert URL in second


def test_a_valid_schema_registry_is_accepted() -> None:
    config = checked_config(NODE | {URL: "https://registry", USER: "alice:secret"})
    assert config.value_at_start(URL) == "https://registry"
