"""Locks and shared state on the metadata log.

Read ``shared_state`` (the data), ``transaction`` (what a request does to it), ``control`` (the
active controller's decisions) and ``requests`` (their shell). ``extension`` plugs them in.
"""
