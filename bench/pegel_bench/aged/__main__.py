"""Tells users of ``python -m pegel_bench.aged`` where that program is now."""

if __name__ == "__main__":
    raise SystemExit(
        "pegel_bench.aged is a tool for contributors, and is no longer installed.\n"
        "In a checkout of Pegel, run `python -m dev.campaigns.aged` with these options."
    )
