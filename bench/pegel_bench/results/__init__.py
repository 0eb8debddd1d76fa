"""How a result is judged: its rows and notes, its goals, and the verdict."""
