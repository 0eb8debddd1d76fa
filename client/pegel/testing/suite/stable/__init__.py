"""The address in ``kafka_env``, which leads an application's clients to one test after another."""
