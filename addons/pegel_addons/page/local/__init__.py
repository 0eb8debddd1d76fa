"""The page of a cluster run by ``pegel up``, on which nodes can be killed, paused and isolated.

``host`` runs in the process of ``pegel up``, which owns the nodes. It starts a separate process for
the page when the first browser connects, and carries out its commands. So the page keeps working
whichever node dies.
"""
