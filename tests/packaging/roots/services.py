"""The steps that operate the services of a configured server."""
import base64
import http.client
import json
import re

from .container import wait_for
from .server import CONFIG, DAEMONS, INSTANCE, SOCKET, blocks, expect
from .shop import MYSQL_PASSWORD, RABBITMQ_PASSWORD

QUICK_RESTART = "[Service]\nRestartSec=10ms\nLimitCORE=0\n"


def signal_and_expect_restart(server, signal):
    before = server.pids(DAEMONS)
    server.sh(f"kill -{signal} {' '.join(before.values())}")
    for unit, pid in before.items():
        server.pid(unit, other_than=pid)


def status_of(server, path, password=None):
    log = f"journalctl --output=cat _SYSTEMD_INVOCATION_ID={server.show('relmq-serve', 'InvocationID')}"
    port = wait_for("the page's port", lambda: re.search(r"http://127\.0\.0\.1:(\d+)", server.sh(log)))[1]
    connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=120)
    login = {"Authorization": "Basic " + base64.b64encode(f":{password}".encode()).decode()} if password else {}
    connection.request("GET", path, headers=login)
    with connection.getresponse() as answer:
        return answer.status


def the_page_has_the_packages_password(server):
    password = server.sh(blocks("The page's password")[0])
    expect([status_of(server, "/"), status_of(server, "/", password), status_of(server, "/metrics")], [401, 200, 200])
    expect(server.sh("stat --format='%U %a' /etc/credstore/relmq.serve-password"), "root 600")


def a_reload_applies_a_good_file_and_refuses_a_bad_one(server):
    before = server.pids(DAEMONS)
    server.follow("Change the configuration", {"relmq.json": {**server.config, "log": {"level": "warn"}}})
    server.systemctl("reload", DAEMONS[2:])
    for unit in DAEMONS:
        server.wait_for_log(unit, "log.level")
    server.write(CONFIG, '{"misspelt": 1}')
    for unit in DAEMONS:
        server.systemctl("reload", [unit])
        wait_for(f"{unit} to refuse the file", lambda: "misspelt" in server.show(unit, "StatusText"))
    server.shop.expect_flow()
    expect(server.pids(DAEMONS), before)
    server.configure()


def a_bad_configuration_fails_once(server):
    server.write(CONFIG, '{"unheard": 1}')
    for unit in DAEMONS:
        server.sh(f"! systemctl restart {unit}")
        expect(server.show(unit, "SubState", "ExecMainStatus", "NRestarts"), "failed 2 0")
        server.wait_for_status(unit, "unheard")
    server.configure()
    server.systemctl("start", DAEMONS)


def only_a_wanted_stop_is_final(server):
    signal_and_expect_restart(server, "TERM")
    server.override(DAEMONS, QUICK_RESTART)
    for signal in ["INT", "KILL", "SEGV", "ABRT", "QUIT", "KILL"]:  # by default systemd gives up at the sixth start
        server.shop.order()
        signal_and_expect_restart(server, signal)
    server.shop.expect_each_order_shipped_once()
    server.systemctl("stop", DAEMONS)
    for unit in DAEMONS:
        expect(server.show(unit, "SubState", "Result"), "dead success")


def wait_for_signs_of_life(server, unit):
    seen = {}

    def three_from_one_process():
        pid, time = server.show(unit, "MainPID", "WatchdogTimestampMonotonic").split()
        seen.setdefault(pid, set()).add(time)
        return pid != "0" and len(seen[pid] - {"0"}) >= 3
    wait_for(f"{unit} to feed the watchdog", three_from_one_process)


def the_watchdog_replaces_a_frozen_daemon(server):
    server.override(DAEMONS, QUICK_RESTART + "WatchdogSec=6s\n")
    server.systemctl("start", DAEMONS)
    for unit in DAEMONS:
        wait_for_signs_of_life(server, unit)
    signal_and_expect_restart(server, "STOP")
    server.systemctl("revert", DAEMONS)
    server.systemctl("restart", DAEMONS)
    for unit in DAEMONS:
        server.wait_for_log(unit, "Watchdog timeout")
        expect(server.show(unit, "WatchdogUSec"), "1min")


def the_daemons_start_while_the_database_is_away(server):
    server.write(CONFIG, json.dumps({**server.config, "mysql": {"socket": "/run/mysqld/none.sock"}}))
    server.systemctl("restart", DAEMONS)
    expect(status_of(server, "/health"), 503)
    for unit in DAEMONS:
        expect(server.show(unit, "SubState", "NRestarts"), "running 0")


