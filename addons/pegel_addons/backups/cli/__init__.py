"""Backups: ``format`` has the files, ``stores`` keep them, ``create`` and ``restore`` do the work.

``copies``, ``batches``, ``choice``, ``topic_settings`` and ``plan`` are the pure parts: what has to
be read again, which records readers see, what a cluster consisted of at a chosen time, and what a
restore changes or why it is refused.
"""
