"""How ``pegel monitor`` and its Prometheus log in to the HTTP pages of nodes."""

from __future__ import annotations

import base64
import os
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from pegel_deploy.local_cluster import layout
from pegel_deploy.monitor.processes import MonitorError, status_of
from pegel_tools.cli.shared.command_config import chosen_properties
from pegel_tools.cli.shared.login import read_password


@dataclass(frozen=True, slots=True)
class PageLogin:
    """A user's password, or a bearer token if ``user`` is empty."""

    user: str
    secret: str = field(repr=False)

    @property
    def header(self) -> str:
        """The value of the header Authorization."""
        if not self.user:
            return f"Bearer {self.secret}"
        return f"Basic {base64.b64encode(f'{self.user}:{self.secret}'.encode()).decode()}"


def of_local_cluster(directory: Path, cluster: layout.Layout) -> PageLogin | None:
    """The token if that is enough: unlike a password, it works while there is no controller."""
    settings = next(iter(layout.settings_before(directory, cluster)), {})
    token, password = directory / layout.TOKEN_FILE, directory / layout.PASSWORD_FILE
    takes_token = Path(settings.get("http.tokens.file", "")).name == layout.TOKENS_FILE
    needs_rights = bool(settings.get("authorizer.class.name")) and password.exists()
    if takes_token and token.exists() and not needs_rights:
        return PageLogin("", read_password(str(token), "token"))
    return PageLogin(layout.ADMIN, read_password(str(password))) if password.exists() else None


def of_nodes(nodes: Sequence[str]) -> PageLogin | None:
    """The user's own login, if a node asks for one; it is not sent otherwise.

    Raises:
        MonitorError: there is no login, or the node refuses it.
    """
    urls = [f"http://{node}/v1/brokers" for node in nodes]
    with ThreadPoolExecutor(16) as threads:  # a dead host takes seconds
        statuses = zip(urls, threads.map(status_of, urls), strict=True)
        asking = next((url for url, status in statuses if status == 401), None)
    if asking is None:
        return None
    login = _users_own()
    if login is None:
        raise MonitorError(
            f"{asking} needs a login: set PEGEL_USER and PEGEL_PASSWORD_FILE, give "
            "--command-config, or set PEGEL_TOKEN_FILE to a file with a token of http.tokens.file"
        )
    status = status_of(asking, login.header)
    if status == 401:
        whose = f"the password of {login.user}" if login.user else "the token"
        raise MonitorError(f"{asking} refuses {whose}: check it, and http.authentication")
    if status == 403:
        raise MonitorError(
            f"{asking} needs the right to describe the cluster: run `pegel rights allow "
            f"{login.user or 'USER'} describe --cluster`"
        )
    return login


def _users_own() -> PageLogin | None:
    """From the same places as the exporter's login."""
    file = chosen_properties()
    if file and "password" in file.login and "token_endpoint" not in file.login:
        return PageLogin(file.login["user"], file.login["password"])
    if token_file := os.environ.get("PEGEL_TOKEN_FILE"):
        return PageLogin("", read_password(token_file, "token"))
    user, path = os.environ.get("PEGEL_USER"), os.environ.get("PEGEL_PASSWORD_FILE")
    if not user or os.environ.get("PEGEL_TOKEN_ENDPOINT"):  # that password is not for the nodes
        return None
    password = read_password(path) if path else os.environ.get("PEGEL_PASSWORD")
    return PageLogin(user, password) if password else None
