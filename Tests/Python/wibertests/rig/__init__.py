"""The servers, connections and waits that all scripts share."""
