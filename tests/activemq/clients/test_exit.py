"""The exit status of a program that uses `jms.py`, by which the gate and the fault tester judge it."""

import os
import subprocess
import sys

from support import PATIENCE_S

PROGRAM = """
from jms import java

timer = java.util.concurrent.Executors.newScheduledThreadPool(1)
timer.scheduleWithFixedDelay(java.lang.Runnable @ (lambda: None), 0, 1, java.util.concurrent.TimeUnit.MILLISECONDS)
for _ in range(20_000):
    java.lang.Runnable @ (lambda: None)
java.lang.System.gc()
"""


def test_a_program_exits_cleanly_during_a_garbage_collection_and_with_a_live_listener(tmp_path):
    # Freed memory is overwritten, so that its use shows.
    env = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONMALLOC": "debug"}
    for _ in range(2):
        subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, env=env, check=True, timeout=PATIENCE_S)
