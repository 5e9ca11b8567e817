"""Rolling upgrades, and the data of earlier releases."""
