"""Panels and dashboards in Grafana's classic JSON, from a few words each."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from grafana.queries import ONE_CLUSTER, RATE, SOME_CLUSTERS, Query

Json = dict[str, Any]
DATASOURCE: Json = {"type": "prometheus", "uid": "${datasource}"}
WIDTH = 24
RECORDS, PER_SECOND = "count:records/s", "count:/s"
UNKNOWN_COLOUR = "#6e7079"
Limits = tuple[tuple[float, str], ...]
# Labels with so many values that a legend has to put the largest series first.
_MANY = re.compile(r"\{\{(topic|group|consumergroup|api|client|error)\}\}")
_COLUMN_PIXELS = {"alertname": 270, "where": 440, "instance": 170, "roles": 140}  # at least
_COLUMN_PIXELS |= dict.fromkeys(("topic", "group", "consumergroup"), 240)
_HEADINGS = {"node_id": "node", "alertname": "alert", "consumergroup": "group"}


@dataclass(frozen=True)
class Panel:
    """``normal`` and ``act`` become the description: what is usual, and what to do if it is not.

    Attributes:
        kind: graphs (``timeseries``) show the time range; tiles (``stat``), ``table`` and bars
            (``bargauge``) show its end.
        limits: (value, colour) from which the colour holds. A missing value is grey.
        words: what to show instead of the values 0, 1 and so on.
        columns: the labels that a table shows.
        sort_by: the heading by which a table is sorted; by default, the largest value is first.
    """

    title: str
    queries: tuple[Query, ...]
    unit: str
    normal: str
    act: str
    kind: str = "timeseries"
    width: int = 8
    height: int = 9
    limits: Limits = ()
    minimum: float | None = 0
    maximum: float | None = None
    stack: bool = False
    decimals: int | None = None
    words: tuple[str, ...] = ()
    columns: tuple[str, ...] = ()
    sort_by: str = ""

    @property
    def description(self) -> str:
        return f"Normal: {self.normal}\n\nIf not: {self.act}"


@dataclass(frozen=True)
class Row:
    """A heading. Rows about features that many clusters do not use are ``collapsed``."""

    title: str
    collapsed: bool = False


@dataclass(frozen=True)
class Dashboard:
    """``variables`` are (name, label, query); they narrow each other from left to right."""

    uid: str
    title: str
    about: str
    job: str
    panels: tuple[Panel | Row, ...]
    probe: str  # the metric that every instance of the job has
    extra: tuple[tuple[str, str, str], ...] = ()
    tags: tuple[str, ...] = field(default=("pegel",))
    minutes: int = 15
    outlives_job: bool = False  # it has results from before its time range, which variables lack


def tile(
    title: str,
    expr: str,
    normal: str,
    act: str,
    limits: Limits = ((0, "blue"),),
    *,
    unit: str = "short",
    green_needs: str = "",
    words: tuple[str, ...] = (),
) -> Panel:
    """Return a tile, which says "unknown" while ``expr`` returns nothing.

    If ``green_needs`` returns nothing, the value is only a lower bound. That is enough to show a
    problem, but not to show that there is none.
    """
    if green_needs:
        expr = f"({expr}) >= {limits[1][0]} or ({expr}) and on () ({green_needs})"
    return Panel(
        title, (Query(expr),), unit, normal, act, "stat", height=3, limits=limits, words=words
    )


def side_by_side(*panels: Panel) -> tuple[Panel, ...]:
    """Share the width of the dashboard between these panels."""
    return tuple(replace(panel, width=WIDTH // len(panels)) for panel in panels)


def _thresholds(limits: Limits) -> Json:
    """Grafana gives a missing value the colour of the first step."""
    steps: list[Json] = [{"value": None, "color": UNKNOWN_COLOUR}]
    steps += [{"value": value, "color": colour} for value, colour in limits]
    return {"mode": "absolute", "steps": steps}


def _custom(panel: Panel) -> Json:
    if panel.kind == "table":
        return {"minWidth": 80}
    if panel.kind != "timeseries":
        return {}
    least_height = 0.001 if panel.unit in {"s", "percentunit"} else 1  # else 100, if all is 0
    shown = "off" if not panel.limits else "dashed"
    return {
        "drawStyle": "line",
        "lineInterpolation": "linear",
        "lineWidth": 0 if panel.stack else 2,  # a series at 0 would colour the edge of a stack
        "fillOpacity": 60 if panel.stack else 0,
        "showPoints": "never",
        **({} if panel.maximum else {"axisSoftMax": least_height}),
        "spanNulls": False,
        "stacking": {"mode": "normal" if panel.stack else "none", "group": "A"},
        "thresholdsStyle": {"mode": shown},
    }


def _legend(panel: Panel) -> Json:
    """No legend has a last value, which Grafana would show for a series that has ended too.

    Legends are below their graphs, where long names take no room from them.
    """
    if any(_MANY.search(query.legend) for query in panel.queries):
        order = {"calcs": ["max"], "sortBy": "Max", "sortDesc": True}
        return {"showLegend": True, "displayMode": "table", "placement": "bottom", **order}
    return {"showLegend": True, "displayMode": "list", "placement": "bottom", "calcs": []}


def _options(panel: Panel) -> Json:
    last = {"reduceOptions": {"calcs": ["last"], "values": False}}
    if panel.kind == "timeseries":
        return {"legend": _legend(panel), "tooltip": {"mode": "multi", "sort": "desc"}}
    if panel.kind == "stat":
        looks = {"colorMode": "background", "graphMode": "none", "justifyMode": "center"}
        return {**looks, "textMode": "value", "text": {"valueSize": 32}, **last}
    if panel.kind == "bargauge":
        looks = {"displayMode": "basic", "orientation": "horizontal", "namePlacement": "top"}
        return {**looks, "valueMode": "text", "text": {"titleSize": 14, "valueSize": 18}, **last}
    if panel.kind == "table":
        order = {"displayName": panel.sort_by or panel.queries[0].legend, "desc": not panel.sort_by}
        return {"showHeader": True, "cellHeight": "sm", "sortBy": [order]}
    raise ValueError(panel.kind)


def _text_if_empty(panel: Panel) -> str:
    if any(not query.silent or query.is_zero_line for query in panel.queries):
        return "unknown"
    # A rate is also empty if the scrapes are too far apart.
    return "no data" if any(RATE in query.expr for query in panel.queries) else "none reported"


def _unlisted_zero_lines(panel: Panel) -> list[Json]:
    """Return overrides that give each line at 0 a neutral colour, and name it only in tooltips.

    A legend covers the whole time range, so it would list "no errors" beside the errors.
    """
    properties = [
        {"id": "custom.hideFrom", "value": {"legend": True, "tooltip": False, "viz": False}},
        {"id": "color", "value": {"mode": "fixed", "fixedColor": "text"}},
    ]
    return [
        {"matcher": {"id": "byName", "options": query.legend}, "properties": properties}
        for query in panel.queries
        if query.is_zero_line
    ]


def _field_config(panel: Panel) -> Json:
    words = {str(value): {"text": text} for value, text in enumerate(panel.words)}
    of_values: Json = {
        "unit": panel.unit,
        "mappings": [{"type": "value", "options": words}] if words else [],
        "min": panel.minimum,
        "max": panel.maximum,
        "decimals": panel.decimals,
    }
    of_values = {name: value for name, value in of_values.items() if value is not None}
    defaults: Json = {
        "thresholds": _thresholds(panel.limits),
        "color": {"mode": "palette-classic" if panel.kind == "timeseries" else "thresholds"},
        "custom": _custom(panel),
        "noValue": _text_if_empty(panel),
    }
    if panel.kind != "table":
        return {"defaults": defaults | of_values, "overrides": _unlisted_zero_lines(panel)}
    if panel.limits:
        of_values["custom.cellOptions"] = {"type": "color-background", "mode": "basic"}
    # As a default, the unit would also apply to labels that look like numbers.
    properties = [{"id": name, "value": value} for name, value in of_values.items()]
    matcher = {"id": "byName", "options": panel.queries[0].legend}
    overrides = [{"matcher": matcher, "properties": properties}]
    for label in sorted(_COLUMN_PIXELS.keys() & set(panel.columns)):
        matcher = {"id": "byName", "options": _HEADINGS.get(label, label)}
        least = [{"id": "custom.minWidth", "value": _COLUMN_PIXELS[label]}]
        overrides.append({"matcher": matcher, "properties": least})
    return {"defaults": defaults, "overrides": overrides}


def panel_json(panel: Panel, number: int, x: int, y: int) -> Json:
    targets = [
        {
            "refId": letter,
            "datasource": DATASOURCE,
            "expr": query.expr,
            "legendFormat": query.legend or "__auto",
            "range": panel.kind == "timeseries",
            "instant": panel.kind != "timeseries",
            "format": "table" if panel.kind == "table" else "time_series",
            "editorMode": "code",
        }
        for letter, query in zip("ABCDEFGHIJ", panel.queries, strict=False)
    ]
    return {
        "id": number,
        "type": panel.kind,
        "title": panel.title,
        "description": panel.description,
        "datasource": DATASOURCE,
        "gridPos": {"x": x, "y": y, "w": panel.width, "h": panel.height},
        "targets": targets,
        "fieldConfig": _field_config(panel),
        "options": _options(panel),
        "transformations": _table_columns(panel) if panel.kind == "table" else [],
    }


def _table_columns(panel: Panel) -> list[Json]:
    names = [*panel.columns, "Value"]
    headings = _HEADINGS | {"Value": panel.queries[0].legend}
    organized = {
        "indexByName": {name: place for place, name in enumerate(names)},
        "renameByName": {name: headings[name] for name in names if name in headings},
    }
    return [
        {"id": "filterFieldsByName", "options": {"include": {"names": names}}},
        {"id": "organize", "options": organized},
    ]


def _variable(name: str, label: str, query: str, matches_any: bool = True) -> Json:
    # One cluster at a time: in a sum, a healthy cluster would hide a dead one. Without that label,
    # the variable is empty, which matches. "All" jobs are only those that have Pegel's metrics.
    has_all = matches_any or name != "cluster"
    return {
        "type": "query",
        "name": name,
        "label": label,
        "datasource": DATASOURCE,
        "query": {"query": query, "refId": f"variable-{name}"},
        "refresh": 2,
        "sort": 1,
        "multi": has_all,
        "includeAll": has_all,
        **({"allValue": ".*"} if matches_any else {}),
        **({"current": {"text": ["All"], "value": ["$__all"]}} if has_all else {}),
        "hide": 0,
        "options": [],
        "regex": "",
    }


def _link_to(board: Dashboard) -> Json:
    """Keep the data source and the cluster. A job or an instance may have none of its metrics."""
    return {
        "type": "link",
        "title": board.title.removeprefix("Pegel / "),
        "url": f"/d/{board.uid}?${{datasource:queryparam}}&${{cluster:queryparam}}",
        "tags": [],
        "asDropdown": False,
        "includeVars": False,
        "keepTime": True,
        "icon": "dashboard",
        "targetBlank": False,
        "tooltip": "",
    }


def dashboard_json(board: Dashboard, others: Sequence[Dashboard] = ()) -> Json:
    """``others`` are the dashboards to which it links."""
    panels: list[Json] = []
    x = y = height = 0
    for number, item in enumerate(board.panels, 1):
        if isinstance(item, Row):
            y, x, height = y + height, 0, 0
            panels.append(
                {
                    "id": number,
                    "type": "row",
                    "title": item.title,
                    "collapsed": item.collapsed,
                    "gridPos": {"x": 0, "y": y, "w": WIDTH, "h": 1},
                    "panels": [],
                }
            )
            y += 1
            continue
        if x + item.width > WIDTH:
            y, x, height = y + height, 0, 0
        is_folded = panels and panels[-1].get("collapsed")
        (panels[-1]["panels"] if is_folded else panels).append(panel_json(item, number, x, y))
        x, height = x + item.width, max(height, item.height)
    cluster = SOME_CLUSTERS if board.outlives_job else ONE_CLUSTER
    by_job = f'{board.probe}{{{cluster},job=~"$job"}}'
    variables = [
        {
            "type": "datasource",
            "name": "datasource",
            "label": "Prometheus",
            "query": "prometheus",
            "hide": 0,
            "includeAll": False,
            "multi": False,
            "options": [],
            "current": {"selected": False, "text": "default", "value": "default"},
            "refresh": 1,
            "regex": "",
        },
        _variable(
            "cluster", "Cluster", f"label_values({board.probe}, cluster)", board.outlives_job
        ),
        _variable(
            "job",
            "Job",
            f"label_values({board.probe}{{{cluster}}}, job)",
            board.outlives_job,
        ),
        _variable("instance", "Instance", f"label_values({by_job}, instance)"),
        *(_variable(*one) for one in board.extra),
    ]
    return {
        "uid": board.uid,
        "title": board.title,
        "description": board.about,
        "tags": list(board.tags),
        "schemaVersion": 39,
        "version": 1,
        "editable": True,
        "graphTooltip": 1,
        "refresh": "10s",
        "time": {"from": f"now-{board.minutes}m", "to": "now"},
        "timezone": "browser",
        "timepicker": {},
        "annotations": {"list": []},
        "links": [_link_to(other) for other in others if other is not board],
        "templating": {"list": variables},
        "panels": panels,
    }
