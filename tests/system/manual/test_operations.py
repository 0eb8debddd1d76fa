"""The pages for operators that need only one machine are true when followed from top to bottom."""

from __future__ import annotations

import re

import pytest

from dev.support.manual import PAGES
from dev.support.tiers import marked
from dev.support.walkthrough import Reader, follow

pytestmark = [pytest.mark.long, pytest.mark.process]

OPERATIONS = PAGES / "operations"


@pytest.mark.parametrize(
    "page",
    marked(
        ["sasl", "tls", "quotas", "backup", "mirror", "scaling"],
        pytest.mark.nightly,
        except_for=["backup"],
    ),
)
def test_page(page: str) -> None:
    follow(OPERATIONS / f"{page}.md")


@pytest.mark.nightly
def test_acls_and_then_a_backup_with_the_rights_that_its_page_lists() -> None:
    text = (OPERATIONS / "backup.md").read_text()
    with Reader() as reader:
        reader.follow(OPERATIONS / "acls.md")
        reader.run("echo secret | tee backup.password | pegel users add backup")
        for command in re.findall(r"^\$ (pegel rights allow backup .*)", text, re.MULTILINE):
            reader.run(command)
        reader.run("pegel topics create orders && seq 3 | pegel produce orders")
        reader.run("pegel consume orders --group billing --from-beginning --exit-at-end")
        reader.run("pegel state put colour blue")
        reader.run("pegel backup create own --user backup --password-file backup.password")
        reader.run("pegel state get pegel/last-backup")
        (moment,) = (reader.folder / "own/moments").iterdir()
        saved = moment.read_text()
    assert [name for name in ("orders", "billing", "alice", "colour") if name not in saved] == []
