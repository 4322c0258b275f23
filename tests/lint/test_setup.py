"""Each command of ./dev installs only what it needs, says so first, and leaves no new service enabled. A copy of the
scripts runs against fakes of the system's tools."""

import os
import tempfile
import unittest
from pathlib import Path

from tests.rig import SOURCE, run

FAKES = {
    "sudo": '"$@"',
    "apt-get": """case $* in
        *--assume-no*) echo "1 upgraded, 7 newly installed"; echo "After this operation, 9 MB of additional"; exit 1 ;;
        *--simulate*) echo "$CONFLICT" ;;
        *" -y --no-remove "*) test -x policy && seq -f "pmstatus:gcc:amd64:%g.0000:Unpacking" 99 && seq 500 &&
            echo "$*" >>installed && exit "$APT_STATUS" ;;
        esac""",
    "dpkg-query": 'for name; do ! grep -qwF -- "$name" installed || echo "ii  $name"; done',
    "systemctl": 'if [ "$1" = disable ]; then echo "$*" >>disabled; else echo "$SERVICE"; fi',
    "bin/cmake": """echo "$*" >>built; [[ $1 == --build ]] || exit 0
        seq -f "[%g/500] Building" 250; echo "$BUILD_ERROR"; seq -f "[%g/500] Building" 251 500
        [[ -z $BUILD_ERROR ]]""",
    "cmake/toolchain.sh": 'if [ "$1" = --ready ]; then test -z "$OLD_TOOLS"; else echo "$PATH"; fi',
    "tests/support/stack.sh": ":",
    "tests/support/readme_config.sh": ":",
    "examples/shop/demo.sh": ":",
    "examples/mongodb/run.py": "broker=False",
}
FOR_TESTS_ONLY = {"libcriterion-dev", "chromium", "clang", "php-cli", "prometheus", "systemd-container", "python3"}


class Setup(unittest.TestCase):
    def dev(self, command, service="", apt_status=0, old_tools="", **failures):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        script = (SOURCE / "tests/support/setup.sh").read_text()
        self.assertIn("=/usr/sbin/policy-rc.d", script)
        scripts = {name: (SOURCE / name).read_text() for name in ("dev", "tests/support/progress.sh")}
        scripts["tests/support/setup.sh"] = script.replace("=/usr/sbin/policy-rc.d", "=policy")
        for name, text in (FAKES | scripts).items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(f"#!/bin/bash\n{text}\n")
            (self.folder / name).chmod(0o755)
        for name in ("disabled", "installed", "built"):
            (self.folder / name).touch()
        env = {"PATH": f"{self.folder}:{self.folder}/bin:{os.environ['PATH']}", "SERVICE": service,
               "APT_STATUS": str(apt_status), "OLD_TOOLS": old_tools}
        done = run(self.folder / "dev", *command.split(), env=env | failures, status=1 if failures else apt_status,
                   cwd=self.folder)
        self.assertFalse((self.folder / "policy").exists())
        return done.stdout + done.stderr

    def words(self, file):
        return set((self.folder / file).read_text().split())

    def disabled(self, **how):
        self.dev("setup", **how)
        return self.words("disabled") - {"disable", "--quiet", "--now"}

    def test_setup_installs_everything(self):
        self.dev("setup")
        self.assertLessEqual(FOR_TESTS_ONLY | {"gcc", "rabbitmq-server"}, self.words("installed"))

    def test_the_first_commands_install_little(self):
        both = {"gcc", "rabbitmq-server"}
        for command, needed in (("demo", both), ("build", {"gcc"}), ("up", {"rabbitmq-server"}),
                                ("up --no-broker", set())):
            with self.subTest(command):
                self.dev(command)
                self.assertEqual(self.words("installed") & (both | FOR_TESTS_ONLY), needed)

    def test_pip_is_installed_only_to_fetch_a_compiler(self):
        for old_tools in "", "yes":
            self.dev("build", old_tools=old_tools)
            self.assertEqual("python3-pip" in self.words("installed"), bool(old_tools))

    def test_the_example_without_a_broker_installs_none(self):
        self.dev("example mongodb")
        self.assertEqual(self.words("installed") & {"mariadb-server-core", "rabbitmq-server"}, {"mariadb-server-core"})

    def test_the_demo_says_what_it_installs_and_builds_no_test(self):
        said = self.dev("demo")
        self.assertRegex(said, "will now install: .* gcc .*\n.* 7 new packages, 1 upgraded, 9 MB on disk\n"
                               "setup: installing: 10% .* 100% ")
        self.assertEqual((self.folder / "built").read_text().split("--target ")[1],
                         "relmq relmq-publisher relmq-consumer shop\n")

    def test_the_demo_shows_progress_in_a_few_lines_and_takes_no_warning_for_an_error(self):
        said = self.dev("demo")
        self.assertRegex(said, "dev: building build/release: 10% 20% .* 100% ")
        self.assertLess(len(said.splitlines()), 10, said)
        self.assertIn("[500/500]", (self.folder / "build/release.log").read_text())
        self.assertIn("--preset release ", (self.folder / "built").read_text())

    def test_a_failure_quotes_its_log(self):
        self.assertRegex(self.dev("demo", apt_status=100), "\n499\n500\n.* failed; .* is in .*build/setup.log\n")
        self.assertRegex(self.dev("demo", BUILD_ERROR="FAILED: a.o\nthe cause"),
                         "(?s)FAILED: a.o\nthe cause\n.* failed; .* is in build/release.log\n")

    def test_no_package_is_removed(self):
        self.assertIn("would remove mysql-server: use", self.dev("demo", CONFLICT="Remv mysql-server [8.0]"))
        self.assertEqual(self.words("installed") | self.words("built"), set())

    def test_a_new_service_is_disabled_also_after_a_failure(self):
        for status in (0, 100):
            self.assertEqual(self.disabled(apt_status=status),
                             {"nginx", "prometheus", "prometheus-alertmanager", "rabbitmq-server"})

    def test_the_users_own_service_is_not_touched(self):
        self.assertEqual(self.disabled(service="enabled") | self.disabled(service="active"), set())
