"""``python -m pegel_bench.load.worker``: a process that generates load for ``pegel bench``."""

from __future__ import annotations

import gc
import signal
import sys

from pegel.errors import PegelError
from pegel.runtime.processes.file_limit import raise_limit
from pegel_bench.load.control import Control
from pegel_bench.load.spec import (
    ConsumeLoad,
    EndToEndLoad,
    GroupsLoad,
    LibraryLoad,
    Load,
    LoadResult,
    ProbeLoad,
    ProduceLoad,
    QueueLoad,
    RebalanceLoad,
    TransactionLoad,
)


def _load(spec: Load, control: Control) -> LoadResult:
    if isinstance(spec, ConsumeLoad):
        from pegel_bench.load import consuming

        return consuming.run(spec, control)
    if isinstance(spec, ProduceLoad) and spec.driver == "librdkafka" and spec.times_requests:
        from pegel_bench.load import librdkafka_timed

        return librdkafka_timed.run(spec, control)
    if isinstance(spec, EndToEndLoad):
        from pegel_bench.load import end_to_end

        return end_to_end.run(spec, control)
    if isinstance(spec, ProbeLoad):
        from pegel_bench.load import probing

        return probing.run(spec, control)
    if isinstance(spec, TransactionLoad):
        from pegel_bench.load import transacting

        return transacting.run(spec, control)
    if isinstance(spec, GroupsLoad):
        from pegel_bench.load import many_groups

        return many_groups.run(spec, control)
    if isinstance(spec, RebalanceLoad):
        from pegel_bench.load import rebalancing

        return rebalancing.run(spec, control)
    if isinstance(spec, QueueLoad):
        from pegel_bench.load import share_group

        return share_group.run(spec, control)
    if isinstance(spec, LibraryLoad):
        from pegel_bench.load import clients

        return clients.run(spec, control)
    assert isinstance(spec, ProduceLoad), spec
    if spec.driver == "pegel":
        from pegel_bench.load import own_produce

        return own_produce.run(spec, control)
    if spec.driver == "librdkafka":
        from pegel_bench.load import librdkafka

        return librdkafka.run(spec, control)
    from pegel_bench.load.raw_produce import RawProduce

    return RawProduce(spec, control).run()


def main() -> None:
    """Read one spec, and write progress and one result."""
    # The parent says when to stop, even if a service manager signals all processes.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    raise_limit()
    control = Control()
    spec = Load.from_json(control.read_spec())
    # A garbage collection takes milliseconds, which would count as the broker's.
    gc.freeze()
    gc.disable()
    try:
        result = _load(spec, control)
    except (PegelError, OSError) as error:
        control.emit("failed", message=" ".join(f"{error}".split()) or type(error).__name__)
        sys.exit(1)
    control.emit("result", **result.to_json())


if __name__ == "__main__":
    main()
