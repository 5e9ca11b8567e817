"""Detects that a node has reset a connection."""

import select


def is_reset(connection):
    """Waits for a reset without reading. A normal close would wait behind the unread output."""
    poller = select.poll()
    poller.register(connection, select.POLLERR)
    return bool(poller.poll(30_000))
