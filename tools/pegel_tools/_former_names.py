"""The modules of earlier releases that have other names today; see ``pegel._aliases``."""

MOVED = {
    "pegel_tools.addons.locks.process_family": "pegel.runtime.process_family",
}
