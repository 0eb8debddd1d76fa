"""Applications that count exactly once, while brokers and the applications are killed in turn.

The applications in ``applications.py`` are Kafka Streams (``Counting.java``), and a loop with
librdkafka and with our own client (``loops.py``). ``run.py`` writes the input, kills processes, and
compares the output with ``expected.py``.
"""
