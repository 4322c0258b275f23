"""Types into bash and zsh on a terminal, and looks at the arguments that the programs in PATH would get."""

import json
import os
import pty
import re
import select
import shutil
import signal
import tempfile
import unittest
from pathlib import Path

from tests.rig import BUILD, SOURCE

SCRIPTS = SOURCE / "packaging/manual"
ODD = ["a b  c", "b'c'", 'c"d"', "d:e=f@g", "e$(touch ran)", "f`touch ran`", "g\\h*[i]{j,k}", "h!i;&|<>#~$HOME", "iü"]
CONFIG = {
    "mysql": {"password_file": "missing"},
    "consumer": {"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]},
    "dlx": {"queues": [{"queue": name} for name in ["orders", "line\nbreak", "two one", "two$two", *ODD]]},
    "sagas": [{"name": "trip", "queue": "voyages", "steps": [{"name": "pay", "command": "pay", "undo": "refund"}]}],
    "checks": [{"name": "stock", "expected": {"sql": "SELECT 1"}, "found": {"sql": "SELECT 1"}}],
}


class Typing:
    @classmethod
    def setUpClass(cls):
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.home / "relmq.json").write_text(json.dumps(CONFIG))
        (cls.home / "my file.json").write_text('{"dlx": {"queues": [{"queue": "other"}]}}')
        (cls.home / "bad.json").write_text('{"dlx": {"queues": [{"queue": "other"}, 5]}}')
        os.mkfifo(cls.home / "pipe")
        shutil.copy(SCRIPTS / "completion.zsh", cls.home / "_relmq")
        (cls.home / "completions").mkdir()
        for name in "relmq", "relmq-consumer", "relmq-publisher":
            shutil.copy(SCRIPTS / "completion.bash", cls.home / "completions" / name)
        env = {**os.environ, "HOME": str(cls.home), "RELMQ_CONFIG": "relmq.json", "TERM": "dumb", "LC_ALL": "C.UTF-8",
               "PATH": f"{BUILD}:{os.environ['PATH']}", "INPUTRC": "/dev/null",
               "BASH_COMPLETION_USER_DIR": str(cls.home)}
        pid, cls.terminal = pty.fork()
        if pid == 0:
            try:
                os.chdir(cls.home)
                os.execvpe(cls.shell[0], cls.shell, env)
            finally:
                os._exit(127)
        cls.addClassCleanup(os.close, cls.terminal)
        cls.addClassCleanup(os.waitpid, pid, 0)
        cls.addClassCleanup(os.kill, pid, signal.SIGKILL)
        cls.press(cls.setup + r"""; show() { printf '\036%s\037' "$@"; }; PS1=REA''DY; show""")

    @classmethod
    def press(cls, keys):
        os.write(cls.terminal, f"{keys}\n".encode())
        screen = b""
        while not re.search(b"\037.*READY", screen, re.S):
            assert select.select([cls.terminal], [], [], 60)[0], screen
            screen += os.read(cls.terminal, 65536)
        return screen.decode()

    def expect(self, keys, *last_words):
        screen = self.press(f"{keys}\001show ")
        self.assertEqual(re.findall("\036(.*?)\037", screen)[-len(last_words):], list(last_words), repr(screen))
        self.assertNotRegex(screen, r"relmq:|bash:")
        self.assertFalse((self.home / "ran").exists())

    def test_commands_and_options(self):
        self.expect("relmq ou\tre\t--to-q\to\t", "outbox", "retry", "--to-queue", "orders")
        self.expect("relmq --config status sa\tl\t--stu\t--j\t", "saga", "list", "--stuck", "--json")
        self.expect("relmq outbox skip --j\t", "--j")
        self.expect("relmq trace -- --j\t", "--j")
        self.expect("relmq nothing l\t", "l")
        self.expect("relmq-publisher --ch\t", "--check-config")
        self.expect("relmq-consumer --s\t", "--show-config")

    def test_values(self):
        self.expect("relmq status --problems no-r\tpark\t", "no-relay", "parked")
        self.expect("relmq saga show --saga \t", "trip")
        self.expect("relmq reconcile \t", "stock")
        self.expect("relmq outbox list --status=failed,a\t", "--status=failed,abandoned")
        self.expect("relmq parked replay --to q\tv\t--y\t", "queue:voyages", "--yes")
        self.expect("relmq parked list --key my\t", "my")

    def test_files(self):
        self.expect("relmq --config my\t", "my file.json")
        self.expect("relmq --config=my\t", "--config=my file.json")
        self.expect("relmq parked import my\t", "my file.json")

    def test_the_line_names_the_configuration(self):
        for config in " 'my file.json'", r"=my\ file.json", r" ~/my\ file.json", ' "${HOME}/my file.json"':
            self.expect(f"relmq --config{config} parked list --queue o\t", "other")

    def test_a_bad_configuration_offers_nothing(self):
        for config in "bad.json", "missing", "pipe", "'$(touch ran)'":
            self.expect(f"relmq parked list --config {config} --queue o\t", "o")

    def test_names_stay_text(self):
        for name in ODD:
            for quote in "", "'", '"':
                with self.subTest(quote + name):
                    self.expect(f"relmq parked list --queue {quote}{name[0]}\t", "--queue", name)
        self.expect("relmq parked list --queue l\t", "l")

    def test_names_that_are_partly_typed(self):
        self.expect("relmq parked list --queue a\\ b\t", "a b  c")
        self.expect("relmq parked list --queue='a b\t", "--queue=a b  c")
        self.expect("relmq parked replay --to=queue:d:e=f@\t", "--to=queue:d:e=f@g")
        self.expect("relmq parked list --queue tw\t \t", "two one")  # the common start ends with a backslash

    def test_in_the_middle_of_a_line(self):
        self.expect("relmq parked list --queue o --json" + "\002" * 7 + "\t", "orders", "--json")


class BareBash(Typing, unittest.TestCase):
    shell = ["bash", "--norc"]
    setup = "set -u; . completions/relmq"


class Bash(Typing, unittest.TestCase):
    shell = ["bash", "--norc"]
    setup = ". /usr/share/bash-completion/bash_completion"

    def test_after_sudo(self):
        self.expect("sudo -u relmq relmq parked rep\t--to queue:o\t", "replay", "--to", "queue:orders")


class Zsh(Typing, unittest.TestCase):
    shell = ["zsh", "-f"]
    setup = "bindkey -e; fpath=(~ $fpath); autoload compinit; compinit -u -D"
    test_after_sudo = Bash.test_after_sudo
