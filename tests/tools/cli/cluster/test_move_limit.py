"""A command that moves replicas names the limit that applies, even if earlier moves have set it."""

from unittest.mock import AsyncMock, Mock

import pytest

from pegel.errors import PegelError
from pegel_tools.balance import execution, limit
from pegel_tools.cli.cluster.move_progress import apply


@pytest.mark.parametrize(
    ("given", "stored", "named"),
    [
        (None, 100_000, "100 kB/s"),
        (5, 100_000, "5 B/s"),
        (0, None, "1 B/s"),
        (None, None, None),
        (None, PegelError("Apache Kafka has no such limit"), None),
    ],
)
async def test_the_limit_is_named_before_the_moves(monkeypatch, capsys, given, stored, named):
    monkeypatch.setattr(limit, "read_limit", AsyncMock(side_effect=[stored]))
    monkeypatch.setattr(execution, "carry_out", AsyncMock(return_value=Mock(failed={})))
    assert await apply(Mock(), (), 1.0, 1, given, quiet=False) == ""
    said = capsys.readouterr().err
    assert f"each broker copies at most {named};" in said if named else said == ""
