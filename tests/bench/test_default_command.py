"""``pegel bench`` without the name of a command."""

import pytest
from click.testing import CliRunner

from pegel_bench.cli import bench


@pytest.mark.parametrize("arguments", [["--acks", "all"], ["--seconds", "1", "--acks=1"]])
def test_an_option_of_other_commands_is_answered_with_their_names(arguments):
    result = CliRunner().invoke(bench, arguments)
    assert result.exit_code == 2
    assert "These commands have the option --acks:" in result.output
    assert "  pegel bench latency\n" in result.output
    assert "  pegel bench throughput\n" in result.output


def test_a_mistyped_option_gets_the_usual_suggestion():
    result = CliRunner().invoke(bench, ["--detials"])
    assert result.exit_code == 2
    assert "--details" in result.output


def test_the_help_lists_the_everyday_commands_first():
    everyday, special = CliRunner().invoke(bench, ["--help"]).output.split("Special measurements:")
    assert "\n  end-to-end " in everyday
    assert "\n  baseline " in special


def test_options_before_the_command_are_answered_with_the_right_order():
    result = CliRunner().invoke(bench, ["--seconds", "1", "latency"])
    assert "options must follow the command: pegel bench latency" in result.output
