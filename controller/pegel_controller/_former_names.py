"""The modules of earlier releases that have other names today; see ``pegel._aliases``."""

MOVED = {
    "pegel_controller.broker_probes": "pegel_controller.node.broker_probes",
    "pegel_controller.control.aftermath": "pegel_controller.control.deferred_changes",
    "pegel_controller.control.tip": "pegel_controller.control.proposed_state",
    "pegel_controller.controller_addresses": "pegel_controller.node.controller_addresses",
    "pegel_controller.events": "pegel_controller.node.events",
    "pegel_controller.leadership": "pegel_controller.node.leadership",
    "pegel_controller.membership": "pegel_controller.node.voter_changes",
    "pegel_controller.metadata_feed": "pegel_controller.node.metadata_feed",
    "pegel_controller.packing": "pegel_controller.raft.packing",
    "pegel_controller.probe": "pegel_controller.node.port_probe",
    "pegel_controller.requests": "pegel_controller.node.requests",
    "pegel_controller.spreading": "pegel_controller.node.propagation",
    "pegel_controller.stats": "pegel_controller.node.stats",
    "pegel_controller.timer": "pegel_controller.raft.timer",
}
SPLIT = {
    "pegel_controller.config": (
        "kinds",
        "keys",
        "topic_keys",
        "broker_keys",
        "changes",
        "resolution",
    ),
    "pegel_controller.node": ("node",),
}
