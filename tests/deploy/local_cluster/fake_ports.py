"""Ports for a local cluster that is laid out but never started."""

from __future__ import annotations

from pegel.runtime.networks.free_ports import Ports


class Anywhere(Ports):
    """Takes every port that somebody names, also if another program uses it."""

    def hold(self, _port: int) -> bool:
        return True
