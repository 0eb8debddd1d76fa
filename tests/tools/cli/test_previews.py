"""``--dry-run`` fails where ``--execute`` does."""

import pytest

from pegel.errors import AuthorizationError
from pegel_tools.dry_run.rights import check_move_rights
from tests.tools.cli.harness import node_and_commands

pytestmark = [pytest.mark.process, pytest.mark.ci]

WITH_ACLS = {
    "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow_everyone_if_no_acl_found": "true",
}
RESET, FORGET = "groups reset-offsets g --to-earliest", "groups delete-offsets g --topic t"


async def _fill(client):
    await client.create_topic("t", partitions=1)
    await client.send("t", b"x")
    await client.admin.alter_group_offsets("g", {("t", 0): 1})


@pytest.mark.parametrize(
    ("line", "operation", "resource"),
    [
        ("topics trim t --all", "delete", "t"),
        (RESET, "read", "t"),
        (RESET, "read", "--group g"),
        ("groups reset-offsets new --from-group g", "read", "--group new"),
        (FORGET, "delete", "--group g"),
        ("topics alter t -c retention.ms=-1", "alter-configs", "t"),
        ("topics create new", "create", "new"),
    ],
)
async def test_a_missing_right(line, operation, resource):
    async with node_and_commands(**WITH_ACLS) as (client, run):
        await _fill(client)
        await run("rights allow ANONYMOUS alter --cluster")
        await run(f"rights allow ANONYMOUS describe {resource}")
        for flag in "--dry-run", "--execute":
            assert f"{operation} {resource}" in (await run(f"{line} {flag}", code=1)).err
        await run(f"rights allow ANONYMOUS {operation} {resource}")
        for flag in "--dry-run", "--execute":
            await run(f"{line} {flag}")


async def test_a_deletion_only_warns_because_a_right_on_the_cluster_may_allow_it():
    async with node_and_commands(**WITH_ACLS) as (client, run):
        await _fill(client)
        assert not (await run("topics delete t --dry-run")).err
        await run("rights allow ANONYMOUS describe t")
        assert "Delete on the cluster" in (await run("topics delete t --dry-run")).err
        await run("topics delete t")


@pytest.mark.parametrize("line", [RESET, FORGET])
async def test_a_group_with_members(line):
    async with node_and_commands() as (client, run):
        await _fill(client)
        async with client.consumer("t", group="g") as consumer:
            await consumer.wait_for_assignment()
            await run(line)
            for flag in "--dry-run", "--execute":
                await run(f"{line} {flag}", code=1)
        await run(f"{line} --dry-run")


async def test_names_that_collide_with_each_other() -> None:
    async with node_and_commands() as (client, run):
        for flag in "--dry-run", "--execute":
            assert "collides" in (await run(f"topics create a.b a_b {flag}", code=1)).err
        assert not await client.admin.list_topics()


async def test_the_right_to_move_replicas() -> None:
    async with node_and_commands(**WITH_ACLS) as (client, run):
        await check_move_rights(client, 10)
        await run("rights allow ANONYMOUS describe --cluster")
        with pytest.raises(AuthorizationError, match="alter --cluster"):
            await check_move_rights(client, 10)
