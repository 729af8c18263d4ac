"""The logic of tests/run."""
