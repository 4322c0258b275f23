"""A handler, the command of a check and the command of alerts get none of relmq's secrets."""

import os

from tests.rig import BUILD, ENV, Case

# Without its capabilities, root is like any other user.
AS_USER = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else ["env"]
SECRETS = {"RELMQ_SERVE_PASSWORD": "s3cret-of-the-page", "RELMQ_TOKEN": "s3cret-of-the-wrappers",
           "OTEL_SDK_DISABLED": "true",
           "OTEL_EXPORTER_OTLP_HEADERS": "key=s3cret", "OTEL_EXPORTER_OTLP_LOGS_HEADERS": "key=s3cret",
           "OTEL_EXPORTER_OTLP_ENDPOINT": "http://u:s3cret@127.0.0.1:1"}
PUBLIC = {"OTEL_SERVICE_NAME": "shop", "OTEL_EXPORTER_OTLP_LOGS_ENDPOINT": "http://127.0.0.1:1"}


def looking(name, then):
    """A command that writes all that it can learn of itself and of its parent to the file `name`."""
    return ["sh", "-c", f"""{{ env; cat /proc/$PPID/cmdline /proc/$PPID/environ
                               true </proc/$PPID/mem && echo memory-is-open; }} >{name}.$$ 2>&1
                            mv {name}.$$ {name}; {then}"""]


class Children(Case):
    servers = ("mysql",)

    def expect_no_secret(self, name):
        self.until((self.folder / name).exists)
        seen = (self.folder / name).read_text()
        for secret in "s3cret", "RELMQ_MYSQL_PASSWORD", "memory-is-open":
            self.assertFalse(secret in seen, f"{name} sees {secret}")
        for variable, value in PUBLIC.items():
            self.assertTrue(f"{variable}={value}" in seen, variable)

    def test_no_child_finds_a_secret_in_its_environment_or_in_its_parent(self):
        answer = """exec jq --unbuffered -c '{id, verdict: "reject", reason: "no"}'"""
        self.without_broker()
        self.configure(
            consumer={"queues": [{"queue": "q", "handler": {"kind": "exec", "command": looking("handler", answer)}}]},
            checks=[{"name": "c", "grace": "0s", "expected": {"sql": "SELECT 1"},
                     "found": {"command": looking("check", "echo '[1]'")}}],
            alerts={"command": looking("alert", "cat >/dev/null")})
        self.call("relmq", "setup")
        self.env |= SECRETS | PUBLIC | {"RELMQ_MYSQL_PASSWORD": ENV["RELMQ_MYSQL_PASSWORD"]}

        self.call(*AS_USER, BUILD / "relmq", "reconcile")
        self.expect_no_secret("check")

        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('q', '{}')")
        daemon = self.start(*AS_USER, BUILD / "relmq", "run", config={"alerts": {"after": "0s", "interval": "1s"}})
        self.expect_no_secret("handler")
        self.expect_no_secret("alert")
        self.stop(daemon)
