"""The bench tells an optimized Python from others, and notes the others in its results."""

from dataclasses import replace

import pytest

from pegel_bench.probes import environment, interpreter
from tests.bench.reports import report

DEBIAN = "'--enable-shared' '--prefix=/usr' '--with-computed-gotos' 'LDFLAGS=  -g -fwrapv -O2   '"


@pytest.mark.parametrize(
    ("options", "is_optimized"),
    [
        pytest.param(DEBIAN, True, id="debian"),
        pytest.param("'--prefix=/install' '--enable-optimizations' '--with-lto'", True, id="uv"),
        pytest.param("'--prefix=/opt/pyenv/versions/3.11.7' '--enable-shared'", False, id="pyenv"),
        pytest.param("'--prefix=/opt/conda''--enable-optimizations'", True, id="conda-forge"),
        pytest.param("'--prefix=/usr/local'", False, id="from-source"),
        pytest.param("'--enable-optimizations=no'", False, id="declined"),
    ],
)
def test_the_options_of_a_build_decide(options, is_optimized):
    assert interpreter.is_optimized({"CONFIG_ARGS": options, "Py_DEBUG": 0}) is is_optimized


def test_a_distributions_debug_build_is_not_trusted():
    assert not interpreter.is_optimized({"CONFIG_ARGS": DEBIAN, "Py_DEBUG": 1})


@pytest.mark.parametrize(("is_optimized", "notes"), [(True, []), (False, [interpreter.NOTE])])
def test_a_result_records_the_build_and_notes_a_slow_one(monkeypatch, is_optimized, notes):
    monkeypatch.setattr(environment, "is_optimized", lambda: is_optimized)
    monkeypatch.setattr(environment, "BUILD", "compiled")
    result = replace(report(), environment=environment.environment())
    assert result.environment["python_optimized"] is is_optimized
    assert result.notes == notes


@pytest.mark.parametrize("build", ["interpreted", "kernel-only"])
def test_a_result_says_how_to_get_a_faster_build_of_pegel(monkeypatch, build):
    monkeypatch.setattr(environment, "is_optimized", lambda: True)
    monkeypatch.setattr(environment, "BUILD", build)
    (note,) = replace(report(), environment=environment.environment()).notes
    assert "`pip install .`" in note
