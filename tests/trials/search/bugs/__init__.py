"""One module for each bug: the controller `Buggy`, its twin `Fixed`, and the `test` of both."""
