"""Wiber as a systemd service."""
