"""A shop that keeps its clients, whose tests have to be reliable with the pytest fixture."""
