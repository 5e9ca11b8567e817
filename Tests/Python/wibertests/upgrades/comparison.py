"""Compares the state that a binary shows, and the files that it leaves, with those from before."""

import hashlib


def differences(found, recorded, path=""):
    """Lists the recorded values that have changed. A later release may add keys."""
    if isinstance(recorded, dict) and isinstance(found, dict):
        return [line for key in recorded for line in differences(found.get(key), recorded[key], f"{path}/{key}")]
    if isinstance(recorded, list) and isinstance(found, list) and len(found) == len(recorded):
        pairs = enumerate(zip(found, recorded))
        return [line for index, pair in pairs for line in differences(*pair, f"{path}/{index}")]
    return [] if found == recorded else [f"{path}: recorded {recorded!r}, found {found!r}"]


def checksums(folder):
    return {path: path.is_file() and hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*")}
