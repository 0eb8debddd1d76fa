"""What is wrong with a cluster, and why.

``collecting`` asks the cluster for facts, ``judging`` finds the problems in them, and ``wording``
explains a partition, a group or an event to people. Only ``collecting`` sends requests, and
``judging`` imports neither of the others.
"""
