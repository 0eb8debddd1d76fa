"""A restarted broker is told from a second process with the same id."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

from pegel_controller.node.second_processes import SecondProcesses
from pegel_controller.rpc.messages import RegisterBrokerRequest
from pegel_controller.rpc.node_messages import AddressCheck

ADDRESS = ("broker-3", 9092)
REQUEST = RegisterBrokerRequest(3, UUID(int=1), *ADDRESS)


def test_a_restart_that_waits_for_a_long_session_is_no_second_process() -> None:
    processes = SecondProcesses()
    processes.on_refused(0.0, REQUEST, "host")
    processes.on_heartbeat(1.0, 3, ADDRESS)  # it was delayed
    assert not any(processes.on_refused(now, REQUEST, "host") for now in range(1, 10))
    assert processes.hosts(9.0) == {}


def test_a_second_process_is_named_for_as_long_as_it_runs() -> None:
    processes = SecondProcesses()
    for now in range(4):
        processes.on_refused(now, REQUEST, "host")
        assert not processes.on_heartbeat(now, 3, ADDRESS)
    assert processes.on_refused(4.0, REQUEST, "host")
    assert (processes.hosts(4.0), processes.hosts(7.0)) == ({3: "host"}, {})


def test_the_broker_is_challenged_only_by_a_process_that_its_own_address_leads_to() -> None:
    processes = SecondProcesses()
    processes.on_refused(0.0, replace(REQUEST, address_check=AddressCheck.PASSED), "host")
    assert processes.on_heartbeat(0.1, 3, ADDRESS)
    assert not processes.on_heartbeat(0.1, 3, ("elsewhere", 9092))
    assert not processes.on_heartbeat(0.1, 2, ADDRESS)
