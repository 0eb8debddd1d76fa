"""Runs commands in this process, with a client that only records its calls."""

from __future__ import annotations

import json
from contextlib import nullcontext
from types import ModuleType
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import click
from click.testing import CliRunner, Result

BOOTSTRAP, TIMEOUT = "127.0.0.1:1", 7


class MockedCommand:
    def __init__(self, module: ModuleType, command: click.Command) -> None:
        self._module, self._command = module, command
        self.admin = AsyncMock()
        self.client = Mock(admin=self.admin)

    def run(self, *words: str, code: int = 0, stdin: str = "") -> Result:
        """Checks the exit code, and that each call has the timeout. Forgets the earlier calls."""

        def connect(bootstrap: str, timeout: float) -> nullcontext[Mock]:
            assert (bootstrap, timeout) == (BOOTSTRAP, TIMEOUT)
            return nullcontext(self.client)

        self.admin.reset_mock()
        words = (*words, f"--bootstrap={BOOTSTRAP}", f"--timeout={TIMEOUT}")
        with patch.object(self._module, "connect", connect):
            done = CliRunner().invoke(self._command, words, input=stdin, catch_exceptions=False)
        assert done.exit_code == code, done.output
        assert all(call.kwargs["timeout"] == TIMEOUT for call in self.admin.method_calls)
        return done

    def json(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json").stdout)

    def rows(self, *words: str) -> list[str]:
        """Returns the lines of the output, with single spaces between the columns."""
        return [" ".join(line.split()) for line in self.run(*words).stdout.splitlines()]
