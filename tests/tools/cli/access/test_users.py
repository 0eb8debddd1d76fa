"""``pegel users`` changes only the user that it is given."""

from types import SimpleNamespace
from unittest.mock import ANY, Mock, call

import pytest

from pegel_tools.cli.access import users
from tests.tools.cli.mocked import TIMEOUT, MockedCommand


@pytest.fixture
def command() -> MockedCommand:
    return MockedCommand(users, users.users)


def test_one_user_is_added_and_deleted(command, tmp_path):
    (tmp_path / "password").write_text("from a file\n")
    for options, password in (
        ([], "piped "),
        ([f"--new-password-file={tmp_path}/password"], "from a file"),
    ):
        done = command.run("add", "alice", "--iterations=5000", *options, stdin="piped \n")
        assert command.admin.mock_calls == [
            call.set_user("alice", password, iterations=5000, timeout=TIMEOUT)
        ]
        assert bool(done.stderr) == password.endswith(" ")
    command.run("delete", "alice")
    assert command.admin.mock_calls == [call.delete_user("alice", timeout=TIMEOUT)]


def test_a_typed_password_is_hidden_and_has_to_be_repeated(command, monkeypatch):
    monkeypatch.setattr(users, "sys", Mock(**{"stdin.isatty.return_value": True}))
    done = command.run("add", "alice", stdin="hunter1\nhunter2\nhunter2\nhunter2\n")
    command.admin.set_user.assert_awaited_once_with(
        "alice", "hunter2", iterations=ANY, timeout=TIMEOUT
    )
    assert "hunter" not in done.output


def test_users_are_listed_with_their_mechanisms(command):
    credential = {"mechanism": "SCRAM-SHA-256", "iterations": 5000}
    command.admin.describe_users.return_value = [
        SimpleNamespace(name="alice", credentials=[SimpleNamespace(**credential)])
    ]
    assert command.json("list") == {"users": [{"user": "alice", "credentials": [credential]}]}
    assert command.rows("list")[1:] == ["alice SCRAM-SHA-256 (5000)"]
