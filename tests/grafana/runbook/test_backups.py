"""Backups that are no longer made."""

from __future__ import annotations

from pathlib import Path

from tests.grafana.runbook.trial import Trial, tries
from tests.grafana.theatre import MARKS, scene

pytestmark = MARKS


@tries(
    "PegelBackupTooOld",
    look={"pegel backup list BACKUP": r"\bTOPICS\b"},
    do={"pegel backup create BACKUP": "^backed up", "pegel state delete pegel/last-backup": ""},
)
def test_backups_have_stopped(trial: Trial, tmp_path: Path) -> None:
    with scene(tmp_path / "prometheus", alertmanager=False) as staged:
        trial.on(staged)
        trial.names(1, BACKUP=tmp_path / "backup")
        trial.run(f"pegel backup create {tmp_path / 'backup'}")
        for remedy in "pegel backup create", "pegel state delete":
            trial.run("pegel state put pegel/last-backup 1700000000000")  # time passes
            trial.fires()
            trial.look()
            trial.do(remedy)
            trial.clears()
