"""Options are validated before any request is sent."""

from __future__ import annotations

import runpy

import click
import pytest
from click.testing import CliRunner

from pegel_tools.cli.access import quotas
from pegel_tools.cli.main import pegel
from pegel_tools.cli.records.produce import produce
from pegel_tools.cli.shared import value_types


@pytest.mark.parametrize(
    ("command", "why"),
    [
        ("topics create t --partitions 2147483648", "not in the range 1<=x<=2147483647"),
        ("topics create t --replication 32768", "not in the range 1<=x<=32767"),
        ("topics grow t --partitions 99999999999999999999", "not in the range"),
        ("consume t --partition 2147483648", "not in the range 0<=x<=2147483647"),
        ("explain t 2147483648", "not in the range"),
        ("cluster quorum remove 2147483648", "not in the range"),
        ("cluster quorum add 99999999999@a:1", "is not ID@HOST:PORT"),
        ("locks run nightly --once= -- true", "the label is empty"),
        ("state watch --from-revision 9223372036854775808", "not in the range"),
        ("topics list --timeout nan", "'nan' is not a duration"),
        ("topics list --timeout 0", "is not between 0.1 and 2000000 s"),
        ("topics list --timeout 99999999", "is not between 0.1 and 2000000 s"),
        ("quotas set --user ann --changes nan", "'nan' is not a number"),
        ("quotas set --each-address --connections inf", "'inf' is not a number"),
        ("quotas set --user ann --time 0.25", "may be a fraction: write 25% or 0.25%"),
        ("page --listen 9099", "'9099' has no host"),
        ("topics trim t --before-time 2999-01-01", "'2999-01-01' is in the future"),
        ("groups reset-offsets g --to-time 2999-01-01", "'2999-01-01' is in the future"),
        ("topics create t --set retention.bytes=10Gb", "or a size such as"),
        ("topics create t --set retention.ms=1M", "or a time such as"),
        ("topics create t --set retention.ms=10GB", "or a time such as"),
        ("topics create t --set retention.ms=604800.0", "write retention.ms=604800000"),
        ("up --set log.retention.hours=90m", "in whole hours"),
    ],
)
def test_invalid_values_are_usage_errors(command: str, why: str) -> None:
    done = CliRunner().invoke(pegel, command.split())
    assert (done.exit_code, why in done.output) == (2, True), done.output


def test_choices_are_case_insensitive() -> None:
    typed = ["t", "--acks", "ALL", "--compression", "LZ4"]
    chosen = produce.make_context("produce", typed).params
    assert (chosen["acks"], chosen["compression"]) == ("all", "lz4")


def test_options_load_with_the_oldest_click(monkeypatch: pytest.MonkeyPatch) -> None:
    """ParamType is generic only since Click 8.4, which packages like faust-streaming do not
    allow."""

    class ParamType:
        pass

    monkeypatch.setattr(click, "ParamType", ParamType)
    for module in (value_types, quotas):
        assert runpy.run_path(module.__file__)
