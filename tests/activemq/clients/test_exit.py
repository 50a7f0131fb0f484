"""How a program that uses `jms.py` ends, by which the gate and the fault tester judge it."""

import os
import subprocess
import sys

import jms
import pytest
from support import PATIENCE_S
from support.relay import Relay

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
    command = [sys.executable, "-c", PROGRAM]
    for _ in range(2):
        ended = subprocess.run(command, cwd=tmp_path, env=env, check=True, timeout=PATIENCE_S, stderr=subprocess.PIPE)
        # An exception in an exit handler leaves the status alone.
        assert b"Traceback" not in ended.stderr


def test_a_program_whose_failover_gives_up_during_a_send_ends_with_a_jms_exception(node, queue):
    # About one round in four meets the library's race.
    for _ in range(40):
        with Relay(node.openwire_port) as relay:
            attempts = "maxReconnectAttempts=2&initialReconnectDelay=20&useExponentialBackOff=false"
            program = jms.Program(f"failover:({jms.url(relay.port)})?{attempts}", jms.TRANSACTED)
        with pytest.raises(jms.JMSException), program:
            program.send(queue, "job")
            program.commit()
