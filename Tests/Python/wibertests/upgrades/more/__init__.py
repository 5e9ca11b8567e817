"""The second fixture of a release, `more.tar.xz`. Each module adds, describes and uses one kind of state."""
