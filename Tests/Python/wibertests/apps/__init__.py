"""The application port, identity providers and declarations."""
