"""Keeps a worker's child processes out of the real databases while Django's tests run.

Test runners switch to the test databases only in their own process; a child reads the settings.
"""

from __future__ import annotations

import sys
from importlib import import_module
from typing import Any

# By alias, the settings that lead to a test database.
Databases = dict[str, dict[str, Any]]

_ADDRESS = ("NAME", "HOST", "PORT", "USER", "PASSWORD")


def shared_databases() -> Databases | None:
    """Return the test databases that another process can open, or None outside Django's tests."""
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    if not hasattr(state, "saved_data"):  # Runners set this through setup_test_environment().
        return None
    return {
        connection.alias: {key: connection.settings_dict[key] for key in _ADDRESS}
        for connection in import_module("django.db").connections.all()
        if _is_shared_test_database(connection)
    }


def _is_shared_test_database(connection: Any) -> bool:
    name, chosen = str(connection.settings_dict["NAME"]), connection.settings_dict["TEST"]["NAME"]
    if connection.vendor == "sqlite":
        return name == str(chosen) and not connection.is_in_memory_db()
    return name == chosen if chosen else name.startswith("test_")


def use_only(databases: Databases) -> None:
    """Make this process connect to these databases, and refuse all others."""
    wrapper = import_module("django.db.backends.base.base").BaseDatabaseWrapper
    create, connect = wrapper.__init__, wrapper.connect

    def create_for_test(connection: Any, *arguments: Any, **options: Any) -> None:
        create(connection, *arguments, **options)
        connection.settings_dict.update(databases.get(connection.alias, {}))

    def connect_or_refuse(connection: Any) -> None:
        if connection.alias not in databases:
            raise RuntimeError(
                f"a worker's child process has no test database for {connection.alias!r}, and must "
                "not use the real one: leave out processes= in this test, or mark it with "
                "django_db(transaction=True) and give SQLite a file in TEST['NAME']"
            )
        connect(connection)

    wrapper.__init__, wrapper.connect = create_for_test, connect_or_refuse
