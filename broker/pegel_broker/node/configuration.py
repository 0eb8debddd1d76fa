"""Reads a node's configuration from properties, with the checks of the core and of the add-ons."""

from __future__ import annotations

from collections.abc import Mapping

from pegel_broker.config.logins import login_problems
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_controller.config.topic_keys import ASYNC_BROKERS
from pegel_controller.metadata.replication_defaults import DEFAULT_MIN_ISR, MIN_ISR


def checked_config(values: Mapping[str, str]) -> NodeConfig:
    """Raises NodeConfigError with all problems."""
    # This imports most of the broker, which `pegel --help` must not wait for.
    from pegel_broker.node.installed import ADDONS

    checks = [addon.setting_problems for addon in ADDONS if addon.setting_problems]
    problems = [problem for check in checks for problem in check(values)]
    try:
        config = node_config(values)
    except NodeConfigError as error:
        raise NodeConfigError(*error.problems, *problems) from None
    problems += login_problems(config)
    problems += _async_problems(values)
    if problems:
        raise NodeConfigError(*problems)
    return config


def _async_problems(values: Mapping[str, str]) -> list[str]:
    minimums = (MIN_ISR, DEFAULT_MIN_ISR) if values.get(ASYNC_BROKERS, "").strip() else ()
    return [
        f"{ASYNC_BROKERS} needs {name}=2 or more, or a record could be on one disk only"
        for name in minimums
        if values.get(name, "").strip() == "1"
    ]
