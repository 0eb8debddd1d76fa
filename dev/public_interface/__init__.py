"""Describes the public interface of a release, and compares it with that of the working tree."""
