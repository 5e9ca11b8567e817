"""The container image and the Debian package."""
