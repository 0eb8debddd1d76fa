"""Stands in for Grafana's data source: fills in variables, and turns results into data frames."""

from __future__ import annotations

import json
import math
import re
import urllib.parse
import urllib.request
from typing import Any

from grafana.panels import Json

STEP = 5  # the scrape interval of `pegel monitor`, in seconds


class Source:
    """Answers a dashboard's queries with its variables as they are when it is opened."""

    def __init__(self, prometheus: str, board: Json, end: int, seconds: int) -> None:
        self._prometheus = prometheus
        self._times = range(end - seconds, end + 1, STEP)
        self._range = {"start": end - seconds, "end": end}
        self._variables = {"__rate_interval": f"{4 * STEP}s"}
        for variable in board["templating"]["list"]:
            if variable["type"] == "query":
                self._variables[variable["name"]] = self._value_of(variable)

    def frames(self, target: Json) -> list[Json]:
        query = self._filled_in(target["expr"])
        if not target["instant"]:
            found = self._ask("query_range", query=query, step=STEP, **self._range)["result"]
            return [_line(target, one["metric"], dict(one["values"]), self._times) for one in found]
        found = self._ask("query", query=query, time=self._times[-1])["result"]
        if target["format"] == "table":
            return [_table(found)] if found else []
        return [_line(target, x["metric"], dict([x["value"]]), self._times[-1:]) for x in found]

    def _value_of(self, variable: Json) -> str:
        if "allValue" in variable:
            return str(variable["allValue"])
        ((series, label),) = re.findall(r"label_values\((.*), (\w+)\)", variable["query"]["query"])
        matching = {"match[]": self._filled_in(series)}
        values = self._ask(f"label/{label}/values", **matching, **self._range)
        return "|".join(values if variable["includeAll"] else values[:1])

    def _filled_in(self, text: str) -> str:
        return re.sub(r"\$([a-z_]+)", lambda found: self._variables[found[1]], text)

    def _ask(self, path: str, **parameters: object) -> Any:
        url = f"{self._prometheus.rstrip('/')}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        try:
            with urllib.request.urlopen(url, timeout=120) as response:
                return json.load(response)["data"]
        except OSError as error:
            error.add_note(str(parameters))
            raise


def _number(text: str) -> float | None:
    return float(text) if math.isfinite(float(text)) else None


def _line(target: Json, labels: dict[str, str], samples: dict[int, str], times: range) -> Json:
    """A missing sample becomes a gap, as in Grafana. Spaces collapse, as in a browser."""
    name = re.sub(r"\{\{(\w+)\}\}", lambda found: labels.get(found[1], ""), target["legendFormat"])
    values = [_number(samples.get(time, "NaN")) for time in times]
    named = {"labels": labels, "config": {"displayNameFromDS": " ".join(name.split())}}
    return {
        "fields": [
            {"name": "Time", "type": "time", "values": [1000 * time for time in times]},
            {"name": "Value", "type": "number", "values": values, **named},
        ]
    }


def _table(rows: list[Json]) -> Json:
    labels = [
        {"name": name, "type": "string", "values": [row["metric"].get(name, "") for row in rows]}
        for name in sorted({name for row in rows for name in row["metric"]})
    ]
    values = [_number(row["value"][1]) for row in rows]
    return {"fields": [*labels, {"name": "Value", "type": "number", "values": values}]}
