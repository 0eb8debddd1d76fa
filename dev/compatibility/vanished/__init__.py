"""How clients react when the host of a broker disappears without closing connections."""

PARTITIONS = 3
