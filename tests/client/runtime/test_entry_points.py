"""Of the metadata that installations have left behind, the right one is read."""

import sys
from pathlib import Path

import pytest

from pegel.runtime import entry_points
from pegel.runtime.version import NUMBER

# By version, the entry points of a distribution.
TODAY = {NUMBER: "[pegel.addons]\ntoday = os"}
WITHOUT_ADDONS = {NUMBER: "[pegel.commands]\nserver = os"}
OTHER = {"0.9.0rc1": "[pegel.addons]\nother = os"}
OLD = {"0.9.0": "[pegel.node]\nlocks = os"}


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Makes these the only distributions, in this order."""

    def write(distributions):
        folders = [tmp_path / str(n) for n in range(len(distributions))]
        for folder, (number, points) in zip(folders, distributions.items(), strict=True):
            info = folder / f"pegel-{number}.dist-info"
            info.mkdir(parents=True)
            if points is not None:
                (info / "METADATA").write_text(f"Name: pegel\nVersion: {number}\n")
                (info / "entry_points.txt").write_text(points)
        others = [path for path in sys.path if not any(Path(path).glob("pegel-*.dist-info"))]
        monkeypatch.setattr(sys, "path", [*map(str, folders), *others])

    return write


def _addons():
    return sorted(entry_points.declared.__wrapped__().get("pegel.addons", ()))


@pytest.mark.parametrize(
    ("distributions", "expected"),
    [
        (TODAY | OLD, ["today"]),
        (OLD | TODAY, ["today"]),
        (OTHER | TODAY, ["today"]),
        ({"0.7.0": None} | TODAY, ["today"]),  # an empty folder
        (OTHER, ["other"]),  # a checkout whose version has changed since its installation
        (WITHOUT_ADDONS | OTHER, []),
    ],
)
def test_the_metadata_of_this_release_is_preferred(install, distributions, expected):
    install(distributions)
    assert _addons() == expected


@pytest.mark.parametrize("distributions", [OLD, {}])
def test_metadata_that_would_hide_the_addons_is_refused(install, distributions):
    install(distributions)
    with pytest.raises(entry_points.InstallationError, match="install Pegel again"):
        _addons()
