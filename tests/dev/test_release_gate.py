"""The release gate refuses an incomplete wheel, and fails if one of its checks does."""

import shutil
import subprocess
import sys
import zipfile

import pytest
from click.testing import CliRunner

from dev.release_gate import __main__ as command
from dev.release_gate.checks import CHECKS, NotRunError
from dev.release_gate.contents import changed_files, missing_files
from dev.release_gate.stable_abi import check_references, find_pythons
from kernel_build import FOLDER, find_compiler

MODULE, DASHBOARD = "app/module.py", "app/dashboards/cluster.json"


@pytest.fixture
def checkout(tmp_path):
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
    return tmp_path


@pytest.mark.parametrize("left_out", [[], [MODULE], [DASHBOARD]])
def test_a_missing_module_or_dashboard_is_named(checkout, left_out):
    with zipfile.ZipFile(checkout / "app.whl", "w") as wheel:
        for name in {MODULE, DASHBOARD}.difference(left_out):
            wheel.writestr(name, "")
    assert missing_files(checkout / "app.whl", checkout) == left_out


def test_a_file_of_another_commit_is_named(checkout):
    with zipfile.ZipFile(checkout / "app.whl", "w") as wheel:
        wheel.writestr(MODULE, "")
        wheel.writestr(DASHBOARD, "{}")
    assert changed_files(checkout / "app.whl", checkout) == [DASHBOARD]


def test_a_file_that_is_not_a_wheel_is_refused(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTHONPATH", raising=False)
    (tmp_path / "app.tar.gz").touch()
    done = CliRunner().invoke(command.gate, ["--wheel", str(tmp_path / "app.tar.gz")])
    assert (done.exit_code, done.output) == (1, "Error: app.tar.gz is not a wheel\n")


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


@pytest.fixture
def compiler():
    if find_compiler() is None:
        pytest.skip("there is no C compiler")


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.usefixtures("compiler")
def test_the_newest_python_builds_a_kernel_for_the_oldest():
    pythons = find_pythons()
    check_references(command.ROOT, builder=pythons[-1], runner=pythons[0])


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.usefixtures("compiler")
def test_a_wrong_reference_count_is_noticed(tmp_path, capfd):
    source = shutil.copytree(FOLDER, tmp_path / FOLDER.relative_to(command.ROOT)) / "kernel.c"
    taken = "Py_NewRef(arguments[0])"
    source.write_text(source.read_text().replace(taken, f"Py_NewRef({taken})"))
    shutil.copy(command.ROOT / "kernel_build.py", tmp_path)
    with pytest.raises(subprocess.CalledProcessError):
        check_references(tmp_path, builder=sys.executable, runner=sys.executable)
    assert "has changed the reference count" in capfd.readouterr().err
