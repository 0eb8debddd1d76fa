"""``pegel monitor`` does not take a node that requires TLS for a dead one."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.certificates import NODE
from dev.support.node import running_node
from pegel_deploy.monitor.command import _why_not_running
from pegel_deploy.monitor.processes import MonitorError


async def test_the_error_names_tls():
    async with running_node(certificate=NODE) as node:
        host, port = node.node.addresses.http
        with pytest.raises(MonitorError, match="requires TLS"):
            await asyncio.to_thread(_why_not_running, [f"{host}:{port}"])
