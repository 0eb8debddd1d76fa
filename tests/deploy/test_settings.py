"""A plan has one set of settings, checks it as a node would, and remembers its options."""

from __future__ import annotations

import random
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from dev.support.earlier_release import WITH_DEPLOY, deploy_of
from pegel.text.parsing import properties_file
from pegel_bench.chaos.releases import RELEASES, missing
from pegel_deploy import hosts_folder
from pegel_deploy.files import read
from pegel_deploy.settings import CACHING_KEY, FLUSH_KEY, split_off, with_sync
from pegel_tools.cli.main import pegel as command
from tests.deploy.fake_host import first_package

HOSTS = ("h1", "h2", "h3")
SHARED, OF_H1 = "cluster.properties", "h1/etc/server.properties"


def _run(output: Path, *words: str) -> Result:
    return CliRunner().invoke(
        command, ["deploy", "plan", *first_package(output), *words, "--output", str(output)]
    )


def _plan(output: Path, *words: str) -> str:
    done = _run(output, *words)
    assert done.exit_code == 0, done.output
    return done.output


def _refusal(output: Path, *words: str) -> str:
    """Also checks that nothing was written."""
    before = _contents(output)
    done = _run(output, *words)
    assert done.exit_code != 0
    assert _contents(output) == before
    return done.output


def _contents(output: Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in output.rglob("*") if file.is_file()}


def _values(output: Path, key: str) -> list[str | None]:
    files = sorted(output.glob("*/etc/*.properties"))
    return [properties_file.parse(read(file)).get(key) for file in files]


def _add(file: Path, lines: str) -> None:
    file.write_text(file.read_text() + lines)


@pytest.fixture
def output(tmp_path: Path) -> Path:
    _plan(tmp_path / "plan", *HOSTS)
    return tmp_path / "plan"


@pytest.mark.ci
def test_added_brokers_get_the_settings_for_all_hosts(output: Path) -> None:
    (output / SHARED).write_bytes("# für immer\r\nlog.retention.hours = -1".encode("utf-8-sig"))
    _plan(output, *HOSTS, "h4", "--brokers=2", "--no-sync")
    assert _values(output, "log.retention.hours") == ["-1"] * 8
    assert _values(output, CACHING_KEY) == ["true"] * 8
    (output / SHARED).write_text("")
    _plan(output)
    assert _values(output, "log.retention.hours") == [None] * 8


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.skipif(bool(missing(RELEASES["format-3"])), reason="needs the project's history")
@pytest.mark.parametrize("release", WITH_DEPLOY)
def test_a_folder_of_an_earlier_release_keeps_its_settings(release: str, tmp_path: Path) -> None:
    output, wheel = tmp_path / "plan", tmp_path / "pegel-0.2.0-py3-none-any.whl"
    wheel.write_text("the package")
    deploy_of(release, tmp_path, "plan", *HOSTS, f"--output={output}", f"--package={wheel}")
    for host in HOSTS:
        _add(output / host / "etc/server.properties", "# for audits\nlog.retention.hours=-1\n")
    (cluster_id,) = set(_values(output, "cluster.id"))
    said = _plan(output, *HOSTS, "h4", "--brokers=2")
    assert "log.retention.hours: moved to cluster.properties" in said
    assert (output / SHARED).read_text().endswith("# for audits\nlog.retention.hours=-1\n")
    assert _values(output, "log.retention.hours") == ["-1"] * 8
    assert _values(output, "cluster.id") == [cluster_id] * 8
    assert (output / "h4" / wheel.name).read_text() == "the package"
    _add(output / SHARED, "log.retention.hours=48\n")
    _plan(output)
    assert _values(output, "log.retention.hours") == ["48"] * 8


@pytest.mark.ci
def test_settings_of_single_nodes_stay_and_are_named(output: Path) -> None:
    _add(output / OF_H1, "log.retention.hours=24\nbroker.rack=cellar\n")
    said = _plan(output, "--brokers=2")
    assert f"log.retention.hours has a value of its own in {OF_H1}." in said
    assert "broker.rack" not in said
    assert _values(output, "broker.rack") == ["cellar", "cellar", "h2", "h2", "h3", "h3"]


@pytest.mark.parametrize(
    ("file", "line", "problem"),
    [
        (SHARED, "log.retention.hourz=48", f"{SHARED}: unknown setting 'log.retention.hourz'"),
        (OF_H1, "log.retention.hourz=48", f"{OF_H1}: unknown setting 'log.retention.hourz'"),
        (SHARED, "log.retention.ms=7d", "write log.retention.ms=604800000"),
        (SHARED, "broker.session.timeout.ms=1000", "longer than broker.lease.ms"),
        (SHARED, "forever", f"{SHARED}, line 4: 'forever' is not key=value"),
        (SHARED, "broker.rack=cellar", "cannot be the same for all nodes"),
        (OF_H1, "advertised.listeners=SASL_SSL://h2:9092", "same advertised address h2:9092"),
    ],
)
def test_a_mistake_is_rejected_before_anything_is_written(
    output: Path, file: str, line: str, problem: str
) -> None:
    _add(output / file, line)
    assert problem in _refusal(output, *HOSTS, "h4")


@pytest.mark.ci
def test_a_change_in_the_generated_part_is_not_undone_silently(output: Path) -> None:
    file = output / OF_H1
    file.write_text(file.read_text().replace("basic,bearer", "basic"))
    assert "move your change to cluster.properties" in _refusal(output)
    file.write_text("log.retention.hours=-1\n" + file.read_text().partition("\n")[2])
    assert "has log.retention.hours above" in _refusal(output)
    file.write_text(file.read_text().partition("\n")[2])
    _plan(output)


