"""The add-ons, one in each folder. They import the core, which finds them by entry points."""
