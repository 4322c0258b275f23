"""The life of one server on each Debian release, side by side. Each step builds on those before. run.sh calls this."""
import argparse
import multiprocessing
import signal
import sys
import time
import traceback
from pathlib import Path

from . import packages, services, user_code
from .server import Server

STEPS = [
    packages.the_package_installs_and_starts_nothing,
    packages.systemd_finds_the_units_valid_and_confined,
    packages.without_a_configuration_the_status_says_what_to_do,
    packages.the_manual_leads_to_shipments,
    packages.only_the_account_reads_the_configuration,
    services.the_page_has_the_packages_password,
    services.a_reload_applies_a_good_file_and_refuses_a_bad_one,
    services.a_bad_configuration_fails_once,
    services.only_a_wanted_stop_is_final,
    services.the_watchdog_replaces_a_frozen_daemon,
    services.the_daemons_start_while_the_database_is_away,
    services.the_socket_of_the_database_is_in_reach,
    user_code.a_program_and_a_plugin_build_against_the_library,
    user_code.an_instance_runs_a_plugin_and_a_program,
    user_code.handlers_in_python_node_and_java_work,
    services.an_instance_has_credentials_of_its_own,
    services.credentials_replace_the_password_files,
    services.a_credential_may_be_encrypted,
    services.the_timer_runs_the_checks_that_are_due,
    services.one_unit_stands_in_for_three,
    services.everything_is_up_after_a_reboot,
    services.the_journal_holds_no_password,
    packages.a_new_package_restarts_only_what_runs,
    packages.remove_stops_everything_and_keeps_the_configuration,
    packages.purge_deletes_the_configuration_and_no_data,
    packages.the_first_release_leaves_messages_waiting,
    packages.after_the_upgrade_each_waiting_message_takes_effect_once,
]


def take_steps(server, steps, passed):
    try:
        for step in steps:
            name, start = f"{server.suite}: {step.__name__.replace('_', ' ')}", time.monotonic()
            step(server)
            print(f"ok     {name} ({time.monotonic() - start:.0f} s)", flush=True)
            with passed.get_lock():
                passed.value += 1
    except Exception:
        print(f"FAILED {name}\n{traceback.format_exc()}", flush=True)
        if server.init:
            print(server.sh("journalctl --lines=30 --unit='relmq-*'", check=False), flush=True)
    finally:
        server.shut_down()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for folder in ["work", "new", "old"]:
        parser.add_argument(folder, type=lambda text: Path(text).resolve())
    parser.add_argument("--suite", action="append", help="default: bookworm and trixie")
    parser.add_argument("--runtimes", action="store_true", help="also install Python, Node and a JDK, for handlers")
    options = parser.parse_args()
    steps = [step for step in STEPS if options.runtimes or step is not user_code.handlers_in_python_node_and_java_work]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    passed = multiprocessing.Value("i")
    servers = [Server(suite, options.work, options.new, options.old)
               for suite in options.suite or ["bookworm", "trixie"]]
    processes = [multiprocessing.Process(target=take_steps, args=(server, steps, passed)) for server in servers]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    failed = len(steps) * len(servers) - passed.value  # with the steps that a failure kept from running
    print(f"{passed.value} passed, {failed} failed, 0 skipped")
    return 1 if failed or any(process.exitcode for process in processes) else 0


if __name__ == "__main__":
    sys.exit(main())
