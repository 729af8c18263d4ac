"""The page of `coracle test report -o html` in a real browser."""
