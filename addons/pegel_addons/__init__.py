"""The add-ons, one in each folder. Each declares its contributions in its ``addon.py``."""
