"""The mirror: copies topics and groups between two clusters, each record exactly once.

Each transaction in the destination has records, the new ``positions`` of their partitions, and the
entries of the ``offset_map`` that say where each record went. So the destination alone knows what
it has. After any error, ``mirror`` starts a new ``session``, which fences the last one and reads
the positions again. If the positions alone are cut back, the offset map and a comparison of records
(``history``) restore them.
"""
