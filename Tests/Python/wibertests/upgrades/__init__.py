"""Rolling upgrades, and the fixtures of stored data."""
