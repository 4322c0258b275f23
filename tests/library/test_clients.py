"""A program gives relmq a MYSQL of a client library that relmq was not built for, or links relmq with that library."""

import re
import shlex

from tests.rig import BUILD, ENV, SOURCE, Case, quick, run

from .compiler import CLIENT_CFLAGS, CLIENT_LIBS, HERE, RELMQ_LIBS, cc

OWN = {"libmariadb": "libmariadb", "mysqlclient": "libmysqlclient"}[ENV["RELMQ_CLIENT"]]
OTHER = "libmysqlclient" if OWN == "libmariadb" else "libmariadb"
VERSION = r" \d+\.\d+\.\d+"


class Clients(Case):
    def link(self, *libraries, client_cflags=CLIENT_CFLAGS):
        """The first library that has mysql_init() makes the program's MYSQL. The others are loaded all the same."""
        cc(self.folder, "-o", "calls", HERE / "calls.c", "-Wl,--no-as-needed", *libraries, *RELMQ_LIBS,
           client_cflags=client_cflags)

    def results(self, *calls, **options):
        """The lines of calls.c, without the warnings about the broker, which is down."""
        lines = self.call("./calls", *calls, **options).splitlines()
        return [line.strip() for line in lines if not re.match("warning (?!handler)", line)]

    def assert_refused(self, calls, used, **options):
        lines = [line for line in self.results(*calls, **options) if not line.startswith("warning")]
        self.assertEqual(len(lines), len(calls), lines)
        for call, line in zip(calls, lines):
            self.assertRegex(line, rf"^{call} \w*ECONFIG fatal .*: the program uses {used}, but relmq was built for"
                                   rf" {OWN}{VERSION}: build both with the same library \(see RELMQ_MYSQL\)$")

    def assert_codes(self, expected, **options):
        lines = self.results(*expected, **options)
        self.assertEqual([line.replace("RELMQ_", "").split()[:2] for line in lines],
                         [list(pair) for pair in expected.items()], lines)


