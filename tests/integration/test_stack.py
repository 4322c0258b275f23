"""The private servers: each stack has its own ports, and a deleted queue does not break the broker."""

import socket
import ssl
from pathlib import Path

from tests.rig import Case, gate, stack
from tests.rig.paths import SOURCE


def ports():
    lines = (line.split("=") for line in stack("env").stdout.splitlines())
    return {name: int(value) for name, value in lines if name.endswith("_PORT")}


class Ports(Case):
    servers = ()  # the ports change, so the rig must hold no connection

    def test_a_port_that_is_picked_and_not_yet_bound_goes_to_no_other_stack(self):
        script = '. "$1"; dir=$2; mkdir "$dir"; RANDOM=1; free_port; echo "$free"'
        place = SOURCE / "tests/support/stack/place.sh"
        picked = {self.call("bash", "-c", script, "bash", place, Path(self.folder, name)) for name in "ab"}
        self.assertEqual(len(picked), 2)

    def test_a_broker_whose_tls_port_is_taken_moves_and_rabbitmqctl_follows(self):
        stack("ctl", "eval", "ok.")
        stack("kill-broker")
        before = ports()
        with socket.create_server(("127.0.0.1", before["RELMQ_AMQP_TLS_PORT"])):
            stack("up")
        after = ports()
        self.assertNotEqual(after["RELMQ_EPMD_PORT"], before["RELMQ_EPMD_PORT"])
        self.assertEqual(stack("ctl", "eval", "rabbit:await_startup().").stdout, "ok\n")
        self.assertIn("CERTIFICATE", ssl.get_server_certificate(("127.0.0.1", after["RELMQ_AMQP_TLS_PORT"])))


class DeadLetters(Case):
    @gate
    def test_tiers_are_declared_after_the_worker_of_a_deleted_queue_has_crashed(self):
        crash = """
            [begin
                {ok, Worker} = supervisor:start_child(Supervisor, [rabbit_misc:r(<<"/">>, queue, <<"deleted">>)]),
                Monitor = monitor(process, Worker),
                receive {'DOWN', Monitor, _, _, _} -> ok end
            end || Supervisor <- [whereis(rabbit_fifo_dlx_sup)], is_pid(Supervisor)]."""
        stack("ctl", "eval", crash)
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["1s"]}]})
        self.call("relmq-test-declare")
