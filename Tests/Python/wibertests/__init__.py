"""The end-to-end tests in Python. ../README.md says how to run and add them."""