class StandIn(Clients):
    servers = ()
    other_version = "30320" if OTHER == "libmariadb" else "80402"
    other = "libmariadb 3.3.20" if OTHER == "libmariadb" else "libmysqlclient 8.4.2"

    def stand_in(self, version, shift, exported="mysql_*", name="stand_in", symbol_version="stand_in"):
        """A shared library with versioned symbols, as the real ones have: relmq's own calls do not go to it."""
        (self.folder / "symbols").write_text(f"{symbol_version} {{ global: {exported}; local: *; }};")
        cc(self.folder, "-shared", "-fPIC", "-o", f"{name}.so", HERE / "stand_in.c", f"-DVERSION={version}",
           f"-DSHIFT={shift}", "-Wl,--version-script=symbols")
        return self.folder / f"{name}.so"

    def test_another_layout_is_refused(self):
        self.link(self.stand_in(self.other_version, 2), *CLIENT_LIBS)
        for shift in (-2, 2):
            self.stand_in(self.other_version, shift)
            self.assert_refused(["outbox", "inbox", "step"], self.other)
        self.assert_codes({"deliver": "OK"})  # only the test's own handler uses that MYSQL

    @quick
    def test_another_release_series_with_the_same_layout_is_refused(self):
        self.link(self.stand_in(50744, 0), *CLIENT_LIBS)
        self.assert_refused(["outbox", "inbox", "step"], "libmysqlclient 5.7.44")

    def test_libmysqlclient_8_0_and_8_4_are_refused_together_only_where_they_crash(self):
        called = {"LD_PRELOAD": "./called.so"}  # its symbols have no version, so relmq's calls go to it
        self.link(self.stand_in(80402, 0), *CLIENT_LIBS)
        self.stand_in(80033, 0, name="called", symbol_version="", exported="mysql_get_client_*")
        self.assert_codes({"outbox": "ECONFIG", "inbox": "OK"}, env=called)
        self.stand_in(80033, 0)
        self.stand_in(80402, 0, name="called", symbol_version="", exported="mysql_get_client_*")
        self.assert_codes({"outbox": "OK", "inbox": "OK"}, env=called)

    def test_a_library_that_hides_its_version_is_named_by_its_file(self):
        self.link(self.stand_in(self.other_version, 2, exported="mysql_init; mysql_close"), *CLIENT_LIBS)
        self.assert_refused(["outbox"], "the client library inside stand_in.so")

    def test_another_version_of_the_same_library_is_accepted(self):
        self.link(self.stand_in("BUILT_FOR", 0), *CLIENT_LIBS)
        for version in ("BUILT_FOR+1", *(("30410", "100505") if OWN == "libmariadb" else ())):
            self.stand_in(version, 0)
            self.assert_codes({"outbox": "OK", "inbox": "OK", "handle": "OK"})

    def test_another_library_may_be_loaded_too(self):
        self.link(*CLIENT_LIBS, self.stand_in(self.other_version, 2))
        self.assert_codes({"outbox": "OK", "inbox": "OK", "handle": "OK"})

    @quick
    def test_own_sessions_are_refused_if_the_program_has_another_library_built_in(self):
        self.link(HERE / "stand_in.c", f"-DVERSION={self.other_version}", "-DSHIFT=2", "-rdynamic", *CLIENT_LIBS)
        self.configure(mysql={"user": "nobody", "database": "none"}, rabbitmq={"user": "nobody"})
        self.assert_refused(["outbox", "migrate", "relay", "consume"], self.other)

    @quick
    def test_a_handler_of_another_library_is_refused(self):
        refusal = f"the handler is linked with {self.other}, but its `tx` is from {OWN}{VERSION}"
        library = self.stand_in(self.other_version, 2)
        self.link(library, *CLIENT_LIBS)
        self.assertRegex("\n".join(self.results("handle")), rf"^handle \w*ECONFIG fatal .*{refusal}")

        cc(self.folder, "-shared", "-fPIC", "-o", "plugin.so", SOURCE / "examples/plugin/count_plugin.c",
           "-Wl,--no-as-needed", library)
        self.configure(consumer={"queues": [{"queue": "orders", "handler": {"kind": "plugin", "path": "./plugin.so"}}]})
        self.assertRegex(self.call("relmq-consumer", status=2), f"plugin.so: {refusal}")


class Real(Clients):
    servers = ("mysql",)

    def prepare(self):
        env = dict(ENV)
        if OTHER == "libmysqlclient":
            folder = run(SOURCE / "tests/compat/conda-servers.sh", "mysql-8.4", timeout=1200).stdout.strip()
            env["PKG_CONFIG_PATH"] = f"{folder}/client"
        module = OTHER.replace("libmysql", "mysql")
        self.cflags, self.libs = (shlex.split(run("pkg-config", flags, module, env=env).stdout)
                                  for flags in ("--cflags", "--libs"))
        self.connected = {"CONNECT_TO": self.name}

    def test_a_connection_of_the_other_library_is_refused(self):
        self.link(*self.libs, client_cflags=self.cflags)
        self.assert_refused(["outbox", "inbox", "step"], OTHER + VERSION)
        self.assert_refused(["outbox", "inbox", "step"], OTHER + VERSION, env=self.connected)
        self.assert_codes({"migrate": "OK", "deliver": "OK"})  # relmq's own session is of relmq's library

    def test_a_connection_of_the_right_library_works_beside_the_other(self):
        self.link(*CLIENT_LIBS, *self.libs)
        self.assertIn(OTHER, self.call("ldd", "calls"))
        self.assert_codes({"migrate": "OK", "outbox": "ENOTX", "inbox": "OK", "step": "OK"}, env=self.connected)

    def test_a_static_relmq_that_is_linked_with_the_other_library_is_refused(self):
        needs = shlex.split(run("pkg-config", "--libs", "librabbitmq", "openssl", "jansson", "zlib").stdout)
        cc(self.folder, "-o", "calls", HERE / "calls.c", BUILD / "librelmq.a", *self.libs, *CLIENT_LIBS, *needs, "-lm",
           client_cflags=self.cflags)
        self.assert_refused(["outbox", "inbox", "step", "migrate", "relay", "consume"], OTHER + VERSION)
