"""Each transcript of the transaction coordinator is played again, with the same result.

``pytest tests/broker/coordinator/transaction/golden --update-golden`` writes new ones; commit the
visible diff with its reason.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.broker.coordinator.transaction.golden.player import Player

TRANSCRIPTS = sorted(Path(__file__).parent.glob("*.txt"))


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=lambda path: path.stem)
def test_each_transcript_is_reproduced(path: Path, request: pytest.FixtureRequest) -> None:
    before = path.read_text()
    after = Player().play(before)
    if request.config.getoption("--update-golden"):
        path.write_text(after)
    else:
        assert after == before, "if the change is meant: --update-golden"


def test_there_are_transcripts() -> None:
    assert len(TRANSCRIPTS) >= 8
