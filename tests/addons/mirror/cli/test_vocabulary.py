"""The mirror takes the patterns and the client.properties of the other commands."""

from unittest.mock import patch

import click
import pytest

from pegel_addons.mirror.cli.arguments import chosen_plan, connector


def plan(**options):
    return chosen_plan({"sites": ("a=127.0.0.1:1", "b=127.0.0.1:2"), **options})


@pytest.mark.parametrize(
    ("pattern", "chosen"),
    [
        ("^test-", ["test-1", "test-123"]),
        (r"^test-\d{1,2}$", ["test-1"]),
        ("^.*", ["contest-1", "test-1", "test-123"]),
        ("^_", ["_schemas"]),
    ],
)
def test_a_regular_expression_matches_the_beginning(pattern, chosen):
    (route,) = plan(topics=[pattern]).routes
    assert route.chosen_topics(["test-1", "test-123", "contest-1", "_schemas", "__own"]) == chosen


def test_an_invalid_expression_is_refused():
    with pytest.raises(click.UsageError, match="route a -> b"):
        plan(topics=["^("])


def test_a_file_applies_only_to_its_site(tmp_path):
    (file := tmp_path / "client.properties").write_text(
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=alice\nsasl.password=a"
    )
    with patch("pegel.client.AsyncClient", lambda _bootstrap, options: options):
        options_of = connector(plan(to_command_config=str(file)), 1.0)
    assert (options_of("b").credentials.mechanism, bool(options_of("b").tls)) == ("PLAIN", True)
    assert (options_of("a").credentials, options_of("a").tls) == (None, None)
    with pytest.raises(click.UsageError, match="or none"):
        connector(plan(to_command_config=str(file), to_user="bob"), 1.0)
