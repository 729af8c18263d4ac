"""A seeded walk over the commands of a cluster's life. README.md describes it."""
