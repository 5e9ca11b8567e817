"""TLS and operator mode."""
