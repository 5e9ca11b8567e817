"""Accounts, compared with nats-server."""
