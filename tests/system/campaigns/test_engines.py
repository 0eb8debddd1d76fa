"""The verdicts of the campaign for Flink and Spark, whose engines run only in the nightly tier."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from dev.campaigns.programs.engines import __main__ as engines
from dev.campaigns.programs.engines.stage import difference

pytestmark = pytest.mark.ci


@pytest.mark.parametrize(
    ("found", "wanted", "expected"),
    [
        ("ba", "ab", ""),
        ("aab", "abc", "3 wanted, 1 missing, 1 extra"),
        ("", "", "0 wanted, 0 missing, 0 extra"),
    ],
)
def test_only_equal_results_are_exact(found, wanted, expected):
    assert difference(found, wanted) == expected


@pytest.mark.parametrize(
    ("findings", "code", "verdict"), [([], engines.NOT_RUN, "exact"), (["lost"], 1, "failed")]
)
def test_an_engine_that_cannot_be_installed_is_reported_as_not_run(
    monkeypatch, capsys, tmp_path, findings, code, verdict
):
    other = SimpleNamespace(TITLE="Other", install=str, campaign=lambda *_: findings)
    monkeypatch.setitem(engines.ENGINES, "spark", other)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert engines.main([]) == code
    flink, spark = capsys.readouterr().out.splitlines()[-2:]
    assert "not run: install a JDK" in flink
    assert spark == f"Other: {verdict}"
