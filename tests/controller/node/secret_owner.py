"""The owner of a node's secret."""

from __future__ import annotations


class Owner:
    def on_rpc_request(self, *_: object) -> None: ...

    def on_rpc_push(self, *_: object) -> None: ...

    def on_rpc_closed(self, *_: object) -> None: ...
