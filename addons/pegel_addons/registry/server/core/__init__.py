"""Subjects, versions and ids as a function of the records of ``_schemas``. Pure."""
