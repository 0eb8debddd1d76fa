"""The release gate refuses an incomplete wheel, and fails if one of its checks does."""

import subprocess
import zipfile

import pytest
from click.testing import CliRunner

from dev.release_gate import __main__ as command
from dev.release_gate.checks import CHECKS, NotRunError
from dev.release_gate.contents import missing_files

MODULE, DASHBOARD = "app/module.py", "app/dashboards/cluster.json"


@pytest.mark.parametrize("left_out", [[], [MODULE], [DASHBOARD]])
def test_a_missing_module_or_dashboard_is_named(tmp_path, left_out):
    for name in (
        "source/app/module.py",
        "source/app/__pycache__/module.pyc",
        "grafana/cluster.json",
    ):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    (tmp_path / "source/app/dashboards").symlink_to("../../grafana")
    (tmp_path / "pyproject.toml").write_text(
        'tool.hatch.build.targets.wheel.packages = ["source/app"]'
    )
    with zipfile.ZipFile(tmp_path / "app.whl", "w") as wheel:
        for name in {MODULE, DASHBOARD}.difference(left_out):
            wheel.writestr(name, "")
    assert missing_files(tmp_path / "app.whl", tmp_path) == left_out


@pytest.mark.parametrize(
    ("error", "verdict", "code"),
    [
        (NotRunError("no Prometheus"), "not run: no Prometheus", 0),
        (AssertionError("no dashboards"), "FAILED", 1),
        (subprocess.CalledProcessError(1, "pegel"), "FAILED", 1),
        (TimeoutError("wait 7"), "FAILED", 1),
        (pytest.skip.Exception("no namespaces"), "FAILED", 1),
    ],
)
def test_only_a_missing_program_excuses_a_check(monkeypatch, error, verdict, code):
    def check(_):
        raise error

    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.setattr(command, "_prepare", lambda *_: None)
    monkeypatch.setitem(CHECKS, "monitor", check)
    monkeypatch.setitem(CHECKS, "chaos", lambda _: None)
    done = CliRunner().invoke(command.gate, ["chaos", "monitor"])
    assert done.output.splitlines()[-2:] == [f"monitor   {verdict}", "chaos     passed"]
    assert done.exit_code == code
