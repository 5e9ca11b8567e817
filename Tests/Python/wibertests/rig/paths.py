"""The repository, and the programs under test."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
BINARY = os.path.abspath(os.environ.get("WIBER_BINARY", ROOT / ".build/release/wiber"))
NATS_SERVER = str(ROOT / ".venv/bin/nats-server")
