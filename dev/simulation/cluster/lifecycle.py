"""Brings a simulated cluster up, runs a scenario on it, and collects what went wrong.

Each scenario passes its own ``step``, which advances the time a little and may check invariants.
The length of that step is part of what a seed means: another length gives another history.
"""

from __future__ import annotations

from collections.abc import Callable

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.kernel import SpinningError, running_loops_are_known
from dev.simulation.cluster.logged_exceptions import logged_exceptions
from pegel.errors import PegelError

READY_WITHIN = 20.0  # simulated seconds


def bring_up(cluster: Cluster, step: Callable[[], None]) -> None:
    """Start all nodes, and wait until the cluster is healthy. Raises TimeoutError."""
    cluster.start()
    until_healthy(cluster, step, READY_WITHIN)


def until_healthy(cluster: Cluster, step: Callable[[], None], within: float) -> None:
    """Take steps until the cluster is healthy. Raises TimeoutError with the reason."""
    if not cluster.reaches(lambda: unhealthy(cluster) is None, step, within):
        raise TimeoutError(f"not healthy within {within:g} s: {unhealthy(cluster)}")


def run_scenario(cluster: Cluster, scenario: Callable[[], None]) -> list[str]:
    """Run the scenario, close the cluster, and return all violations.

    A timeout, a client's error, and an exception that is logged or unhandled are violations too.
    """
    with running_loops_are_known():
        try:
            with logged_exceptions(cluster.fail):
                scenario()
        except (SpinningError, TimeoutError) as error:
            cluster.fail(str(error) or "no progress")
        except PegelError as error:
            cluster.fail(f"a client failed: {error!r}")
        cluster.violations += [f"unhandled: {problem}" for problem in cluster.problems()]
        cluster.close()
    return cluster.violations
