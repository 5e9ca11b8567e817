"""Backups, snapshots, standbys and migrations."""
