"""The console and the guides in Chromium."""
