import pytest

from pegel_addons.mirror.checking import inspection, switching
from pegel_addons.mirror.copying import session
from tests.addons.mirror.fake_site import FakeSite, mirrored_sites


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session, "_LINGER", 0.01)
    monkeypatch.setattr(inspection, "_POLL", 0.01)
    monkeypatch.setattr(inspection, "_SETTLE", 0.05)
    monkeypatch.setattr(switching, "_POLL", 0.01)


@pytest.fixture
def fake_sites(monkeypatch: pytest.MonkeyPatch) -> tuple[FakeSite, FakeSite]:
    return mirrored_sites(monkeypatch)


@pytest.fixture
def a(fake_sites: tuple[FakeSite, FakeSite]) -> FakeSite:
    """The source."""
    return fake_sites[0]


@pytest.fixture
def b(fake_sites: tuple[FakeSite, FakeSite]) -> FakeSite:
    """The destination."""
    return fake_sites[1]
