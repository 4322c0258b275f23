"""The steps that build a user's code against librelmq-dev, and run it inside the consumer's confinement."""
from .container import run, wait_for
from .server import CONFIG, INSTANCE, TREE, blocks, expect

VERSION_C = "#include <relmq/version.h>\n#include <stdio.h>\nint main(void) { return puts(relmq_version()) < 0; }\n"


def a_program_and_a_plugin_build_against_the_library(server):
    server.apt("install /mnt/new/librelmq0_*.deb /mnt/new/librelmq-dev_*.deb tcc libc6-dev")  # a small compiler
    server.write("/opt/version.c", VERSION_C)
    server.sh("tcc -o /opt/version /opt/version.c $(pkg-config --cflags --libs relmq)")
    expect("relmq " + server.sh("/opt/version"), server.sh("relmq --version"))
    # Debian 13 refuses tcc's shared objects for their executable stack, so this machine's compiler builds the plugin.
    flags = server.sh("pkg-config --cflags relmq").replace("-I", "-I=").split()
    run(["cc", f"--sysroot={server.folder}", *flags, "-shared", "-fPIC", "-nostdlib",
         "-o", server.path("/opt/count.so"), TREE / "examples/plugin/count_plugin.c"])


def an_instance_runs_a_plugin_and_a_program(server):
    server.sh("install -d -o relmq /srv/invoices /srv/other; install -D /mnt/handlers/probe.sh /home/shop/probe.sh")
    server.override([INSTANCE], blocks("What handlers may do", "ini")[0])
    server.shop.sql("CREATE TABLE message_counts (business_key VARBINARY(255) PRIMARY KEY, messages BIGINT)")
    queues = [{"queue": "counted", "handler": {"kind": "plugin", "path": "/opt/count.so"}},
              {"queue": "probed", "handler": {"kind": "exec", "command": ["/home/shop/probe.sh"]}}]
    server.follow("Several configurations", {"billing.json": {**server.config, "consumer": {"queues": queues}}})
    for queue in queues:
        server.shop.send(queue["queue"], "{}")
    server.shop.wait_for_count("message_counts", 1)
    wait_for("the program's file", server.path("/srv/invoices/handled").exists)


def handlers_in_python_node_and_java_work(server):
    server.apt("install python3 nodejs default-jdk-headless")
    commands = [["python3", "/mnt/examples/exec/sink.py", "documents.db"], ["node", "/mnt/handlers/answer.js"],
                ["java", "/mnt/handlers/Answer.java"]]
    before = server.config["consumer"]
    server.configure(consumer={"workers": 1, "queues": [
        {"queue": command[0], "handler_timeout": "2m",
         "handler": {"kind": "exec", "command": command, "directory": "/var/lib/relmq"}} for command in commands]})
    server.sh(f"relmq --config {CONFIG} setup; systemctl restart relmq-consumer")
    for queue, *_ in commands:
        server.shop.send(queue, "{}")
        server.shop.wait_for_count(f"message_inbox WHERE consumer = '{queue}' AND state = 1", 1)
    server.configure(consumer=before)
    server.systemctl("restart", ["relmq-consumer"])
