"""``pegel bench`` without the name of a command."""

from click.testing import CliRunner

from pegel_bench.cli import bench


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
