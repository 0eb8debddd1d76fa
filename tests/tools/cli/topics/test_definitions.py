"""``pegel topics export`` and ``apply``, and their file."""

import json

import pytest

from pegel_tools.cli.topics.definitions_file import document_of, read_definitions, toml_lines
from pegel_tools.many_topics import Definition
from tests.tools.cli.harness import node_and_commands

CLEAN = """[[topics]]
name = "a.b"
partitions = 2
[topics.settings]
"retention.ms" = "7d"
"cleanup.policy" = "compact,delete"
"""
MEANT = {
    "a.b": Definition(2, None, {"retention.ms": "604800000", "cleanup.policy": "compact,delete"})
}


@pytest.mark.parametrize(
    "text",
    [
        CLEAN,
        "\ufeff" + CLEAN.replace("\n", "\r\n"),
        CLEAN.replace("\n", "\r"),
        CLEAN.replace('"retention.ms" = "7d"', "retention.ms = 604_800_000"),
        CLEAN.replace('"compact,delete"', '["compact", "delete"]'),
        CLEAN.replace("partitions = 2", 'Partitions = "2"').replace(".settings", ".config"),
        json.dumps(document_of(MEANT), indent=2),
    ],
)
def test_a_file_means_the_same_however_it_is_typed_and_saved(text):
    assert read_definitions(text.encode()) == MEANT


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", r"needs a section \[\[topics"),
        (CLEAN * 2, "topic a.b: it is defined twice"),
        (CLEAN.replace('"7d"', "7d"), "line 5.*in quotes"),
        (CLEAN.replace('"7d"', "“7d”"), "curly quotes"),
        (CLEAN.replace('"7d"', "604800"), "write retention.ms=604800000"),
        (CLEAN.replace("partitions", "partitons"), "did you mean partitions"),
        (CLEAN.replace("= 2", "= true"), "partitions must be a whole number"),
        (CLEAN.replace("[topics.settings]", ""), "settings go below"),
        (CLEAN + "replication = 3", "replication goes above"),
        ("topics:\n  - name: a", "shows the format"),
        ('{"topics": [{"name": "a", "name": "b"}]}', "given twice"),
        ('{"topics": ' + "[" * 5000, "nested too deeply"),
    ],
    ids=range(12),
)
def test_a_mistake_is_named(text, cause):
    with pytest.raises(ValueError, match=cause):
        read_definitions(text.encode())


@pytest.mark.parametrize("topics", [{}, {"t": Definition(1, 3, {"retention.ms": "3600"})}])
def test_an_export_can_be_read_again(topics):
    assert read_definitions("\n".join(toml_lines(topics)).encode()) == topics


@pytest.mark.process
async def test_a_cluster_is_made_to_match_an_export():
    async with node_and_commands() as (_, run):
        await run("topics create a -p 3 -c retention.ms=30d -c retention.bytes=10GB")
        await run("topics create b")
        saved = (await run("topics export")).out
        assert '"retention.bytes" = "10000000000"' in saved
        await run("topics delete a")
        await run("topics create a other -c segment.ms=1h")
        await run("topics alter b -c retention.ms=1h")
        assert (await run("topics apply -", stdin=saved.encode())).out.count("would alter") == 2
        await run("topics delete b")
        await run("topics apply - --execute", stdin=saved.encode())
        assert (await run("topics export a b")).out == saved
        again = json.loads((await run("topics apply - --json", stdin=saved.encode())).out)
        assert (again["changes"], again["not_in_file"]) == ([], ["other"])


@pytest.mark.process
async def test_nothing_changes_if_a_topic_would_shrink_or_lose_records():
    async with node_and_commands() as (_, run):
        await run("topics create wide -p 3")
        await run("topics create forever -c retention.ms=-1")
        await run("topics create table -c cleanup.policy=compact")
        before = (await run("topics export")).out
        for topic, cause in (
            ({"name": "wide", "partitions": 2}, "cannot shrink"),
            ({"name": "wide", "replication": 2}, "broker"),
            ({"name": "wide", "settings": {"retention.m": 1}}, "did you mean retention.ms"),
            ({"name": "forever"}, "may delete records"),
            ({"name": "table"}, "may delete records"),
        ):
            file = json.dumps({"topics": [{"name": "new"}, topic]}).encode()
            assert cause in (await run("topics apply - --execute", code=1, stdin=file)).err
        assert (await run("topics export")).out == before


@pytest.mark.process
async def test_missing_settings_delete_no_records_of_a_compacted_topic():
    bare = b'[[topics]]\nname = "t"\n'
    compacted = bare + b'settings.cleanup.policy = "compact"\n'
    async with node_and_commands() as (_, run):
        await run("topics create t -c cleanup.policy=compact -c retention.ms=-1")
        refused = await run("topics apply - --execute", stdin=bare, code=1)
        assert "cleanup.policy=compact, which the file lacks" in refused.err
        await run("topics alter t -c min.compaction.lag.ms=30d -c delete.retention.ms=1h")
        refused = await run("topics apply - --execute", stdin=compacted, code=1)
        assert "min.compaction.lag.ms" in refused.err
        assert "retention.ms" not in refused.err  # These defaults keep no fewer records.


@pytest.mark.process
async def test_previews_name_the_effective_values_and_the_records_that_go() -> None:
    async with node_and_commands() as (_, run):
        await run("topics create t -p 1 -c retention.ms=-1")
        await run("produce t", stdin=b"1\n2\n3\n")
        file = (
            b'[[topics]]\nname = "t"\n[topics.settings]\n"retention.ms" = -1\n"retention.bytes" = 0'
        )
        for command, stdin, texts in (
            ("alter t --unset retention.ms --dry-run", b"", ["604800000 (default)", "no records"]),
            ("alter t --set retention.bytes=0 --dry-run", b"", ["up to 3 records"]),
            ("delete t --dry-run", b"", ["up to 3 records"]),
            ("create new --dry-run", b"", ["1 replica", "retention.ms=604800000 (default)"]),
            ("delete t --dry-run --json", b"", ['"expired": 3']),
            ("create new --dry-run --json", b"", ["retention.ms=604800000 (default)"]),
            ("apply -", file, ["retention.bytes -1 (default) -> 0", "deletes up to 3 records"]),
        ):
            told = (await run(f"topics {command}", stdin=stdin)).out
            assert all(text in told for text in texts), told
