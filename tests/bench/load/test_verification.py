"""What the bench concludes from a log that lacks records."""

from types import SimpleNamespace

import pytest

from pegel_bench.load import verification
from pegel_bench.load.spec import LoadResult

WHOLE = {"lost": 0, "beyond_end": 0, "doubled": 0, "unreplicated": 0, "deleted": 0}


def checked(monkeypatch, acks, earlier=None, **found):
    monkeypatch.setattr(verification, "verify", lambda *_: SimpleNamespace(**WHOLE | found))
    spec, result = SimpleNamespace(verify=True, topic="t", acks=acks), earlier or LoadResult()
    verification.check(None, spec, None, SimpleNamespace(records=100), result)
    return result


@pytest.mark.parametrize(("acks", "lost", "unarrived"), [(-1, 7, 0), (1, 7, 0), (0, 2, 5)])
def test_a_missing_tail_is_excused_only_without_acknowledgements(
    monkeypatch, acks, lost, unarrived
):
    result = checked(monkeypatch, acks, lost=7, beyond_end=5, doubled=3)
    assert (result.lost, result.unarrived, result.doubled) == (lost, unarrived, 3)


@pytest.mark.parametrize(
    "unseen", [{"deleted": 1}, {"unreplicated": 1}, {"lost": 1, "beyond_end": 1}]
)
def test_a_load_is_verified_only_if_every_record_could_be_looked_up(monkeypatch, unseen):
    assert checked(monkeypatch, 0).verified
    assert not checked(monkeypatch, 0, **unseen).verified


def test_a_clean_check_does_not_erase_earlier_findings(monkeypatch):
    earlier = checked(monkeypatch, -1, lost=7, doubled=3)
    result = checked(monkeypatch, -1, earlier)
    assert (result.lost, result.doubled) == (7, 3)
