"""The dashboards: up to date, documented, with known metrics, and valid by Grafana's own types."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
from grafana.boards import BOARDS
from grafana.generate import dashboards, files
from grafana.panels import (
    PER_SECOND,
    RECORDS,
    UNKNOWN_COLOUR,
    Dashboard,
    Panel,
    dashboard_json,
    panel_json,
)
from grafana.programs import ROOT
from pegel.metrics.clients import CLIENTS
from pegel_addons.mirror.running.metrics import MIRROR
from pegel_bench.report.declared import BENCH
from pegel_broker.monitoring.metrics.declared import BROKER
from pegel_tools.exporter.declared import EXPORTER

UNITS = {
    "short",
    "s",
    "bytes",
    "Bps",
    RECORDS,
    PER_SECOND,
    "locale",
    "MBs",
    "ms",
    "reqps",
    "percentunit",
}
# What no declaration of ours holds: Prometheus' own, and its client library's.
OTHERS = re.compile(r"time|(process|python)_\w+")


def _panels() -> Iterator[tuple[Dashboard, Panel]]:
    for board in BOARDS:
        for panel in board.panels:
            if isinstance(panel, Panel):
                yield board, panel


def test_the_committed_files_are_up_to_date() -> None:
    """``python -m grafana.generate`` writes them."""
    wanted = files()
    found = set((ROOT / "grafana" / "dashboards").glob("*.json"))
    assert found == {path for path in wanted if path.suffix == ".json"}
    for path, text in wanted.items():
        assert path.read_text() == text, path.name


def test_every_panel_says_what_is_normal_and_what_to_do_otherwise() -> None:
    for board, panel in _panels():
        where = f"{board.title}: {panel.title}"
        assert len(panel.normal) > 1, where
        assert len(panel.act) > 3, where
        assert panel.normal[-1] == ".", where
        assert panel.unit in UNITS, where
        assert panel.width <= 24, where


def _units(expr: str) -> set[str]:
    """The possible units of an expression, by the names of its metrics."""
    name = next(n for n in re.findall(r"(\w+)\{", expr))
    if expr.startswith("0 * ") or name == "pegel_bench_result":
        return UNITS
    if "> bool" in expr:
        return {"short"}
    if name.endswith(("_per_second", "_offset_rate")):
        return {"Bps"} if "_bytes" in name else {RECORDS, "reqps"}
    if " / " in expr and "timestamp(" not in expr:
        return {"percentunit", "s"}
    if f"increase({name}" in expr and "histogram_quantile" not in expr:
        return {"short"}
    if "histogram_quantile" not in expr and ("rate(" in expr or "deriv(" in expr):
        if name.endswith("_bytes_total"):
            return {"Bps"}
        return (
            {"percentunit"} if name.endswith("_seconds_total") else {RECORDS, PER_SECOND, "reqps"}
        )
    for part, unit in (
        ("_seconds", "s"),
        ("_bytes", "bytes"),
        ("_imbalance", "percentunit"),
        ("_ratio", "percentunit"),
        ("_rate", "reqps"),
    ):
        if part in name:
            return {unit}
    return {"short"}


def test_units_match_the_metrics() -> None:
    for board, panel in _panels():
        for query in panel.queries:
            assert panel.unit in _units(query.expr), f"{board.title}: {panel.title}: {query.expr}"


def test_legends_distinguish_all_series() -> None:
    """Lines in one panel have different names, with every label by which they are grouped."""
    for board, panel in _panels():
        where = f"{board.title}: {panel.title}"
        if panel.kind in {"table", "stat"}:  # they have no legend
            continue
        assert len({query.legend for query in panel.queries}) == len(panel.queries), where
        for query in panel.queries:
            grouped = re.findall(r"\bby ?\(([^)]*)\)", query.expr)
            labels = {label.strip() for group in grouped for label in group.split(",")}
            shown = set(re.findall(r"\{\{(\w+)\}\}", query.legend))
            if "node_id" in shown:
                shown.add("instance")
            if grouped and not query.expr.startswith("0 * "):
                assert labels - {"le", "cluster", "job"} == shown, f"{where}: {query.legend}"


def test_thresholds_increase_and_shares_start_at_zero() -> None:
    for board, panel in _panels():
        values = [value for value, _ in panel.limits]
        assert values == sorted(set(values)), f"{board.title}: {panel.title}"
        if panel.unit == "percentunit":
            assert panel.minimum == 0, f"{board.title}: {panel.title}"


def test_titles_and_ids_are_unique() -> None:
    assert len({board.uid for board in BOARDS}) == len(BOARDS)
    for text in dashboards().values():
        panels = json.loads(text)["panels"]
        assert len({p["id"] for p in panels}) == len(panels)
        titles = [p["title"] for p in panels]
        assert len(set(titles)) == len(titles), titles


def test_no_panels_overlap() -> None:
    for path, text in dashboards().items():
        taken: dict[tuple[int, int], str] = {}
        for panel in json.loads(text)["panels"]:
            at = panel["gridPos"]
            for x in range(at["x"], at["x"] + at["w"]):
                for y in range(at["y"], at["y"] + at["h"]):
                    assert x < 24, f"{path.name}: {panel['title']}"
                    assert (x, y) not in taken, f"{path.name}: {panel['title']}, {taken[x, y]}"
                    taken[x, y] = panel["title"]


def _known() -> set[str]:
    names: set[str] = set()
    for catalogue in (BROKER, EXPORTER, MIRROR, CLIENTS, BENCH):
        for metric in catalogue:
            names.add(metric.name)
            if metric.kind == "histogram":
                names |= {f"{metric.name}_{suffix}" for suffix in ("bucket", "count", "sum")}
    return names


def test_every_metric_in_an_expression_is_declared() -> None:
    known = _known()
    for board, panel in _panels():
        for query in panel.queries:
            names = set(re.findall(r"\b[a-z]+_[a-z0-9_]+(?=\{)", query.expr))
            assert names or "ALERTS{" in query.expr, query.expr
            unknown = {n for n in names if n not in known and not OTHERS.fullmatch(n)}
            assert not unknown, f"{board.title}: {panel.title}: {unknown}"


def test_every_selector_uses_the_dashboard_variables() -> None:
    for board, panel in _panels():
        # Grafana does not escape a single value, and a cluster's name may have a + or a bracket.
        matches = "=~" if board.outlives_job else "="
        variables = {"cluster", "job", "instance", *(name for name, _, _ in board.extra)}
        for query in panel.queries:
            for selector in re.findall(r"\b[a-z]+(?:_[a-z0-9_]+)?\{([^}]*)\}", query.expr):
                assert 'job=~"$job"' in selector, f"{board.title}: {panel.title}"
                assert f'cluster{matches}"$cluster"' in selector, f"{board.title}: {panel.title}"
            used = set(re.findall(r"\$([a-z_]+)", query.expr)) - {"__rate_interval"}
            assert used <= variables, f"{board.title}: {panel.title}: {used - variables}"


def test_by_default_all_nodes_are_shown_even_without_a_cluster_label() -> None:
    """Without that label, the variable of the cluster is empty, which matches."""
    for path, text in dashboards().items():
        _, *variables = json.loads(text)["templating"]["list"]
        for variable in variables:
            where = f"{path.name}: {variable['name']}"
            if variable["name"] != "cluster":
                assert variable["current"]["value"] == ["$__all"], where
            assert re.fullmatch(variable.get("allValue", ""), ""), where


def test_no_tile_shows_an_old_value_or_is_green_without_one() -> None:
    for text in dashboards().values():
        assert "lastNotNull" not in text
        for panel in json.loads(text)["panels"]:
            if panel["type"] == "stat":
                defaults = panel["fieldConfig"]["defaults"]
                assert all(target["instant"] for target in panel["targets"])
                assert defaults["thresholds"]["steps"][0]["color"] == UNKNOWN_COLOUR
                assert defaults["noValue"] == "unknown"


def test_no_legend_lists_a_line_that_stands_for_no_series() -> None:
    unlisted = set()
    for _, panel in _panels():
        hidden = {
            override["matcher"]["options"]
            for override in panel_json(panel, 1, 0, 0)["fieldConfig"]["overrides"]
            for one in override["properties"]
            if one["id"] == "custom.hideFrom" and one["value"]["legend"]
        }
        assert hidden == {query.legend for query in panel.queries if query.expr.startswith("0 * ")}
        unlisted |= hidden
    assert "no errors" in unlisted


def test_nodes_are_called_by_their_ids_and_only_counters_have_rates() -> None:
    for board, panel in _panels():
        for query in panel.queries:
            assert board.job != "pegel" or "{{instance}}" not in query.legend, panel.title
            for name in re.findall(r"(?:rate|increase)\((\w+)", query.expr):
                assert name.endswith(("_total", "_bucket", "_count")), panel.title


# -- Grafana's own types

_KINDS = {
    "timeseries": ("timeseries", "TimeSeriesPanelCfg"),
    "stat": ("stat", "StatPanelCfg"),
    "bargauge": ("bargauge", "BarGaugePanelCfg"),
    "table": ("table", "TablePanelCfg"),
}


def _schema(directory: Path) -> Path:
    """``@grafana/schema`` and ``typescript``, downloaded with npm."""
    named = os.environ.get("PEGEL_GRAFANA_SCHEMA")
    if named:
        return Path(named)
    assert shutil.which("npm"), "install npm, or name the packages in PEGEL_GRAFANA_SCHEMA"
    (directory / "package.json").write_text("{}")
    command = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"]
    subprocess.run(
        [*command, "@grafana/schema@13", "typescript@5"],
        cwd=directory,
        check=True,
        timeout=300,
        capture_output=True,
    )
    return directory


def _typescript(number: int, dashboard: dict[str, Any]) -> str:
    """A program that compiles only if the dashboard, its options and its fields match the types."""
    lines = [
        'import type { Dashboard, Panel, RowPanel } from "@grafana/schema";',
        # JSON contains enumeration values as plain strings.
        (
            "type Json<T> = T extends string ? `${T}`"
            " : T extends number | boolean | null | undefined"
            " ? T : T extends (infer U)[] ? Json<U>[] : T extends object"
            " ? { [K in keyof T]: Json<T[K]> } : T;"
        ),
    ]
    for kind, (folder, name) in _KINDS.items():
        path = f"@grafana/schema/dist/esm/raw/composable/{folder}/panelcfg/x/{name}_types.gen"
        lines.append(f'import type * as {kind} from "{path}";')
    bare = {k: v for k, v in dashboard.items() if k != "panels"}
    lines.append(f"export const board{number}: Json<Dashboard> = {json.dumps(bare)};")
    for panel in dashboard["panels"]:
        name = f"panel{number}_{panel['id']}"
        if panel["type"] == "row":
            lines.append(f"export const {name}: Json<RowPanel> = {json.dumps(panel)};")
            continue
        lines.append(f"export const {name}: Json<Panel> = {json.dumps(panel)};")
        kind = panel["type"]
        options = json.dumps(panel["options"])
        lines.append(f"export const {name}_options: Json<Partial<{kind}.Options>> = {options};")
        custom = panel["fieldConfig"]["defaults"]["custom"]
        if kind == "timeseries":
            lines.append(
                f"export const {name}_fields: Json<Partial<{kind}.FieldConfig>> = "
                f"{json.dumps(custom)};"
            )
    return "\n".join(lines) + "\n"


@pytest.mark.monitoring
@pytest.mark.nightly
def test_grafanas_own_types_accept_every_dashboard(tmp_path: Path) -> None:
    home = _schema(tmp_path)
    folder = home / "check"
    folder.mkdir(exist_ok=True)
    for number, text in enumerate(dashboards().values()):
        program = _typescript(number, json.loads(text))
        (folder / f"board{number}.ts").write_text(program)
    (folder / "tsconfig.json").write_text(
        json.dumps(
            {
                "compilerOptions": {
                    "noEmit": True,
                    "strict": True,
                    "skipLibCheck": True,
                    "module": "esnext",
                    "moduleResolution": "bundler",
                    "target": "es2022",
                    "types": [],
                },
                "include": ["*.ts"],
            }
        )
    )
    compiler = home / "node_modules" / ".bin" / "tsc"

    def compiled() -> subprocess.CompletedProcess[str]:
        command = [str(compiler), "-p", str(folder)]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    done = compiled()
    assert done.returncode == 0, done.stdout[-4000:]
    # The check can fail.
    board = folder / "board0.ts"
    board.write_text(board.read_text().replace('"drawStyle": "line"', '"drawStyle": "lines"'))
    assert "is not assignable to type" in compiled().stdout


def test_the_dashboard_of_groups_needs_only_the_brokers() -> None:
    for board, panel in _panels():
        if board.uid == "pegel-groups":
            for query in panel.queries:
                assert not re.search(r"kafka_|pegel_exporter_", query.expr), panel.title


def test_links_keep_the_cluster_but_no_job_or_instance() -> None:
    for board in BOARDS:
        links = dashboard_json(board, BOARDS)["links"]
        assert [link["url"] for link in links] == [
            f"/d/{other.uid}?${{datasource:queryparam}}&${{cluster:queryparam}}"
            for other in BOARDS
            if other is not board
        ]
        assert not any(link["includeVars"] for link in links)
