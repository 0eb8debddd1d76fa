"""How the files that a process may open are divided."""

from __future__ import annotations

import resource

import pytest

from pegel.runtime.processes.file_limit import raise_limit
from pegel_broker.log.open_files import OpenFiles, advise_on_connections


@pytest.mark.parametrize("limit", [2, 64, 256, 1024, 4096, 65_536, 1 << 20])
def test_clients_never_use_files_that_logs_need(limit: int) -> None:
    files = OpenFiles.within(limit)
    assert min(files.connections, files.writers, files.readers, files.strangers) >= 1
    assert files.connections + files.writers + files.readers <= limit + 1
    if limit >= 64:
        assert files.connections + files.writers + files.readers <= limit * 7 / 8 + 1 or (
            limit > 40_000
        )


def test_operators_are_warned_if_fewer_clients_fit_than_allowed() -> None:
    advice = advise_on_connections(OpenFiles.within(1024), 10_000)
    assert advice is not None
    assert "512 clients" in advice
    assert "raise the limit to 20000" in advice
    assert advise_on_connections(OpenFiles.within(20_000), 10_000) is None
    assert advise_on_connections(OpenFiles.within(1024), 100) is None


@pytest.mark.linux("macOS has a lower limit than its hard one")
def test_the_soft_limit_is_raised_to_the_hard_one() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft, 300), hard))
    try:
        raised = raise_limit()
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard, hard)
        assert raised == (1 << 20 if hard == resource.RLIM_INFINITY else hard)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
