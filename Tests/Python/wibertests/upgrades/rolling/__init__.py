"""A rolling upgrade from the binary of the last release, under load through every protocol."""
