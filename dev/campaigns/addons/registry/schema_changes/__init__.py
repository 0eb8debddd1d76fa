"""Checks the schema registry's verdicts on random changes of random schemas."""
