"""Which releases work together with this one in a running cluster."""

from __future__ import annotations

import re

from pegel.protocol.errors import ErrorCode
from pegel_controller.rpc.framing import RpcConnection, RpcError, RpcRefusedError
from pegel_controller.rpc.hello import HelloResponse, RpcStrangerError
from pegel_controller.rpc.node_messages import NodesRequest, NodesResponse

OLDEST = (0, 8)
_NUMBER = re.compile(r"(\d{1,9})\.(\d{1,9})[\w.+]{0,40}", re.ASCII)


def why_too_old(node_id: int, version: str) -> str:
    """Say why a node with this version is refused, and how to upgrade; "" if it is accepted.

    The earliest releases report no version.
    """
    number = _NUMBER.fullmatch(version)
    if number and (int(number[1]), int(number[2])) >= OLDEST:
        return ""
    oldest = "{}.{}.0".format(*OLDEST)
    release = f"Pegel {version}" if number else "an early release of Pegel"
    return (
        f"node {node_id} runs {release}, but only {oldest} and later work together with this "
        f"release: upgrade all nodes to {oldest} first, or stop all nodes and then start them with "
        "the new release"
    )


async def check_active_controller(connection: RpcConnection, hello: HelloResponse) -> None:
    """Check the release of the active controller that has sent ``hello``.

    Up to 0.8.0, the hello has no version, but the controller's list of nodes has it.

    Raises:
        RpcStrangerError: the controller is too old.
        RpcError: the controller has not answered.
    """
    version = hello.version or await _listed_version(connection, hello.node_id)
    if why := why_too_old(hello.node_id, version):
        raise RpcStrangerError(why)


async def _listed_version(connection: RpcConnection, node_id: int) -> str:
    try:
        listed = NodesResponse.from_wire(await connection.call("nodes", NodesRequest().to_wire()))
    except RpcRefusedError as error:
        if error.code == ErrorCode.UNSUPPORTED_VERSION:
            return ""
        raise RpcError(f"the controller does not tell its release: {error.message}") from None
    except ValueError as error:
        raise RpcError(f"nodes: {error}") from None
    return next((node.version for node in listed.nodes if node.node_id == node_id), "")
