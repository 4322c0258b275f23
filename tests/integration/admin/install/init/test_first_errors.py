"""The mistakes of a first setup, also behind nginx. Each gets one line with its cause, and what to do."""

import json
import socket
import threading
from urllib.parse import quote

from tests.integration.credentials.certificates import of_stack
from tests.rig import ENV, Case, free_port
from tests.rig.broker import ALL_RIGHTS, manage

QUEUES = [{"queue": "work", "handler": {"kind": "sql", "statements": ["DO 1"]}}]
X_GREETING = bytes.fromhex("050000000b08051a00")  # what MySQL's X port sends first

NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    access_log off;
    server {
        listen 127.0.0.1:%(port)d;
        listen 127.0.0.1:%(tls_port)d ssl;
        ssl_certificate %(tls)s/good.pem; ssl_certificate_key %(tls)s/server.key;
        location /api/ { proxy_pass %(server)s; }
        location /strips/ { proxy_pass %(server)s/; }
        location /keeps/ { proxy_pass %(server)s; }
        location /small/ { client_max_body_size 10; proxy_pass %(server)s/; }
        location /gone/ { proxy_pass http://127.0.0.1:%(dead_port)d/; }
        location /tls/ { return 301 https://127.0.0.1:%(tls_port)d$request_uri; }
        location /login/ { return 302 /oauth2/start?state=s3cret; }
        location /basic/ { return 401; }
        location /denies/ { return 403; }
        location /app/ { default_type text/html; return 200 '<html></html>'; }
        location / { return 404; }
    }
}"""


class FirstErrors(Case):
    def prepare(self):
        self.configure(consumer={"queues": QUEUES})

    def refusal(self, **config):
        said = self.capture("relmq", "setup", config=config, status=1).stderr
        line, = (line for line in said.splitlines() if line.startswith("relmq: setup: "))
        self.assertNotIn("s3cret", line)
        return line

    def behind_nginx(self, server):
        """Sets self.proxy, and returns what each of the proxy's obstacles must be called, by URL."""
        def listens():
            self.assertIsNone(nginx.poll(), nginx.log())
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0

        port, tls_port = free_port(), free_port()
        (self.folder / "nginx.conf").write_text(NGINX % {
            "port": port, "tls_port": tls_port, "dead_port": self.dead_port, "tls": of_stack(""), "server": server})
        nginx = self.start("/usr/sbin/nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        self.until(listens)

        self.proxy = f"http://127.0.0.1:{port}"
        return {f"{self.proxy}/gone": "HTTP 502: a proxy gets no answer from the server behind it",
                f"{self.proxy}/tls": f"begin the URL with https://127.0.0.1:{tls_port}",
                f"{self.proxy}/login": "HTTP 302: a redirect, as to a login page",
                f"{self.proxy}/basic": "HTTP 401: a proxy or another server asks for a login of its own",
                f"{self.proxy}/denies": "HTTP 403: a proxy or another server refuses",
                f"http://127.0.0.1:{tls_port}/strips": "this port speaks TLS; write https://",
                f"https://127.0.0.1:{port}/strips": "if this port has no TLS, write http://",
                f"https://127.0.0.1:{tls_port}/strips": "its certificate cannot be verified; name its authority in",
                f"http://127.0.0.1:{ENV['RELMQ_AMQP_PORT']}": "does not speak HTTP; correct the port",
                f"http://127.0.0.1:{self.dead_port}": "check that the server listens there"}

    def test_the_brokers_port_and_login(self):
        tls = {"enabled": True}
        for keys, cause in (({"port": int(ENV["RELMQ_MGMT_PORT"]), "connect_timeout": "1s"}, "does not greet in AMQP"),
                            ({"port": int(ENV["RELMQ_AMQP_TLS_PORT"])}, "or of TLS (5671), which needs amqps://"),
                            ({"port": int(ENV["RELMQ_MYSQL_PORT"])}, "does not greet in AMQP"),
                            ({"tls": tls}, "does not speak TLS on this port; write its port for TLS"),
                            ({"tls": tls, "port": int(ENV["RELMQ_AMQP_TLS_PORT"])}, "in rabbitmq.tls.ca_file"),
                            ({"vhost": "missing"}, "vhost missing not found; rabbitmq.vhost must exist"),
                            ({"user": "guest"}, "lets guest in only on its own machine")):
            with self.subTest(keys):
                self.assertIn(cause, self.refusal(rabbitmq=keys))

    def test_the_databases_port(self):
        def greet():
            with listener.accept()[0] as client:
                client.sendall(X_GREETING)
                client.recv(1)

        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for tls in False, True:
            threading.Thread(target=greet, daemon=True).start()
            said = self.refusal(mysql={"port": listener.getsockname()[1], "tls": {"enabled": tls}})
            self.assertIn("not that of the X protocol", said)

        said = self.refusal(mysql={"port": int(ENV["RELMQ_AMQP_PORT"]), "connect_timeout": "1s"})
        self.assertIn("does not greet as MySQL", said)
        self.assertNotIn("greet", self.refusal(mysql={"port": self.dead_port}))

    def test_a_missing_database_or_virtual_host_is_not_down(self):
        config = {"mysql": {"database": f"{self.name}_missing"}, "rabbitmq": {"vhost": "missing"}}
        status = json.loads(self.capture("relmq", "status", "--json", "--problems", config=config, status=1).stdout)
        said = {problem["name"]: problem["sentence"] for problem in status["problems"]}
        self.assertEqual(list(said), ["database-login-refused", "broker-login-refused"])
        self.assertIn("check the database's name", said["database-login-refused"])

    def test_the_management_api(self):
        api = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
        causes = self.behind_nginx(api) | {
            f"{self.proxy}/small": "HTTP 413: a proxy finds the request too large",
            f"{self.proxy}/keeps": "the API is not under this path",
            f"{api}/api/overview": "the API is not under this path",
            f"{self.proxy}/other": "HTTP 404: the answer is that of a proxy or another server",
            f"{self.proxy}/app": "does not answer like the management API; it must be"}

        for url, cause in causes.items():
            with self.subTest(url):
                said = self.refusal(rabbitmq={"management_url": url})
                self.assertIn(cause, said)
                self.assertNotIn("set_user_tags", said)
        for url in f"{api}/", f"{api}/#", f"{api}/#/queues", f"{self.proxy}/strips", f"{self.proxy}/strips/api/":
            self.call("relmq", "setup", config={"rabbitmq": {"management_url": url}})

    def test_a_proxy_that_decodes_a_slash(self):
        """Unnoticed, the proxy would make the API list the policies of all virtual hosts for the virtual host "/"."""
        vhost = f"/{self.name}"
        manage("PUT", f"vhosts/{quote(vhost, safe='')}", {})
        self.addCleanup(manage, "DELETE", f"vhosts/{quote(vhost, safe='')}")
        manage("PUT", f"permissions/{quote(vhost, safe='')}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
        self.behind_nginx(f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}")

        self.configure(rabbitmq={"vhost": vhost, "management_url": f"{self.proxy}/strips"})
        self.assertIn("turns %2F into /", self.refusal())
        self.call("relmq", "setup", config={"rabbitmq": {"management_url": self.proxy}})
        self.assertIn("turns %2F into /", self.call("relmq", "status"))

    def test_another_service(self):
        (self.folder / "secret").write_text("s3cret" * 8)
        self.call("relmq", "setup")
        self.serve(secret_file="secret")
        causes = self.behind_nginx(f"http://127.0.0.1:{self.port}")
        causes[f"{self.proxy}/keeps"] = "let a proxy remove its path prefix"

        urls = [*causes, f"{self.proxy}/strips/"]
        services = [{"name": f"s{n}", "url": url, "secret_file": "secret"} for n, url in enumerate(urls)]
        status = json.loads(self.call("relmq", "status", "--json", "service-down", config={"services": services},
                                      status=1))
        said = {problem["subject"]: problem["sentence"] for problem in status["problems"]}
        self.assertEqual(len(said), len(causes), said)
        for n, cause in enumerate(causes.values()):
            self.assertIn(cause, said[f"s{n}"])
            self.assertNotIn("...", said[f"s{n}"])

    def test_init_refuses_a_variable_in_a_url(self):
        for password in "$DB_PASSWORD", "${DB_PASSWORD}":
            said = self.call("relmq", "init", "--offline", "--config", "made.json",
                             f"mysql://app:{password}@127.0.0.1:{self.dead_port}/shop", status=2)
            self.assertIn("mysql address: relmq does not replace $", said)
