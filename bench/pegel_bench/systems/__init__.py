"""The systems under test: how they are started, slowed down and waited for."""
