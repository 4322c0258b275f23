""".ci/run, with steps that only print."""

import re
import shutil

from tests.rig import SOURCE, Case

UNSTABLE = r'''printf -- '--- UNSTABLE %s; its first failure:\n    too slow\n' {}; echo 5 passed, 0 failed, 0 skipped'''


class Steps(Case):
    servers = ()

    def ci(self, suites, *arguments, status=0):
        folder = shutil.copytree(SOURCE / ".ci", self.folder / ".ci", dirs_exist_ok=True)
        (folder / "setup").write_text("#!/bin/sh\n")
        (folder / "suites").write_text(suites)
        return self.call(folder / "run", *arguments, status=status)

    def test_a_slow_suite_runs_only_when_it_is_asked_for(self):
        suites = "gate a true; idle b true; slow c true"
        for arguments, steps in ([], "a b setup"), (["all"], "a b c setup"), (["c"], "c"):
            self.assertCountEqual(re.findall(r"=== (\w+) begins", self.ci(suites, *arguments)), steps.split())

    def test_a_failed_step_stops_no_other(self):
        said = self.ci("gate a '! echo the cause'; gate b true; idle c false", status=1)
        self.assertIn("=== why a failed\nthe cause\n", said)
        self.assertTrue(said.endswith("\n2 passed, 2 failed, 0 skipped\n"), said)

    def test_a_skipped_test_fails_the_run(self):
        self.ci("gate a 'echo 1 passed, 0 failed, 1 skipped'", status=1)

    def test_unstable_cases_add_up_over_the_steps(self):
        suites = f'gate a "{UNSTABLE}"; gate b "{UNSTABLE}"'
        said = self.ci(suites.format("p q", "r"))
        self.assertIn("--- UNSTABLE r; its first failure:\n    too slow\n", said)
        self.assertTrue(said.endswith("\n11 passed, 0 failed, 0 skipped\n"), said)
        self.assertIn("\n7 passed, 4 failed", self.ci(suites.format("p q", "r s"), status=1))

    def test_all_goes_on_where_this_commit_has_not_passed(self):
        def begun(*arguments, status=0):
            return set(re.findall(r"=== (\w+) begins", self.ci(suites, *arguments, status=status))) - {"setup"}

        def commit():
            self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@b commit -m a")

        suites = "gate a true; slow b true; slow c 'test -e build/mended'"
        (self.folder / ".gitignore").write_text("build\n")
        self.assertEqual(begun("b"), {"b"})
        commit()
        self.assertEqual(begun(), {"a"})
        self.assertEqual(begun("all", status=1), {"b", "c"})
        (self.folder / "build/mended").touch()
        self.assertEqual(begun("all"), {"c"})
        self.assertIn("\n4 passed, 0 failed", self.ci(suites, "all"))
        self.assertEqual(begun(), {"a"}, "the gate always runs")
        (self.folder / "new").touch()
        self.assertEqual([begun("all"), begun("all")], [{"a", "b", "c"}] * 2, "a changed tree is no commit")
        commit()
        self.assertEqual([begun("all"), begun("all")], [{"a", "b", "c"}, set()])
        (self.folder / "new").unlink()
        commit()
        self.assertEqual(begun("all"), {"a", "b", "c"})

    def test_each_step_that_draws_has_a_fixed_seed(self):
        steps = re.findall(r"\./dev .*\b(?:fault|fuzz|mutate)\b.*", (SOURCE / ".ci/suites").read_text())
        self.assertGreater(len(steps), 1)
        self.assertEqual([step for step in steps if not re.search(r"--seed \d", step)], [])
