"""How add-ons plug into a node."""
