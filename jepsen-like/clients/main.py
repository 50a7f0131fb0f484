"""One role of one protocol, as the fault tester starts it: main.py PROTOCOL ROLE ARGUMENT...

The role is a function of the module `over_PROTOCOL`. `../src/workloads/protocols.rs` says which run together.
"""

import importlib
import sys
from pathlib import Path

if __name__ == "__main__":
    root = Path(__file__).parents[2]
    # For the JVM, and raw requests to the Kafka port.
    sys.path += [
        str(root / folder) for folder in ("tests/activemq", "tests/kafka", "tests/gateways", "clients/python/src")
    ]
    protocol, role, *arguments = sys.argv[1:]
    getattr(importlib.import_module(f"over_{protocol}"), role.replace("-", "_"))(*arguments)
