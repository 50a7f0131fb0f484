"""The fault tester's members must end when librdkafka hangs, or a run waits for them until it fails."""

import signal
import subprocess
import sys
from pathlib import Path

from support import PATIENCE_S

MEMBERS = Path(__file__).parents[3] / "jepsen-like/clients/kafka_members"
PROGRAM = """
import ctypes
import with_confluent_kafka as member

member.STUCK_AFTER_S = 1
with member.exit_if_stuck("close"):
    ctypes.PyDLL(None).pause()
"""


def test_a_member_ends_if_a_call_hangs_with_the_gil():
    ended = subprocess.run([sys.executable, "-c", PROGRAM], cwd=MEMBERS, timeout=PATIENCE_S, check=False)
    assert ended.returncode == -signal.SIGALRM
