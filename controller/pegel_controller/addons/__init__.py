"""Optional parts of a controller. The rest of this package imports none of them."""
