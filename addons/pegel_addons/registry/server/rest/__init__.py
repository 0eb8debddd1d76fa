"""Confluent's REST interface: ``api`` finds the handler of a request in one file for each path."""
