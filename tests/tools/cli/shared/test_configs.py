"""``configs`` of topics, groups and brokers, on a real node."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

import pegel
from dev.support.node import running_node
from tests.tools.cli.harness import pegel as command


@pytest.mark.process
async def test_settings_of_groups_and_brokers_are_changed_and_shown() -> None:
    async def body(system: SimpleNamespace) -> None:
        group = ("groups", "configs", "workers")
        code, out, _ = await command(system, *group)
        assert (code, out) == (0, "all settings of group workers are defaults; --all shows them\n")
        code, out, _ = await command(system, *group, "--set", "share.auto.offset.reset=earliest")
        assert (code, out.splitlines()[1].split()) == (
            0,
            ["share.auto.offset.reset", "earliest", "group"],
        )
        code, out, _ = await command(system, *group, "--set", "share.session.timeout.ms=50s")
        assert (code, "50000" in out.split()) == (0, True)
        await command(system, *group, "--unset", "share.session.timeout.ms")
        code, out, _ = await command(
            system, *group, "--unset", "share.auto.offset.reset", "--json", "--all"
        )
        shown = json.loads(out)
        assert (shown["group"], {c["source"] for c in shown["configs"]}) == ("workers", {"DEFAULT"})

        every = ("cluster", "configs")
        code, _, err = await command(system, *every, "--set", "log.retention.ms=604800")
        assert (code, "write log.retention.ms=604800000" in err) == (2, True)
        code, _, err = await command(system, *every, "--set", "log.retention.ms=604800ms")
        assert (code, "deletes records after 10 m 4 s" in err) == (0, True)
        code, out, _ = await command(system, *every, "--set", "log.retention.ms=86400000")
        assert (code, "log.retention.ms" in out) == (0, True)
        code, out, _ = await command(system, *every, "1")
        assert code == 0
        assert "log.retention.ms 86400000 dynamic default broker" in " ".join(out.split())
        code, _, err = await command(system, *every, "--set", "node.id=7")
        assert (code, err.startswith("pegel: all brokers: ")) == (1, True)
        code, _, err = await command(system, *every, "1", "--loggers", "--set", "pegel.x=DEBUG")
        assert (code, err.startswith("pegel: broker logger '1': ")) == (1, True)
        code, out, _ = await command(system, *every, "1", "--loggers", "--json")
        shown = json.loads(out)
        assert (shown["broker"], shown["configs"][-1]["key"]) == ("1", "root")

    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        await body(SimpleNamespace(bootstrap=f"{host}:{port}"))


async def test_resources_are_named_in_words() -> None:
    async def body(admin: pegel.client.Admin) -> None:
        await admin.alter_config("group", "workers", {"share.auto.offset.reset": "earliest"})
        found = await admin.describe_config(pegel.ConfigResourceType.GROUP, "workers")
        assert found == await admin.describe_config("group", "workers")
        assert "earliest" in {entry.value for entry in found}
        with pytest.raises(ValueError, match=r"resource must be .*, not 'groups'"):
            await admin.alter_config("groups", "workers", {})  # type: ignore[arg-type]
        with pytest.raises(ValueError, match=r"a broker must be \"1\", its id, .* not 'one'"):
            await admin.describe_config("broker", "one")
        with pytest.raises(TypeError, match="name must be text, not int: 1"):
            await admin.describe_config("broker", 1)  # type: ignore[arg-type]

    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            await body(client.admin)
