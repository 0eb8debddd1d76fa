"""Closes the controller's port of a container whose clients have to log in.

Files for Apache Kafka's images have no ``node.secret.file``. But they give all brokers the password
with which those would log in to each other, so each container can derive the same secret.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable, Collection, Mapping

from pegel.text.parsing.addresses import is_loopback, write_address
from pegel_broker.config.logins import (
    SECRET_FILE,
    SECRET_REQUIRED,
    admits_any_node_on_request,
    authenticates_nodes,
    exposed_controller,
    exposed_listeners,
    open_setting,
)
from pegel_broker.config.node_config import ROLE_BROKER, ROLE_CONTROLLER, NodeConfig
from pegel_broker.config.principal import ANONYMOUS
from pegel_controller.config.principals import principals
from pegel_controller.rpc.proof import SECRETS_MAX

# Whoever reaches a controller can test guesses of the secret, so each guess has to be expensive.
# Nodes of different releases must derive the same secret: do not change these values.
_ITERATIONS, _SALT = 200_000, b"pegel node secret"


def derived_secrets(
    node_logins: Collection[tuple[str, str]], users: Mapping[str, str]
) -> list[str]:
    """One secret for each login of the nodes, and one that needs all users' passwords.

    Two nodes accept each other if they have one secret in common. So they may share their own
    login, or each have a login of their own from a shared list of users. A list without the
    nodes' login is left out, because its users could work out the secret among themselves.
    """
    groups = [[login] for login in sorted(node_logins)]
    if not node_logins or any(login in node_logins for login in users.items()):
        groups.append(sorted(users.items()))
    texts = ["\0".join(part for login in group for part in login) for group in groups if group]
    return [
        hashlib.pbkdf2_hmac("sha256", text.encode(), _SALT, _ITERATIONS).hex()
        for text in list(dict.fromkeys(texts))[:SECRETS_MAX]
    ]


def access_settings(
    config: NodeConfig, shared: Callable[[], list[str]], save: Callable[[list[str]], str]
) -> dict[str, str]:
    """The settings to add.

    Args:
        shared: returns the secrets that the other containers know too.
        save: writes secrets to a file, and returns its path.
    """
    # A listener without SASL beside one with SASL is how these files ask for an open port.
    opened = exposed_listeners(config) if config.requires_login else []
    found = {open_setting(listener): "" for listener in opened}
    if config.value_at_start(SECRET_FILE) or authenticates_nodes(config):
        return found
    if known := shared():
        found[SECRET_FILE] = save(known)
    is_only_voter = ROLE_CONTROLLER in config.roles and set(config.controllers) == {config.node_id}
    is_alone = is_only_voter and is_loopback(config.controllers[config.node_id][0])
    # Even beside a listener that is open to all, the controller is closed, unless that would take
    # a further variable: a dedicated controller, for one, often has no password.
    can_close = is_alone or bool(known and ROLE_CONTROLLER in config.roles)
    may_stay_open = bool(opened) and _anonymous_may_do_all(config) and not can_close
    if not (config.controllers_use_sasl or (config.requires_login and not may_stay_open)):
        # A dedicated controller cannot see the brokers' listeners, so it requires its secret.
        is_optional = ROLE_BROKER in config.roles and (known or opened)
        if is_optional and SECRET_REQUIRED not in config.settings:
            found[SECRET_REQUIRED] = "false"
        return found
    is_exposed = exposed_controller(config) is not None and not admits_any_node_on_request(config)
    if known or not is_only_voter or not is_exposed:
        return found
    if is_alone:
        return found | {"controller.listener": write_address(*config.controllers[config.node_id])}
    return found | {SECRET_FILE: save([secrets.token_hex(32)])}


def _anonymous_may_do_all(config: NodeConfig) -> bool:
    settings = config.settings
    has_acls = settings.get("authorizer.class.name")
    return not has_acls or ANONYMOUS in principals(settings.get("super.users", ""))
