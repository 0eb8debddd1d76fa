"""A test's history, what became of each record, and why the test failed. Pure."""
