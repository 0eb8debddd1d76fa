"""Processes of ``pegel registry``."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from dev.campaigns.runner import PEGEL, Program, until
from pegel.runtime.networks.free_ports import HOST, Ports


class Copy(Program):
    """A registry, which keeps its address when it is started again."""

    def start(self) -> None:
        self._earlier_output = len(self.output()) if self.log.exists() else 0
        super().start()

    def url(self) -> str:
        """Wait until the registry serves, and return its address."""

        def announced() -> list[str]:
            self.check_running()
            return re.findall(r'\{"url": "(.+)"\}', self.output()[self._earlier_output :])

        until(announced, f"{self} serves", pause=0.02)
        return announced()[0]


@contextmanager
def running_copies(
    bootstrap: str,
    count: int,
    folder: Path,
    options: Sequence[str] = (),
    environment: Mapping[str, str] | None = None,
) -> Iterator[list[Copy]]:
    command = [*PEGEL, "registry", "--bootstrap", bootstrap, "--wait", "180", "--json"]
    with ExitStack() as stack:
        copies = []
        for number, port in enumerate(stack.enter_context(Ports()).find(count), 1):
            words = [*command, "--until-eof", "--listen", f"{HOST}:{port}", *options]
            log = folder / f"registry-{number}.log"
            copy = Copy(words, log, stdin=subprocess.PIPE, env=environment)
            copies.append(stack.enter_context(copy))
        yield copies
