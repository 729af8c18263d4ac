"""A seeded walk over the commands of a cluster's life. docs/design/walk.md describes it."""
