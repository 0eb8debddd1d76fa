"""Each test is in one tier, and a tier runs each tool and each campaign."""

import fnmatch
import itertools
import re
import shlex
import tomllib
from types import SimpleNamespace

import pytest
import yaml

from dev.nightly.parts import GROUPS, PARTS
from dev.support.tiers import pytest_itemcollected
from dev.tools import TOOLS
from tests.repository.sources import ROOT

PYTEST = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pytest"]["ini_options"]
# These tests run a small version of the tool, so the nightly tier needs no part for it.
RUN_BY_TESTS = {
    "aged": "system/campaigns/test_aged.py",
    "bit-flips": "system/campaigns/test_bit_flips.py",
    "crash-points": "system/campaigns/test_crash_points.py",
    "exactly-once": "system/campaigns/test_exactly_once.py",
    "facade": "client/sync/test_facade.py",
    "jobs": "system/addons/queues/test_campaign.py",
    "model-raft": "controller/raft/simulated/test_model.py",
    "shared-state": "system/addons/locks/test_campaign.py",
    "shop": "addons/fixture/suite/test_applications.py",
    "simulate-raft": "controller/raft/simulated/test_simulator.py",
    "sinks": "system/campaigns/test_sinks.py",
}
# Other campaigns start these programs. Tests run ``mirror.verdicts`` and the figures.
STARTED_ELSEWHERE = {
    "campaigns": {
        "chores.slow_node",
        "exactly_once.loops",
        "addons.mirror.verdicts",
        "ordinary_life.consumer",
        "sinks.loops",
    },
    "measure": {"figures", "figures.publish"},
}


def _tools_of_target(target):
    makefile = (ROOT / "Makefile").read_text()
    recipe = re.search(rf"^{target}:.*\n((?:\t.*\n)+)", makefile, re.MULTILINE)[1]
    return re.findall(r"\$\(TOOL\) ([a-z-]+)", recipe)


def _runs():
    """Yield the name, variables and arguments of each tool that a tier runs."""
    in_ci = re.findall(r"^make (\S+)$", (ROOT / ".ci/run").read_text(), re.MULTILINE)
    for target in in_ci:
        yield from ((name, {}, []) for name in _tools_of_target(target))
    for part in PARTS:
        settings, (name, *arguments) = part.words()
        if name == "make":
            yield from ((name, {}, []) for name in _tools_of_target(arguments[0]))
        else:
            yield name, dict(setting.split("=") for setting in settings), arguments


def _selections():
    """Return the marker expressions of the tiers' runs of pytest that nothing else narrows."""
    steps = [
        shlex.join([*step, *arguments])
        for name, variables, arguments in _runs()
        for step in TOOLS[name].commands(variables)
    ]
    whole = [re.fullmatch(r"pytest --dist worksteal -q -n \d+ -m '([^']+)'", s) for s in steps]
    return [found[1] for found in whole if found]


def _with_implied(markers):
    names = set(markers)
    pytest_itemcollected(
        SimpleNamespace(
            listchain=list,
            iter_markers=lambda: [SimpleNamespace(name=name) for name in markers],
            add_marker=names.add,
        )
    )
    return names


def test_a_test_is_in_exactly_one_tier_whatever_its_markers_are():
    selections = {text: compile(text, "selection", "eval") for text in _selections()}
    assert len(selections) == len(_selections())
    used = sorted({"long", *(name for code in selections.values() for name in code.co_names)})
    assert set(used) <= {re.match(r"\w+", marker)[0] for marker in PYTEST["markers"]}
    for count in range(len(used) + 1):
        for markers in itertools.combinations(used, count):
            names = _with_implied(markers)
            has = {name: name in names for name in used}
            selected_by = [text for text, code in selections.items() if eval(code, has)]
            assert len(selected_by) == 1, f"a test marked {markers} is selected by {selected_by}"


def test_no_setting_hides_a_test_from_the_tiers():
    assert PYTEST["testpaths"] == ["tests"]
    assert not {"norecursedirs", "python_files"} & PYTEST.keys()
    assert not [one for one in PYTEST["addopts"] if one.startswith(("--ignore", "--desel", "-k"))]
    conftests = (ROOT / "tests").rglob("conftest.py")
    assert not [
        one for one in conftests if re.search("collect_ignore|_ignore_col", one.read_text())
    ]


def test_pytest_collects_each_file_with_tests(pytestconfig):
    ignored = pytestconfig.getini("norecursedirs")
    samples = ROOT / "tests/addons/fixture/suite"  # Other tests run these as a user's tests.
    for file in (ROOT / "tests").rglob("*.py"):
        if samples in file.parent.parents:
            continue
        if re.search(r"^(async )?def test_|^class Test", file.read_text(), re.MULTILINE):
            folders = file.relative_to(ROOT).parent.parts
            assert file.name.startswith("test_"), file
            assert not [one for pattern in ignored for one in fnmatch.filter(folders, pattern)], (
                file
            )


def test_each_tool_has_a_run():
    assert {name for name, _, _ in _runs()} | RUN_BY_TESTS.keys() == TOOLS.keys()


@pytest.mark.parametrize("name", RUN_BY_TESTS)
def test_the_named_test_uses_its_tool(name):
    source = (ROOT / "tests" / RUN_BY_TESTS[name]).read_text()
    assert TOOLS[name].commands({})[-1][0] in source.replace(" import ", ".")


@pytest.mark.parametrize("package", STARTED_ELSEWHERE)
def test_each_campaign_and_measurement_has_a_run(package):
    folder = ROOT / "dev" / package
    programs = {
        ".".join(file.relative_to(folder).with_suffix("").parts).removesuffix(".__main__")
        for file in folder.rglob("*.py")
        if file.stem == "__main__" or '__name__ == "__main__"' in file.read_text()
    }
    runs = [*_runs(), *((name, {}, []) for name in RUN_BY_TESTS)]
    modules = {step[0] for name, variables, _ in runs for step in TOOLS[name].commands(variables)}
    without_run = {one for one in programs if f"dev.{package}.{one}" not in modules}
    assert without_run == STARTED_ELSEWHERE[package]


def test_parts_have_distinct_names_and_name_files_that_exist():
    assert len({part.name for part in PARTS}) == len(PARTS)
    tests = [word for part in PARTS for word in part.words()[1] if word.startswith("tests/")]
    restored = [name for part in PARTS for name in part.restores if not name.startswith(".nightly")]
    assert [name for name in (*tests, *restored) if not (ROOT / name).exists()] == []


def test_the_nightly_workflow_runs_each_group():
    jobs = yaml.safe_load((ROOT / ".github/workflows/nightly.yml").read_text())["jobs"]
    assert {
        *jobs["linux"]["strategy"]["matrix"]["group"],
        *jobs.keys() - {"linux"},
    } == GROUPS.keys()
