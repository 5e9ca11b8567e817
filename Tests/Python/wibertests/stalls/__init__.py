"""The search for inputs that stall a node."""
