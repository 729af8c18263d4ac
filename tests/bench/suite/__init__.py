"""The rows of the benchmark, their results file, and the page that is made from it. ../README.md has a map."""
