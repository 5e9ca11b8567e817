"""Leaf nodes."""
