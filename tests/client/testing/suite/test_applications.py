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


@pytest.mark.parametrize("library", ["confluent", "kafka_python", "aiokafka", "pegel or work"])
def test_kept_clients_work_in_every_test(folder: Path, library: str) -> None:
    assert "discarded" not in run_pytest(folder, "kept_clients.py", "-k", library, *STABLE)


def test_a_late_commit_of_a_kept_member_stays_out_of_the_next_test(folder: Path) -> None:
    chosen = "-p", "late_commits", "-k", "aiokafka and classic"
    assert "5 passed" in run_pytest(folder, "kept_clients.py", *chosen, *STABLE)


def test_a_commit_during_a_rewind_stays_out_of_the_next_test(folder: Path) -> None:
    assert "4 passed" in run_pytest(folder, "rewound_commits.py", *STABLE)


def test_old_and_new_positions_in_one_commit_are_told_apart(folder: Path) -> None:
    assert "8 passed" in run_pytest(folder, "assigned_commits.py", *STABLE)


def test_nothing_reaches_the_next_test_and_surprises_are_reported(folder: Path) -> None:
    said = run_pytest(folder, "isolation.py", *STABLE)
    assert "records for 'orders' were discarded" in said
    assert "while no kafka fixture was active" in said
    assert "while several kafka fixtures were active" in said


def test_forgotten_clients_do_not_disturb_new_ones(folder: Path) -> None:
    said = run_pytest(folder, "forgotten_clients.py", "--kafka-brokers=1", *STABLE)
    assert "records for 'slow' were discarded" in said


def test_the_variables_can_end_with_each_test(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(PER_TEST)
    assert "2 passed" in run_pytest(tmp_path, *STABLE, "-o", "kafka_env_per_test=true")


def test_a_client_with_an_earlier_tests_address_is_explained(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(STRANDED)
    said = run_pytest(tmp_path, code=1)
    assert "has to get its address from kafka_env" in said.split("_ test_two_scopes _")[0]
    assert said.count("each has its own topics") == 1


def test_fixtures_may_come_before_kafka_and_freeze_the_clock(folder: Path) -> None:
    assert "3 passed" in run_pytest(folder, "own_fixtures.py", *STABLE)


def test_frozen_time(folder: Path) -> None:
    assert "6 passed" in run_pytest(folder, "frozen_time.py")


@pytest.mark.parametrize("project", ["django_project", "fastapi_project"])
@pytest.mark.parametrize("order", ["forwards", "backwards", "xdist"])
def test_a_project_passes_in_any_order(folder: Path, project: str, order: str) -> None:
    if order == "backwards":
        reverse = "def pytest_collection_finish(session): session.items.reverse()"
        (folder / project / "conftest.py").write_text(reverse)
    assert "4 passed" in run_pytest(folder / project, "-n2" if order == "xdist" else "-n0")


@pytest.mark.parametrize(
    "command",
    [
        f"{WORK}count",
        f"{WORK}count_async",
        f"{WORK}count --processes 1",
        f"{WORK}count_async --processes 1",
        "worker.py",
        WORK.replace("polls.tasks:", "own_set_up:count"),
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
