"""Which clusters can restore records at their original offsets."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from pegel.errors import UnsupportedVersionError
from pegel_tools.addons.backups.appending import keep_offsets
from pegel_tools.addons.backups.format import BackupError


def cluster(*able: bool) -> Any:
    """Brokers, some without RestoreRecords."""

    def version_for(is_able: bool) -> int:
        if not is_able:
            raise UnsupportedVersionError("older")
        return 0

    async def refresh(**_: float) -> None:
        pass

    async def get(endpoint: int) -> SimpleNamespace:
        return SimpleNamespace(version_for=lambda _: version_for(able[endpoint]))

    view = SimpleNamespace(brokers={i: i for i in range(len(able))})
    return SimpleNamespace(
        metadata=SimpleNamespace(refresh=refresh, view=view), pool=SimpleNamespace(get=get)
    )


async def test_offsets_are_kept_only_if_every_broker_supports_it() -> None:
    assert await keep_offsets(cluster(True, True), 1)
    assert not await keep_offsets(cluster(False, False), 1)
    with pytest.raises(BackupError, match="1 runs an older release"):
        await keep_offsets(cluster(True, False), 1)
