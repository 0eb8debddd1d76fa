"""DescribeNodes: links, clocks and versions, as reported to the active controller."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_nodes import (
    DescribedCountdown,
    DescribedDamage,
    DescribedNode,
    DescribeNodesRequest,
    DescribeNodesResponse,
)
from pegel_broker.handlers.forwarding import without_holding_up
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.rpc.framing import RpcError, RpcRefusedError
from pegel_controller.rpc.node_messages import NodesRequest, NodesResponse

TIMEOUT = 5.0


@handles(DescribeNodesRequest)
async def describe_nodes(request: Request[DescribeNodesRequest]) -> DescribeNodesResponse:
    """During an upgrade, the active controller may not support this request yet."""
    try:
        asked = NodesRequest(request.message.with_topics)
        call = request.broker.controllers.call("nodes", asked, TIMEOUT)
        found = await without_holding_up(request, call)
    except RpcRefusedError as error:
        return DescribeNodesResponse(error_code=error.code, error_message=error.message)
    except RpcError as error:
        return DescribeNodesResponse(
            error_code=ErrorCode.REQUEST_TIMED_OUT,
            error_message=f"the active controller does not answer: {error}",
        )
    assert isinstance(found, NodesResponse)
    broker = request.broker
    return DescribeNodesResponse(
        nodes=[
            DescribedNode(
                node_id=node.node_id,
                clock_ahead_ms=node.clock_ahead_ms,
                unreachable=list(node.unreachable),
                version=node.version,
                set_aside_count=node.set_aside.count if node.set_aside else 0,
                set_aside=list(node.set_aside.paths) if node.set_aside else [],
                second_process=node.second_process,
                slow=node.slow,
                overloaded=node.overloaded,
                disk_full=node.disk_full,
                replicas_max=node.replicas_max,
                expiry_held_back_ms=node.precautions.expiry_held_back_ms,
                correction_count=node.precautions.correction_count,
                corrections=list(node.precautions.corrections),
                damaged=[
                    DescribedDamage(
                        topic=d.topic,
                        partition=d.partition,
                        finding=d.finding,
                        obstacle=d.obstacle,
                        advice=d.advice,
                    )
                    for d in node.precautions.damaged
                ],
                wall_ms=broker.world.clock.wall_ms() if node.node_id == broker.node_id else -1,
            )
            for node in found.nodes
        ],
        countdowns=[
            DescribedCountdown(node_id=one.node_id, left_ms=one.left_ms) for one in found.countdowns
        ],
        cordoned=list(found.cordoned),
        shrinkable_topics=list(found.shrinkable_topics),
    )
