"""The documented names of the pytest fixture's types. The fixture itself is an add-on."""
