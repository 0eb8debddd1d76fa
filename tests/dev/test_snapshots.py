"""The file of released interfaces stores only changes, and loses nothing."""

from pathlib import Path

from dev.public_interface.snapshots import read, write


def test_each_release_is_read_as_it_was_written(tmp_path: Path) -> None:
    releases = {
        "old": {"members": {"stays": "", "changes": "(a)", "returns": []}},
        "middle": {"members": {"stays": "", "changes": "(a, b=1)"}, "routes": {"/": ""}},
        "new": {"members": {"stays": "", "changes": "(a)", "returns": []}, "routes": {"/": ""}},
    }
    file = tmp_path / "interface.json"
    write(releases, file)
    assert read(file) == releases
    assert file.read_text().count("stays") == 1
