"""Reads a node's configuration from properties, with the checks of the core and of the add-ons."""

from __future__ import annotations

from collections.abc import Mapping

from pegel_broker.config.logins import login_problems
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config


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
    if problems:
        raise NodeConfigError(*problems)
    return config
