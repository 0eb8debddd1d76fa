"""An alert, and its rule in Prometheus' format."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

_HEAD = """\
# Generated from grafana/alerts. Each alert has a section of its name in docs/runbook.md.
# The lines with ALERTS keep an alert firing, with the value NaN, while its cause cannot be seen.
groups:
"""
_IF_KNOWN = "{{ if eq $value $value }}"  # only NaN differs from itself


@dataclass(frozen=True, kw_only=True)
class Alert:
    """Fires once ``expr`` has been true for the time ``wait``.

    It goes on firing while one of the filters in ``held`` applies (see ``grafana.alerts.unknown``).
    Alerts about past events have none, as they end with their time range.
    """

    name: str
    severity: str
    expr: str
    wait: str
    held: tuple[str, ...]
    summary: str
    description: str


def rules_yml(groups: Mapping[str, Sequence[Alert]]) -> str:
    return _HEAD + "".join(
        f"  - name: {name}\n    rules:\n" + "".join(map(_rule, alerts))
        for name, alerts in groups.items()
    )


def _rule(alert: Alert) -> str:
    own = f'ALERTS{{alertname="{alert.name}",alertstate="firing"}}'
    firing = f"max without (alertname, alertstate, severity) ({own}) * NaN"
    expr = "\n            or ".join([alert.expr, *(f"({firing} {one})" for one in alert.held)])
    summary, description = alert.summary, alert.description
    if alert.held:
        summary, description = (
            re.sub(r"\{\{ \$value.*?\}\}", _IF_KNOWN + r"\g<0>{{ else }}?{{ end }}", text)
            for text in (summary, description)
        )
        summary += _IF_KNOWN + "{{ else }} (as last seen){{ end }}"
    return f"""\
      - alert: {alert.name}
        expr: |
          {expr}
        for: {alert.wait}
        labels:
          severity: {alert.severity}
        annotations:
          summary: '{summary}'
          description: '{description}'
          runbook: docs/runbook.md#{alert.name.lower()}
"""
