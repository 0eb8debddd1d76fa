"""``pegel quotas``: rates as people type them, and the life of a quota on a node."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dev.support.node import produce_request, records, running_node
from pegel.text.parsing.sizes import parse_rate
from pegel_tools.cli.access.quotas import _amount
from tests.tools.cli.harness import pegel


@given(st.integers(1, 10**12))
def test_what_is_shown_can_be_typed(rate: int) -> None:
    shown = parse_rate(_amount("producer_byte_rate", rate).replace(",", ""))
    assert shown == pytest.approx(rate, rel=0.001, abs=0.5)


@pytest.mark.process
async def test_a_quota_is_set_shown_and_removed() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        cluster = SimpleNamespace(bootstrap=f"{host}:{port}")

        said = ""

        async def quotas(*arguments: str) -> str:
            nonlocal said
            code, out, said = await pegel(cluster, "quotas", *arguments)  # type: ignore[arg-type]
            assert code == 0, said
            return out

        assert "there are no quotas" in await quotas("list")
        out = await quotas("set", "--user", "alice", "--write", "10MB/s", "--read", "50MB/s")
        assert out == "user alice: write 10 MB/s on each broker, read 50 MB/s on each broker\n"
        assert "this cluster does not authenticate clients" in said
        out = await quotas(
            "set", "--each-client-id", "--write", "1", "--time", "25%", "--changes", ".5"
        )
        assert out.endswith("time 25% on each broker, changes 0.5/s in the whole cluster\n")
        assert not said
        await node.create("t")
        client = await node.connect()
        await client.send(produce_request("t", records(b"x" * 1000)), 12)
        await client.frame()
        listed = await quotas("list")
        assert "nobody is" not in listed
        assert (
            "limits apply on each broker, but the limit on changes applies to the whole cluster\n"
            in listed
        )
        assert re.search(
            r"^broker 1: client id raw is throttled for [\d.]+ s more: "
            r"write 1\d\d(\.\d)? B/s is above its quota of 1 B/s$",
            listed,
            re.MULTILINE,
        )
        found = json.loads(await quotas("list", "--json"))
        assert found["quotas"] == [
            {
                "user": None,
                "client_id": "",
                "address": None,
                "limits": {
                    "producer_byte_rate": 1.0,
                    "request_percentage": 25.0,
                    "controller_mutation_rate": 0.5,
                },
            },
            {
                "user": "alice",
                "client_id": None,
                "address": None,
                "limits": {"producer_byte_rate": 1e7, "consumer_byte_rate": 5e7},
            },
        ]
        assert found["waiting"][0]["client_id"] == "raw"
        assert "removed producer_byte_rate\n" in await quotas(
            "remove", "--user", "alice", "--only", "write"
        )
        assert "removed consumer_byte_rate\n" in await quotas("remove", "--user", "alice")
        assert "there was no such quota" in await quotas("remove", "--user", "alice")
        assert "alice" not in await quotas("list")
        await quotas("set", "--address", "2001:DB8:0::5", "--connections", "5")
        assert "removed connection" in await quotas("remove", "--address", "2001:DB8:0::5")


@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (["--write", "1"], "whose quota"),
        (["--user", "a"], "how much"),
        (["--user", "a", "--each-user", "--write", "1"], "not both"),
        (["--user", "", "--write", "1"], "not be empty"),
        (["--user", "a", "--write", "fast"], "10MB/s"),
        (["--user", "a", "--time", "much"], "25%"),
        (["--user", "a", "--time", "nan"], "25%"),
        (["--user", "a", "--time", "-5"], "25%"),
        (["--each-user", "--connections", "5"], "--connections needs --address"),
        (["--address", "::1", "--connections", "5", "--write", "1"], "the only limit"),
    ],
)
def test_invalid_quotas_are_reported(arguments: list[str], why: str) -> None:
    from click.testing import CliRunner

    from pegel_tools.cli.access.quotas import quotas

    result = CliRunner().invoke(quotas, ["set", *arguments])
    assert result.exit_code == 2
    assert why in result.output
