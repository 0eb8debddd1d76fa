"""The proxy between one test's clients and the shared cluster."""
