"""The expressions of panels, as Prometheus receives them."""

from __future__ import annotations

_VARIABLES = {
    'cluster="$cluster"': 'cluster=~".+"',
    "$cluster": ".+",
    "$job": ".+",
    "$instance": ".+",
    "$topic": ".+",
    "$group": ".+",
    "$__rate_interval": "8s",
}


def filled_in(expression: str) -> str:
    """A panel's expression as Grafana sends it, with everything selected."""
    for name, value in _VARIABLES.items():
        expression = expression.replace(name, value)
    assert "$" not in expression.replace("$1", ""), expression
    return expression
