"""What was compiled with the release's header for C++ runs with today's library, and compiles with today's header."""

from tests.rig import SOURCE

from .old_and_new import NEW, OLD
from .service import EXAMPLE, Service

COMPILER = "g++ -std=c++17"


class Cxx(Service):
    def test_the_service_runs_with_the_library_of_today(self):
        self.build("service.cpp", COMPILER)
        service = self.start_service(NEW)
        self.until_more_coupons()
        self.stop(service)
        self.assertIn("- consumer: stopped", service.log())  # the service's own logger writes the dash

    def test_each_part_of_the_header_is_still_there(self):
        """The release's own test program uses all of its header. The tree that build.sh unpacks has no tests."""
        commit = OLD.with_name("built").read_text().split()[0]
        wrappers = self.output("git", "-C", SOURCE, "show", f"{commit}:tests/library/wrappers.cpp")
        (self.folder / "wrappers.cpp").write_text(wrappers)
        self.compile(SOURCE / "include", "-fsyntax-only", "wrappers.cpp", EXAMPLE / "service.cpp", compiler=COMPILER)
