"""Programs that run for minutes while processes are killed, and then check what was promised.

They share ``runner`` (processes, faults and the verdict), ``writer`` and ``losses``.
"""
