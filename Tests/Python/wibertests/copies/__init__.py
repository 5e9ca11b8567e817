"""Mirrors, sources and remotes."""
