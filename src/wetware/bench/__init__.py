"""The performance study behind `ww bench`. The repository's `benchmarks/` reuse it to compare with peers."""
