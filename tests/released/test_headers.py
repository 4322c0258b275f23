"""What was compiled against the release's headers runs with today's library, and compiles with today's headers."""

import re

from tests.rig import SOURCE

from .old_and_new import NEW, OLD, OLD_SOURCE, OldAndNew

HEADERS = sorted((OLD_SOURCE / "include/relmq").glob("*.h"))
TEXT = re.sub(r"/\*.*?\*/", "", "".join(header.read_text() for header in HEADERS), flags=re.S)
INCLUDES = "".join(f"#include <relmq/{header.name}>\n" for header in HEADERS)


def layout():
    """C expressions for each constant, and for the place and size of each member of a struct."""
    yield from (f"RELMQ_{code}" for code in re.findall(r"\bX\(([A-Z]+),", TEXT))
    yield from re.findall(r"#define (RELMQ_(?!VERSION|PLUGIN_ABI)\w+) +\d", TEXT)
    for body in re.findall(r"enum[\w ]*\{(.*?)\}", TEXT, re.S):
        yield from re.findall(r"\b(RELMQ_\w+)\s*(?:[=,]|$)", body)
    for struct, body in re.findall(r"typedef struct (\w+) \{(.*?)\}", TEXT, re.S):
        if "struct_size" not in body and struct != "relmq_plugin":  # those may grow
            yield f"sizeof({struct})"
        for member in re.findall(r"(\w+)(?:\[.*?\])?\s*[;,]", re.sub(r"\(\*(\w+)\)\(.*?\)", r"\1", body)):
            yield f"offsetof({struct}, {member})"
            yield f"sizeof((({struct} *) 0)->{member})"


class Headers(OldAndNew):
    def exports(self, file):
        return set(re.findall(r" (relmq_\w+)", self.output("nm", "-D", "--defined-only", file)))

    def test_functions_are_exported(self):
        old = self.exports(OLD / "librelmq.so.0")
        self.assertIn("relmq_outbox_add", old)
        for file in (NEW / "librelmq.so.0", NEW / "relmq-consumer"):
            self.assertEqual(old - self.exports(file), set())

    def test_prototypes_constants_and_structs(self):
        # C refuses a second declaration that differs from the first.
        prototypes = "\n".join(re.findall(r"^(?:RELMQ_API |typedef \w+ \(\*)[^;]*;", TEXT, re.M))
        prints = "".join(f'printf("{term} %ld\\n", (long) {term});\n' for term in layout())
        (self.folder / "probe.c").write_text(f"#include <stdio.h>\n{INCLUDES}{prototypes}\nint main(void) {{{prints}}}")
        outputs = []
        for include in (OLD_SOURCE / "include", SOURCE / "include"):
            self.compile(include, "probe.c", "-o", "probe")
            outputs.append(self.output("./probe").splitlines())
        self.assertGreater(len(outputs[0]), 200)
        self.assertEqual(*outputs)

    def test_examples_compile(self):
        self.compile(SOURCE / "include", "-fsyntax-only", *OLD_SOURCE.glob("examples/*/*.c"))

    def test_embedded_relay_and_consumer(self):
        self.link("embedded")
        self.assertIn(f"{NEW}/librelmq.so.0", self.output("ldd", "embedded"))
        self.configure(dlx={"queues": [{"queue": "work"}]})
        self.install()
        self.upgrade()
        self.send("work", "a")
        self.assertEqual(self.output("./embedded"), "a placed\n1 1\n")  # handled once
