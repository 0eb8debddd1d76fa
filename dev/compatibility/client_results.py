"""The clients' results with each cluster, and the table that shows them. Pure except for the
file."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

# The number of its records that read_committed consumers must get; None: if it says ok.
SCENARIOS = {
    "commit": 4,
    "abort": 0,
    "offsets": 2,
    "too late": 0,
    "replaced": 0,
    "timeout above the maximum": 0,
}
FILE = Path(__file__).with_name("client_results.json")
SIDES = ("Apache Kafka", "Pegel")

# By client, scenario and side.
Found = Mapping[str, Mapping[str, Mapping[str, str]]]


def outcomes(printed: str, seen: Counter[str], committed: int) -> dict[str, str]:
    """The results of one client with one cluster: its errors, and the committed records if those
    are wrong. ``seen`` counts the records by their first word, ``committed`` is the group's
    offset."""
    told = {}
    for line in printed.splitlines():
        scenario, _, said = line.partition("\t")
        count = seen[scenario.split()[-1] if scenario == "too late" else scenario.split()[0]]
        wanted = SCENARIOS.get(scenario, 0) if said == "ok" else 0
        if count != wanted:
            said += f", and {count} of its records are seen, not {wanted}"
        if scenario == "offsets" and said == "ok" and not committed:
            said += ", and no offset is committed"
        told[scenario] = said
    return told


def differences(found: Found) -> list[str]:
    """Results of a client with Pegel that differ from those with Kafka."""
    return [
        f"{client}: {scenario}: {', '.join(f'{side}: {said}' for side, said in both.items())}"
        for client, scenarios in found.items()
        for scenario, both in scenarios.items()
        if len(set(both.values())) > 1 or len(both) < len(SIDES)
    ]


def table(found: Found) -> str:
    """A row for each client; identical results are shown once."""
    rows = [["", *SCENARIOS], ["---"] * (len(SCENARIOS) + 1)]
    for client, scenarios in found.items():
        rows.append([client, *(_cell(scenarios.get(scenario, {})) for scenario in SCENARIOS)])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _cell(both: Mapping[str, str]) -> str:
    said = set(both.values())
    if not said:
        return "–"
    if len(said) == 1:
        (one,) = said
        return "yes" if one == "ok" else one.replace("|", "\\|")
    return "; ".join(f"{side}: {text}" for side, text in both.items()).replace("|", "\\|")


def load() -> Found:
    found: Found = json.loads(FILE.read_text()) if FILE.exists() else {}
    return found


def save(found: Found) -> None:
    FILE.write_text(json.dumps(found, indent=1, ensure_ascii=False) + "\n")
