"""Checks the arguments of the client's methods, and explains the usual mistakes."""
