"""Lets programs import modules by the names that they had in earlier releases.

``pegel.record.encode`` is ``pegel.protocol.record_batch.encode`` today, and the same module by
either name.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

# Modules and folders, with everything that is in them.
_NOW = {
    "pegel.asking": "pegel_tools.health.optional_apis",
    "pegel.balance": "pegel_tools.balance",
    "pegel.cli": "pegel_tools.cli",
    "pegel.cluster.state": "pegel.addons.locks",
    "pegel.consumer.queue": "pegel.addons.queues",
    "pegel.coordinator": "pegel.cluster.coordinator",
    "pegel.credentials": "pegel.security.credentials",
    "pegel.explain": "pegel_tools.health.explain",
    "pegel.exporter": "pegel_tools.exporter",
    "pegel.hashing": "pegel.security.password_hashing",
    "pegel.health": "pegel_tools.health.health",
    "pegel.inquiry": "pegel_tools.health.diagnosis",
    "pegel.listeners": "pegel_tools.health.listener_auth",
    "pegel.local_nodes": "pegel_tools.health.local_nodes",
    "pegel.logs": "pegel.runtime.log_events",
    "pegel.memory": "pegel.runtime.output_buffer",
    "pegel.metadata": "pegel.cluster.metadata",
    "pegel.network": "pegel.cluster.network",
    "pegel.oauth": "pegel.security.oauth",
    "pegel.offsets": "pegel.cluster.list_offsets",
    "pegel.operations": "pegel_tools",
    "pegel.operations.agreement": "pegel_tools.health.agreement",
    "pegel.operations.backup": "pegel_tools.addons.backups",
    "pegel.operations.balance": "pegel_tools.balance",
    "pegel.operations.dead_letters": "pegel_tools.addons.queues.dead_letters",
    "pegel.operations.diagnosis": "pegel_tools.health.diagnosis",
    "pegel.operations.explain": "pegel_tools.health.explain",
    "pegel.operations.explain_group": "pegel_tools.health.explain_group",
    "pegel.operations.explain_share_group": "pegel_tools.addons.queues.explain",
    "pegel.operations.exporter": "pegel_tools.exporter",
    "pegel.operations.features": "pegel_tools.dry_run.features",
    "pegel.operations.health": "pegel_tools.health.health",
    "pegel.operations.listener_auth": "pegel_tools.health.listener_auth",
    "pegel.operations.live_page": "pegel_tools.addons.page",
    "pegel.operations.local_nodes": "pegel_tools.health.local_nodes",
    "pegel.operations.lock_queues": "pegel_tools.addons.locks.waiting",
    "pegel.operations.losses": "pegel_tools.health.losses",
    "pegel.operations.lost_members": "pegel_tools.health.lost_members",
    "pegel.operations.opentelemetry": "pegel.addons.tracing.opentelemetry",
    "pegel.operations.optional_apis": "pegel_tools.health.optional_apis",
    "pegel.operations.problem": "pegel_tools.health.problem",
    "pegel.operations.quorum_impact": "pegel_tools.dry_run.quorum_impact",
    "pegel.operations.racks": "pegel_tools.health.racks",
    "pegel.operations.reset_offsets": "pegel_tools.dry_run.reset_offsets",
    "pegel.operations.schema_registry": "pegel.addons.schemas",
    "pegel.operations.standstill": "pegel_tools.health.standstill",
    "pegel.operations.verdict": "pegel_tools.health.verdict",
    "pegel.operations.versions": "pegel_tools.health.versions",
    "pegel.operations.writes": "pegel_tools.health.writes",
    "pegel.page": "pegel_tools.addons.page",
    "pegel.portions": "pegel.cluster.request_splitting",
    "pegel.ports": "pegel.runtime.free_ports",
    "pegel.record": "pegel.protocol.record_batch",
    "pegel.resetting": "pegel_tools.dry_run.reset_offsets",
    "pegel.rights": "pegel.security.acl",
    "pegel.schemas": "pegel.addons.schemas",
    "pegel.scram": "pegel.security.scram",
    "pegel.seams": "pegel.runtime",
    "pegel.testing.tether": "pegel.runtime.tether",
    "pegel.text": "pegel.runtime.untrusted_text",
    "pegel.tls": "pegel.security.tls",
    "pegel.user_lines": "pegel.security.password_file",
    "pegel.values": "pegel.protocol.immutable",
    "pegel.view": "pegel.cluster.metadata_cache",
    "pegel.votes": "pegel_tools.dry_run.quorum_impact",
    "pegel.words": "pegel.runtime.plurals",
    "pegel.x509": "pegel.security.x509",
}


class _FormerNames:
    """Comes before Python's own finders: those would load a module a second time."""

    def find_spec(
        self,
        fullname: str,
        path: Sequence[str] | None = None,
        target: ModuleType | None = None,
    ) -> ModuleSpec | None:
        former = fullname
        while former and former not in _NOW:
            former = former.rpartition(".")[0]
        if not former:
            return None
        name = _NOW[former] + fullname.removeprefix(former)
        return ModuleSpec(fullname, _Loader(name))  # type: ignore[arg-type]


class _Loader:
    def __init__(self, now: str) -> None:
        self._module = import_module(now)
        self._spec = self._module.__spec__

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return self._module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec  # which importing it has replaced


def install() -> None:
    sys.meta_path.insert(0, _FormerNames())
