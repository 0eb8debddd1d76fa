"""Where the registry's records are kept: in a topic, or for a test in memory."""
