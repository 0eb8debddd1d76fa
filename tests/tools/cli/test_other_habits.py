"""Arguments that are typed as for other tools are refused with advice, and never misread."""

import pytest

from tests.tools.cli.harness import node_and_commands

_ADVICE = {
    "topics create orders 6": "use -p or -r",
    "topics delete a,b --if-exists": "each topic separately",
    "groups list --topic a,b": "each topic separately",
    "consume a,b -e": "each topic separately",
    "topics alter ^a -p 2": "not a pattern",
    "consume -t a -J": "Use --json",
    "produce a -X acks=1": "-F reads the settings",
    "topics create --topic c": "without an option",
    "topics grow a -p 2 --dry-run": "`pegel topics alter --dry-run` previews",
    "groups delete g --dry-run": "export-offsets",
    "groups reset-offsets g --all-topics": "Leave it out",
    "consume a -o s@1700000000000": "--since",
}


@pytest.mark.ci
@pytest.mark.process
async def test_a_habit_gets_advice_and_changes_nothing():
    async with node_and_commands() as (client, run):
        await run("topics create 7 a b")
        for command, advice in _ADVICE.items():
            assert advice in (await run(command, code=2)).err
        assert "so none was created" in (await run("topics create c a", code=1)).err
        await run("topics delete '^a{1,2}' --execute")
        assert sorted(topic.name for topic in await client.admin.list_topics()) == ["7", "b"]
