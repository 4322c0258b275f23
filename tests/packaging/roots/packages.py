"""The steps that install, upgrade and remove the packages, and the first configuration."""
import json
import os
import re

from .container import run, wait_for
from .server import CONFIG, DAEMONS, INSTANCE, TREE, blocks, expect
from .shop import MYSQL_PASSWORD, RABBITMQ_PASSWORD, Shop

MOST_EXPOSURE = 20  # of 100, by systemd-analyze security
PASSWORDS = {"mysql.password": MYSQL_PASSWORD + "\n", "rabbitmq.password": RABBITMQ_PASSWORD + "\n"}
PAGE_PASSWORD = "/etc/credstore/relmq.serve-password"
OWN_UNIT = f"[Service]\nUser=relmq\nExecStart=/usr/bin/%N --config {CONFIG}\nRestart=on-failure\n"


def the_package_installs_and_starts_nothing(server):
    server.create()
    server.boot()
    server.apt("update")
    server.apt("install /mnt/new/relmq_*.deb")
    server.example = server.path("/usr/share/relmq/relmq.example.json").read_text()
    expect(server.programs(), [])


def systemd_finds_the_units_valid_and_confined(server):
    files = re.findall(r"/systemd/system/(.+)", server.sh("dpkg --listfiles relmq"))
    units = [name.replace("@.", "@billing.") for name in files]
    assert {f"{unit}.service" for unit in [*DAEMONS, INSTANCE]} < set(units), units
    expect(server.sh(f"systemd-analyze verify --man=no {' '.join(units)}"), "")
    for unit in units:
        if unit.endswith(".service"):
            server.sh(f"systemd-analyze security --threshold={MOST_EXPOSURE} {unit}")
    assert "exposure" in server.sh(f"! systemd-analyze security --threshold={MOST_EXPOSURE} dbus.service")  # unconfined


def without_a_configuration_the_status_says_what_to_do(server):
    server.wait_for_status("relmq-publisher", "then run: systemctl enable --now relmq-publisher")
    for unit in [*DAEMONS, INSTANCE, "relmq-reconcile"]:
        server.systemctl("start", [unit])
        server.wait_for_status(unit, "Not configured: /etc/relmq/")
        expect(server.show(unit, "ActiveState", "NRestarts"), "inactive 0")


def the_manual_leads_to_shipments(server):
    server.shop = Shop(server.suite)
    server.config = {**server.shop.adapt(server.example), "serve": {"port": 0}}
    server.follow("Configure", {"relmq.json": server.config, **PASSWORDS})
    # The broker's node is this machine, so the installed script runs outside.
    policies, = blocks("Set the broker's policies")
    policies = re.sub(r" /(?=usr|etc)", f" {server.folder}/", policies).replace("sudo ", "")
    control = f"{TREE}/tests/support/stack.sh ctl {os.environ['RELMQ_STACK_DIR']}"
    run(["bash", "-ec", policies], env={**os.environ, "RABBITMQCTL": control})
    server.follow("Start")
    server.shop.expect_flow()
    server.follow("Start", block=1)
    server.shop.send("orders", "not JSON")
    server.shop.wait_for_count("message_parked", 1)


def only_the_account_reads_the_configuration(server):
    expect(server.sh("sudo -u nobody find /etc/relmq -type f -readable"), "")
    expect(server.sh("sudo -u relmq find /etc/relmq -writable"), "")
    assert "sudo -u relmq" in server.sh("! sudo -u nobody relmq status")
    assert "orders" in server.sh("sudo -u relmq relmq status --all", check=False)
    for pid in server.pids(DAEMONS).values():
        expect(server.sh(f"stat --format=%U /proc/{pid}"), "relmq")


def a_new_package_restarts_only_what_runs(server):
    server.systemctl("stop", ["relmq-dlx-watch"])
    before = server.pids(["relmq-publisher", "relmq-consumer", "relmq-serve", INSTANCE])
    password = server.sh(f"cat {PAGE_PASSWORD}")
    server.sh("dpkg --install /mnt/new/relmq_*.deb")
    expect(server.sh(f"cat {PAGE_PASSWORD}"), password)
    for unit, pid in before.items():
        server.pid(unit, other_than=pid)
    expect(server.show("relmq-dlx-watch", "ActiveState"), "inactive")
    server.shop.expect_flow()


def remove_stops_everything_and_keeps_the_configuration(server):
    server.apt("remove relmq")
    expect(server.programs(), [])
    expect(server.show("relmq-reconcile.timer", "ActiveState"), "inactive")
    expect(json.loads(server.path(CONFIG).read_text()), server.config)


def purge_deletes_the_configuration_and_no_data(server):
    server.shop.order()
    checksum = f"CHECKSUM TABLE {', '.join(server.shop.sql('SHOW TABLES'))}"
    before = server.shop.sql(checksum, column=1)
    server.apt("purge relmq librelmq0 librelmq-dev")
    assert not server.path("/etc/relmq").exists() and not server.path(PAGE_PASSWORD).exists()
    expect(server.sh("find /etc/systemd -type l -name 'relmq*'; find /usr -name '*relmq*'"), "")
    expect(server.shop.sql(checksum, column=1), before)


def the_first_release_leaves_messages_waiting(server):
    """Five each in the parking queue, the work queue and the outbox. That release has no units of its own."""
    server.apt("install /mnt/old/relmq_*.deb")
    shop = server.shop = Shop(f"{server.suite}_old")
    server.config = shop.adapt(server.example)
    server.config["consumer"]["queues"][0]["max_attempts"] = 1
    server.configure()
    for name, password in PASSWORDS.items():
        server.write(f"/etc/relmq/{name}", password)
    for unit in DAEMONS[:2]:
        server.write(f"/etc/systemd/system/{unit}.service", OWN_UNIT)
    shop.sql("ALTER TABLE shipments ADD CONSTRAINT closed CHECK (order_id < 0)")
    server.sh(f"export RELMQ_CONFIG={CONFIG}; relmq migrate; relmq-dlx declare; systemctl daemon-reload")
    server.systemctl("start", DAEMONS[:2])
    shop.order()
    wait_for("five parked messages", lambda: server.sh(f"relmq-dlx --config {CONFIG} list --json").count("anna") >= 5)
    server.systemctl("stop", ["relmq-consumer"])
    shop.sql("ALTER TABLE shipments DROP CONSTRAINT closed")
    shop.order()
    shop.wait_for_count("message_outbox", 0)
    server.systemctl("stop", ["relmq-publisher"])
    shop.order()
    expect((shop.count("message_outbox"), shop.count("shipments")), (5, 0))


def after_the_upgrade_each_waiting_message_takes_effect_once(server):
    old = server.sh("relmq --version")
    server.apt("install /mnt/new/relmq_*.deb")
    assert server.sh("relmq --version") != old
    assert re.fullmatch("[0-9a-f]{32}", server.sh(f"cat {PAGE_PASSWORD}"))
    expect(json.loads(server.path(CONFIG).read_text()), server.config)
    assert "UPGRADING.md" in server.sh("! sudo -u relmq relmq setup")
    server.configure(defaults="0.7")
    server.sh("sudo -u relmq relmq setup")
    server.systemctl("start", DAEMONS[:2])  # the administrator's units
    server.shop.wait_for_count("shipments", 10)
    server.follow("Replace units of your own")
    expect(server.show("relmq-consumer", "Type", "SubState", "UnitFileState"), "notify running enabled")
    server.sh("sudo -u relmq relmq parked replay --yes")
    server.shop.expect_flow()