@pytest.mark.ci
def test_hosts_get_the_packages_that_their_settings_need(output: Path) -> None:
    _add(output / SHARED, "schema.registry.url=http://localhost:8081\n")
    _plan(output)
    assert (output / "h1/requirements.txt").read_text().startswith("./placeholder.whl[schemas]")


@pytest.mark.ci
def test_a_site_syncs_unless_it_chooses_not_to(output: Path) -> None:
    assert "acks=all is kept" in _plan(output)
    _plan(output, "--no-sync")
    assert "may be lost (write.caching=true)" in _plan(output)
    _plan(output, "--no-sync")
    assert (output / SHARED).read_text().count(CACHING_KEY) == 1
    assert "acks=all is kept" in _plan(output, "--sync")
    assert CACHING_KEY not in (output / "h1/etc/server.properties").read_text()


NEVER = str(2**63 - 1)
COMMENT_OF_0_8 = f"""\
# If all hosts lose power at once: with 1 (--sync), every acknowledged record is kept; with
# {NEVER} (--no-sync), the newest ones may be lost.
"""


@pytest.mark.parametrize(
    ("before", "sync", "after"),
    [
        (f"{COMMENT_OF_0_8}{FLUSH_KEY}={NEVER}\n", None, {CACHING_KEY: "true"}),
        (f"{COMMENT_OF_0_8}{FLUSH_KEY}={NEVER}\n", True, {}),
        (f"{COMMENT_OF_0_8}{FLUSH_KEY}=1\n", None, {FLUSH_KEY: "1"}),
        (f"{COMMENT_OF_0_8}{FLUSH_KEY}=1\n", False, {CACHING_KEY: "true"}),
        (f"{FLUSH_KEY}={NEVER}\n", None, {FLUSH_KEY: NEVER}),
        (f"{FLUSH_KEY}=10000\n", False, {FLUSH_KEY: "10000", CACHING_KEY: "true"}),
    ],
)
def test_a_choice_in_0_8_stays_but_a_value_from_kafka_is_none(before, sync, after) -> None:
    assert properties_file.parse(with_sync(before, sync)) == after


def test_an_interrupted_first_run_is_completed_with_all_controllers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def save(file: Path, *rest: object) -> None:
        if "h2" in file.parts:
            raise KeyboardInterrupt
        original(file, *rest)

    original = hosts_folder.save
    with monkeypatch.context() as patched:
        patched.setattr(hosts_folder, "save", save)
        assert _run(tmp_path, *HOSTS).exit_code != 0
    _plan(tmp_path, *HOSTS)
    assert _values(tmp_path, "process.roles") == ["broker,controller"] * 3


@pytest.mark.ci
def test_a_host_keeps_its_id_and_no_other_gets_it(output: Path) -> None:
    shutil.rmtree(output / "h2")
    _plan(output, *HOSTS, "h4")
    shutil.rmtree(output / "h4")
    _plan(output, *HOSTS)
    _plan(output, *HOSTS, "h5")
    assert _values(output, "node.id") == ["1", "2", "3", "5"]


def test_hosts_that_depend_on_one_controller_are_pointed_out(tmp_path: Path) -> None:
    assert "name the hosts" in _refusal(tmp_path)
    _plan(tmp_path, "h1")
    assert "the cluster stops if h1 fails" in _plan(tmp_path, *HOSTS)


def test_a_missing_key_does_not_replace_the_authority(output: Path) -> None:
    (output / "authority.key").unlink()
    assert "authority.key is missing" in _refusal(output)


def test_moving_lines_changes_no_setting() -> None:
    pieces = [
        "{}=1\n",
        " {} : a \\\n  b\n",
        "{} c\\\\\n",
        "# {}=2 \\\n",
        "\n",
        "{}=\\\n#d\n",
        "!\n",
    ]
    keys = ["a", "b", "c", CACHING_KEY]
    for seed in range(300):
        draw = random.Random(seed)
        text = "".join(draw.choice(pieces).format(draw.choice(keys)) for _ in range(8))
        text = text.removesuffix(draw.choice(["", "\n"]))
        whole, chosen = properties_file.parse(text), draw.sample(keys, 2)
        taken, rest = map(properties_file.parse, split_off(text, chosen))
        assert taken == {key: value for key, value in whole.items() if key in chosen}, seed
        assert rest == {key: value for key, value in whole.items() if key not in chosen}, seed
        assert properties_file.parse(with_sync(text, False)) == whole | {CACHING_KEY: "true"}, seed


def test_a_setting_that_all_hosts_have_becomes_shared(output: Path) -> None:
    for host in HOSTS:
        _add(output / host / "etc/server.properties", "log.retention.hours=-1\n")
    _add(output / OF_H1, "num.partitions=7\n")
    assert "log.retention.hours" in _plan(output)
    assert properties_file.parse(read(output / SHARED)) == {"log.retention.hours": "-1"}
    assert read(output / OF_H1).count("log.retention.hours") == 1
    assert _values(output, "num.partitions").count("7") == 1


def test_options_are_read_from_the_hosts_files_if_they_were_not_stored(tmp_path: Path) -> None:
    output, wheel = tmp_path / "plan", tmp_path / "pegel-1.whl"
    wheel.write_text("the package")
    _plan(output, "h1", "--brokers=2", f"--package={wheel}")
    before = _values(output, "cluster.id")
    (options,) = output.glob("*.json")
    options.unlink()
    _plan(output, "h1", "h2")
    assert _values(output, "cluster.id") == before * 2
    assert (output / "h2" / wheel.name).read_text() == "the package"
    assert (output / "h2/etc/node.pem").exists()
