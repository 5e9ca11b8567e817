"""Checks that programs which follow the documents of release 0.4.0 keep working."""
