import pytest

from pegel_tools.addons.mirror import inspection, session, switching


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session, "_LINGER", 0.01)
    monkeypatch.setattr(inspection, "_POLL", 0.01)
    monkeypatch.setattr(inspection, "_SETTLE", 0.05)
    monkeypatch.setattr(switching, "_POLL", 0.01)