def the_socket_of_the_database_is_in_reach(server):
    server.configure(mysql={"socket": SOCKET, "database": server.shop.name, "password_file": "mysql.password"})
    server.systemctl("restart", DAEMONS)
    server.shop.expect_flow()
    wait_for("good health", lambda: status_of(server, "/health") == 200)


def credentials_replace_the_password_files(server):
    for section in ["mysql", "rabbitmq"]:
        del server.config[section]["password_file"]
    server.write("/etc/credstore/relmq.serve-password", "for the page\n", 0o600)
    server.follow("Passwords as credentials", {"relmq.json": server.config})
    expect(server.sh("ls /etc/relmq/*.password 2>/dev/null || sudo -u relmq test ! -x /etc/credstore"), "")
    server.shop.expect_flow()
    expect([status_of(server, "/"), status_of(server, "/", "for the page")], [401, 200])
    server.configure(serve={"port": 0, "password_file": "$CREDENTIALS_DIRECTORY/relmq.mysql-password"})
    server.systemctl("reload", DAEMONS)
    server.wait_for_status("relmq-serve", "a restart is needed for serve.password")
    server.configure(serve={"port": 0})


def a_credential_may_be_encrypted(server):
    server.follow("Encrypted credentials")
    server.override(["relmq-publisher"], blocks("Encrypted credentials", "ini")[0])
    server.sh("mv /etc/credstore/relmq.mysql-password /root; systemctl restart relmq-publisher")
    server.shop.expect_flow()
    server.sh("mv /root/relmq.mysql-password /etc/credstore; systemctl revert relmq-publisher")


def an_instance_has_credentials_of_its_own(server):
    config = json.loads(server.path("/etc/relmq/billing.json").read_text())
    for section, password in [("mysql", MYSQL_PASSWORD), ("rabbitmq", RABBITMQ_PASSWORD)]:
        del config[section]["password_file"]
        server.write(f"/etc/credstore/relmq.billing.{section}-password", password, 0o600)
    server.write("/etc/relmq/billing.json", json.dumps(config))
    server.systemctl("restart", [INSTANCE])
    server.shop.send("counted", "{}")
    server.shop.wait_for_count("message_counts WHERE messages = 2", 1)


def the_timer_runs_the_checks_that_are_due(server):
    rows = {"command": ["jq", "-nc", 'range(20000) | [., "x" * 1000]']}  # more than relmq sorts in memory
    server.configure(checks=[{"name": "large", "expected": rows, "found": rows}])
    server.write("/etc/systemd/system/relmq-reconcile.timer.d/now.conf", "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n")
    server.sh("systemctl daemon-reload")
    server.follow("Run checks by the timer")
    server.wait_for_log("relmq-reconcile", "20000")
    wait_for("the run's end", lambda: server.show("relmq-reconcile", "SubState", "Result") == "dead success")
    server.configure(checks=[{"name": "unequal", "grace": "0s", "expected": {"sql": "SELECT 1"},
                              "found": {"sql": "SELECT 2"}}])
    server.sh("systemctl start relmq-reconcile", check=False)  # the timer may have been first
    server.wait_for_log("relmq-reconcile", "unequal: 1 missing")
    server.wait_for_log("relmq-reconcile", "Failed with result 'exit-code'")
    server.configure(checks=[])
    server.systemctl("restart", ["relmq-reconcile"])


def one_unit_stands_in_for_three(server):
    server.systemctl("stop", DAEMONS)
    server.systemctl("start", ["relmq-run"])
    server.wait_for_status("relmq-run", "connected to the database and the broker")
    server.shop.expect_flow()
    server.systemctl("stop", ["relmq-run"])
    expect(server.show("relmq-run", "SubState", "Result"), "dead success")
    server.systemctl("start", DAEMONS)


def everything_is_up_after_a_reboot(server):
    server.shut_down()
    server.shop.order()
    server.boot()
    server.pids([*DAEMONS, INSTANCE])
    expect(server.show("relmq-reconcile.timer", "ActiveState"), "active")
    server.shop.expect_each_order_shipped_once()


def the_journal_holds_no_password(server):
    journal = server.sh("journalctl --output=export")
    assert "misspelt" in journal, "the journal of the first boot is gone"
    assert MYSQL_PASSWORD not in journal and RABBITMQ_PASSWORD not in journal
