"""The fixture and the worker with the ordinary applications in the folder ``applications``."""

from __future__ import annotations

import os
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dev.support.matrix_suite import ROOT
from dev.support.tiers import marked

pytestmark = [pytest.mark.process, pytest.mark.long]

STABLE = ("-o", "kafka_env=BROKERS")
WORK = "-m pegel work --topic votes --group counting --attempts 1 polls.tasks:"
PER_TEST = """
import os

def test_with(kafka):
    assert os.environ["BROKERS"] == kafka.bootstrap

def test_without():
    assert "BROKERS" not in os.environ
"""
DICT_CONFIG = """
import logging.config

handlers = {"console": {"class": "logging.StreamHandler"}}
logging.config.dictConfig({"version": 1, "handlers": handlers, "root": {"handlers": ["console"]}})

def run(job):
    raise ValueError("no such customer")
"""
STRANDED = """
from confluent_kafka import Producer

def test_first(kafka):
    global producer
    producer = Producer(kafka.confluent_kafka())
    producer.produce("orders", b"1")
    producer.flush()

def test_second(kafka):
    Producer(kafka.confluent_kafka()).list_topics(timeout=60)
    producer.produce("orders", b"2")
    assert producer.flush(0.1) == 0

def test_two_scopes(module_kafka, kafka):
    module_kafka.write("orders", b"1")
    assert kafka.read(kafka.topic("orders"))
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return shutil.copytree(Path(__file__).with_name("applications"), tmp_path / "applications")


def run_pytest(folder: Path, *arguments: str, code: int = 0) -> str:
    command = [sys.executable, "-m", "pytest", "--tb=short", "--timeout=300", *arguments]
    run = subprocess.run(command, cwd=folder, text=True, capture_output=True, check=False)
    assert run.returncode == code, run.stdout + run.stderr
    return run.stdout


@pytest.mark.nightly
@pytest.mark.parametrize("library", ["confluent", "kafka_python", "aiokafka", "pegel or work"])
def test_kept_clients_work_in_every_test(folder: Path, library: str) -> None:
    assert "passed" in run_pytest(folder, "kept_clients.py", "-k", library, *STABLE)


def test_kept_clients_see_one_continuous_cluster(folder: Path) -> None:
    assert "29 passed" in run_pytest(folder, "continuity.py", *STABLE)


@pytest.mark.nightly
def test_a_late_commit_of_a_kept_member_stays_out_of_the_next_test(folder: Path) -> None:
    chosen = "-p", "late_commits", "-k", "aiokafka and classic"
    assert "5 passed" in run_pytest(folder, "kept_clients.py", *chosen, *STABLE)


def test_new_clients_are_isolated_from_kept_ones_with_their_id(folder: Path) -> None:
    assert "5 passed" in run_pytest(folder, "namesakes.py", "--kafka-brokers=1", *STABLE)


def test_a_transaction_commits_the_continuous_offsets_of_its_consumer(folder: Path) -> None:
    assert "4 passed" in run_pytest(folder, "exactly_once.py", *STABLE)


@pytest.mark.nightly
def test_commits_of_a_kept_consumer_without_membership_are_stored(folder: Path) -> None:
    assert "8 passed" in run_pytest(folder, "assigned_commits.py", *STABLE)


@pytest.mark.nightly
def test_kept_members_learn_of_new_partitions(folder: Path) -> None:
    said = run_pytest(folder, "early_subscribers.py", "--timeout=120", *STABLE)
    assert "keeps its 3 partitions" in said


@pytest.mark.nightly
@pytest.mark.parametrize("phase", ["alone", "broken"])
def test_the_shop_passes_unless_it_is_broken(phase: str) -> None:
    command = [sys.executable, "-m", "dev.campaigns.shop", "--tests=1", "--phases", phase]
    assert subprocess.call(command, cwd=ROOT) == 0


def test_faststream(folder: Path) -> None:
    assert "2 passed" in run_pytest(folder, "frameworks.py::test_faststream")


@pytest.mark.nightly
def test_faust(folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--group=faust"]
    subprocess.run([*install, "--target", tmp_path / "packages"], cwd=ROOT, check=True)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "packages"), prepend=os.pathsep)
    assert "2 passed" in run_pytest(folder, "frameworks.py::test_faust")


def test_tests_are_isolated_and_surprises_are_reported(folder: Path) -> None:
    said = run_pytest(folder, "isolation.py", *STABLE)
    assert "while no kafka fixture was active" in said
    assert "while several kafka fixtures were active" in said


def test_forgotten_clients_do_not_disturb_new_ones(folder: Path) -> None:
    said = run_pytest(folder, "forgotten_clients.py", "--kafka-brokers=1", *STABLE)
    assert "7 passed" in said


@pytest.mark.nightly
def test_the_variables_can_end_with_each_test(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(PER_TEST)
    assert "2 passed" in run_pytest(tmp_path, *STABLE, "-o", "kafka_env_per_test=true")


@pytest.mark.nightly
def test_a_client_with_an_earlier_tests_address_is_explained(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(STRANDED)
    said = run_pytest(tmp_path, code=1)
    assert "has to get its address from kafka_env" in said.split("_ test_two_scopes _")[0]
    assert said.count("each has its own topics") == 1


@pytest.mark.nightly
def test_fixtures_may_come_before_kafka_and_freeze_the_clock(folder: Path) -> None:
    assert "3 passed" in run_pytest(folder, "own_fixtures.py", *STABLE)


def test_frozen_time(folder: Path) -> None:
    assert "6 passed" in run_pytest(folder, "frozen_time.py")


@pytest.mark.parametrize("project", ["django_project", "fastapi_project"])
@pytest.mark.parametrize(
    "order",
    marked(["forwards", "backwards", "xdist"], pytest.mark.nightly, except_for=["forwards"]),
)
def test_a_project_passes_in_any_order(folder: Path, project: str, order: str) -> None:
    if order == "backwards":
        reverse = "def pytest_collection_finish(session): session.items.reverse()"
        (folder / project / "conftest.py").write_text(reverse)
    assert "4 passed" in run_pytest(folder / project, "-n2" if order == "xdist" else "-n0")


@pytest.mark.parametrize(
    "command",
    [
        f"{WORK}count",
        pytest.param(f"{WORK}count_async", marks=pytest.mark.nightly),
        pytest.param(f"{WORK}count --processes 1", marks=pytest.mark.nightly),
        pytest.param(f"{WORK}count_async --processes 1", marks=pytest.mark.nightly),
        "worker.py",
        pytest.param(WORK.replace("polls.tasks:", "own_set_up:count"), marks=pytest.mark.nightly),
    ],
    ids=["thread", "loop", "process", "loop in a process", "late import", "own set-up"],
)
def test_a_django_worker_is_set_up_and_outlasts_a_broken_connection(folder, kafka, command) -> None:
    project = folder / "django_project"
    env = os.environ | dict.fromkeys(
        ["PEGEL_BOOTSTRAP", "KAFKA_BOOTSTRAP_SERVERS"], kafka.bootstrap
    )
    env["DJANGO_SETTINGS_MODULE"] = "mysite.settings"
    migrate = [sys.executable, "manage.py", "migrate", "--run-syncdb"]
    subprocess.run(migrate, cwd=project, env=env, check=True)
    kafka.write("votes", b"outage", b"tea", b"coffee")
    with subprocess.Popen([sys.executable, *command.split()], cwd=project, env=env) as worker:
        try:
            kafka.wait_until_done("counting")
        finally:
            worker.terminate()
    with closing(sqlite3.connect(project / "db.sqlite3")) as database:
        assert database.execute("select count(*) from polls_vote").fetchone() == (3,)


@pytest.mark.parametrize("database", ["", "test.sqlite3"], ids=["in memory", "file"])
def test_a_child_process_never_opens_the_real_database(folder, monkeypatch, database) -> None:
    monkeypatch.setenv("TEST_DATABASE", database)
    assert "1 passed" in run_pytest(folder / "django_project", "polls/process_tests.py")
    assert not (folder / "django_project" / "db.sqlite3").exists()


@pytest.mark.parametrize(
    "options",
    ["", pytest.param("--processes 1", marks=pytest.mark.nightly)],
    ids=["thread", "process"],
)
def test_dict_config_does_not_silence_a_worker(tmp_path, kafka, options) -> None:
    (tmp_path / "tasks.py").write_text(DICT_CONFIG)
    kafka.write("jobs", b"1")
    command = f"-m pegel work tasks:run --topic jobs --group g --attempts 1 {options}"
    arguments = [sys.executable, *command.split(), "-b", kafka.bootstrap]
    with subprocess.Popen(arguments, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as worker:
        try:
            kafka.wait_until_done("g")
        finally:
            worker.terminate()
        assert "no such customer" in worker.communicate()[1]
