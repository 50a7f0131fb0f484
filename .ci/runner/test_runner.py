"""Tests of the runner's rules: `python3 -m unittest discover .ci/runner`."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import guarantees
import libtest
from libtest import Result
from suites import Suite, Test, assign

RUN = """\
     Running tests/processes/main.rs (target/debug/build/ticketrail-tests/0123abcd/out/processes-0123abcd)
running 4 tests
test b::quick ... ok
test c::left_out ... ignored, needs Docker
test d::broken ... FAILED
test a::slow ... ok
failures:
---- d::broken stdout ----
thread 'd::broken' panicked at tests/tests/processes/d.rs:1:1:
test of something ... ok
"""


def failure(target, *panics):
    return Result(Test(target, "t"), "FAILED", 0, "".join(f"thread 't' panicked at {panic}\n" for panic in panics))


class Results(unittest.TestCase):
    def test_each_test_gets_its_outcome_and_its_own_time(self):
        clock = iter([0, 1, 1, 5, 9])
        results = libtest.results(RUN.splitlines(), 2, lambda: next(clock))
        found = {result.test.name: (result.outcome, result.seconds) for result in results}
        expected = {
            "a::slow": ("ok", 9),
            "b::quick": ("ok", 1),
            "c::left_out": ("ignored", 0),
            "d::broken": ("FAILED", 4),
        }
        self.assertEqual(found, expected)
        self.assertIn("processes/d.rs", results[2].output)

    def test_a_crash_is_not_hidden_by_a_failed_test(self):
        failed = ["running 2 tests", "test result: FAILED. 1 passed; 1 failed; 0 ignored"]
        self.assertTrue(libtest.only_tests_failed(failed, 1))
        self.assertFalse(libtest.only_tests_failed(failed, 0))
        self.assertFalse(libtest.only_tests_failed([*failed, "running 3 tests"], 1))
        self.assertFalse(libtest.only_tests_failed([*failed, "  process didn't exit successfully: (signal: 6)"], 1))


class Repeating(unittest.TestCase):
    SLOW = "tests/src/cluster/wait.rs:24:17:\nwaited 30s for node 2 to serve; last seen: nothing"
    OTHER = "tests/tests/processes/dedup.rs:9:5:\nassertion `left == right` failed"

    def test_a_test_that_counts_messages_is_repeated_only_for_a_slow_node(self):
        self.assertTrue(failure("processes", self.SLOW).may_be_repeated(counts_messages=True))
        never_consumed = "tests/src/cluster/wait.rs:24:17:\nwaited 30s for all messages; last seen: 99"
        for panics in [[self.OTHER], [self.OTHER, self.SLOW], [never_consumed], []]:
            self.assertFalse(failure("processes", *panics).may_be_repeated(counts_messages=True), panics)

    def test_another_test_is_repeated_unless_a_check_of_messages_failed(self):
        self.assertTrue(failure("processes", self.OTHER).may_be_repeated(counts_messages=False))
        lost = failure("processes", "tests/src/cluster/checks.rs:30:5:\nnot conserved")
        self.assertFalse(lost.may_be_repeated(counts_messages=False))

    def test_the_simulator_and_the_model_are_never_repeated(self):
        for target in ["sim", "model"]:
            self.assertFalse(failure(target, self.SLOW).may_be_repeated(counts_messages=False))


class Assigning(unittest.TestCase):
    KILL, STORY, SEEDS = Test("processes", "kill"), Test("processes", "console::story"), Test("sim", "seeds")

    def test_the_longest_prefix_wins(self):
        suites = [
            Suite("gate", "rest", "", tests=["processes "]),
            Suite("full", "long", "", tests=["processes console::"], again=["sim "]),
        ]
        assigned = assign(suites, [self.KILL, self.STORY, self.SEEDS], in_cargo_test={self.SEEDS})
        self.assertEqual(assigned, {("gate", "rest"): [self.KILL], ("full", "long"): [self.STORY, self.SEEDS]})

    def test_suites_of_one_name_in_both_tiers_keep_their_own_tests(self):
        suites = [Suite("gate", "same", "", tests=["processes "]), Suite("full", "same", "", tests=["sim "])]
        assigned = assign(suites, [self.KILL, self.SEEDS], in_cargo_test=set())
        self.assertEqual(list(assigned.values()), [[self.KILL], [self.SEEDS]])

    def test_a_test_that_nothing_runs_is_an_error(self):
        with self.assertRaisesRegex(ValueError, "nothing runs `sim seeds`"):
            assign([], [self.SEEDS], in_cargo_test=set())

    def test_a_prefix_without_a_test_is_an_error(self):
        with self.assertRaisesRegex(ValueError, "`processes gone` selects no test"):
            assign([Suite("gate", "rest", "", tests=["processes ", "processes gone"])], [self.KILL], set())


class Guarantees(unittest.TestCase):
    def test_each_section_needs_a_test_that_the_gate_runs(self):
        contract = "# Guarantees\n## Durable\n### Order\n## New\n"
        page = "<!-- gate: begin -->\n| Durable | `kill -9` | `a` |\n| Order | a cut | `a`, `b` |\n<!-- gate: end -->"
        order, new = guarantees.mistakes(contract, page, lambda name: name == "a")
        self.assertIn("`Order` needs `b`", order)
        self.assertIn("`New` has no test", new)


class Resuming(unittest.TestCase):
    """`.ci/full` in a repository with two suites, the second of which runs `$THEN`."""

    SUITES = """
        package_sets = {}
        full.one = { about = "", commands = ["echo ran one"] }
        full.two = { about = "", commands = ['echo ran two; eval "$THEN"'] }
    """

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.checkout = self.home / "checkout"
        (self.checkout / ".ci").mkdir(parents=True)
        (self.checkout / ".ci/suites.toml").write_text(self.SUITES)
        self.env = {"PATH": os.environ["PATH"], "HOME": str(self.home)}
        commit = "git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm first"
        subprocess.run(commit, shell=True, cwd=self.checkout, env=self.env, check=True, capture_output=True)

    def full(self, *arguments, then="true", **env):
        """Its exit code, and the suites that it ran."""
        command = [sys.executable, "-B", Path(__file__).with_name("main.py"), "full", *arguments]
        env = {**self.env, "THEN": then, **env}
        ended = subprocess.run(command, cwd=self.checkout, env=env, text=True, stdout=subprocess.PIPE)
        self.output = ended.stdout
        return ended.returncode, [line[4:] for line in self.output.splitlines() if line.startswith("ran ")]

    def test_a_run_goes_on_after_an_interruption_and_a_failure(self):
        self.assertEqual(self.full(then="kill $PPID; sleep 60")[0], 1)
        self.assertEqual(self.full(then="false"), (1, ["two"]))
        self.assertEqual(self.full("--status"), (1, []))
        self.assertRegex(self.output, r"one +passed.*\ntwo +failed")
        self.assertEqual(self.full(), (0, ["two"]))
        self.assertEqual(self.full("--status"), (0, []))
        self.assertEqual(self.full("--again", then="false"), (1, ["one", "two"]))
        self.assertEqual(self.full("--status"), (1, []))

    def test_a_pass_counts_only_for_its_files(self):
        self.full()
        (self.checkout / "new").touch()
        self.assertEqual(self.full(then="false"), (1, ["one", "two"]))
        (self.checkout / "new").unlink()
        self.assertEqual(self.full(), (0, []))

    def test_another_program_or_a_change_during_the_run_is_not_recorded(self):
        self.full("one", TICKETRAIL_BIN="other")
        self.full("two", then="touch new")
        (self.checkout / "new").unlink()
        self.assertEqual(self.full(), (0, ["one", "two"]))

    def test_a_failed_command_names_its_failed_tests(self):
        self.full(then="echo test_close: timed out >>$TICKETRAIL_FAILED_FILE; false")
        self.assertRegex(self.output, r"FAILED .*: test_close: timed out")

    def test_a_flaky_outside_test_is_reported_and_recorded(self):
        self.full(then="echo pika: test_close >>$TICKETRAIL_FLAKY_FILE")
        self.assertIn("FLAKY    pika: test_close", self.output)
        self.full("--status")
        self.assertIn("FLAKY    pika: test_close", self.output)
