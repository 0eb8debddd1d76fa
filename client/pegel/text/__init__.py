"""Text from people and for people: parsers of typed values, and the parts of messages."""
