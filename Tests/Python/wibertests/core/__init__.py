"""Core NATS over TCP and WebSocket."""
