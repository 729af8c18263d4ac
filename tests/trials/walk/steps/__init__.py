"""The steps. Each begins and ends with three running clusters, and tells their models what it has changed."""
