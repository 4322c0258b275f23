"""Stands between a shop and its database, and can take the database away from that shop alone."""
import contextlib
import select
import socket
import threading

CLIENT_SSL = 0x08  # in the second byte of the capabilities
TOO_MANY_CONNECTIONS = b"\xff" + (1040).to_bytes(2, "little") + b"Too many connections"


def without_tls(greeting):
    """The proxy must be able to read COMMIT. The capabilities follow the version and 13 further bytes."""
    changed = bytearray(greeting)
    changed[greeting.index(0, 5) + 15] &= ~CLIENT_SSL
    return changed


def cut(connection):
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


class DatabaseProxy:
    def __init__(self, stage, database_port):
        self.database_port = database_port
        self.is_full = False  # answers each new connection as a server does that has too many
        self.at_commit = None  # "before" or "after": the next COMMIT loses its connection, before or after it runs
        self.clients = set()
        # This socket never listens. It keeps the port free while the listener is closed.
        reserved = stage.cleanup.enter_context(self.bound(0))
        self.port = reserved.getsockname()[1]
        self.open()
        stage.cleanup.callback(self.close)

    @staticmethod
    def bound(port):
        new = socket.socket()
        new.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        new.bind(("127.0.0.1", port))
        return new

    def open(self):
        self.listener = self.bound(self.port)
        self.listener.listen(100)
        self.acceptor = threading.Thread(target=self.accept, daemon=True)
        self.acceptor.start()

    def close(self):
        cut(self.listener)
        self.acceptor.join()
        self.listener.close()
        self.cut_all()

    def cut_all(self):
        for client in list(self.clients):
            cut(client)

    @contextlib.contextmanager
    def down(self):
        """Ends all connections, and refuses new ones."""
        self.close()
        try:
            yield
        finally:
            self.open()

    @contextlib.contextmanager
    def full(self):
        self.is_full = True
        self.cut_all()
        try:
            yield
        finally:
            self.is_full = False

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                self.clients.add(client)
                threading.Thread(target=self.serve, args=[client], daemon=True).start()

    def serve(self, client):
        with client, contextlib.suppress(OSError):
            if self.is_full:
                client.sendall(len(TOO_MANY_CONNECTIONS).to_bytes(4, "little") + TOO_MANY_CONNECTIONS)
            else:
                with socket.create_connection(("127.0.0.1", self.database_port)) as server:
                    self.forward(client, server)
        self.clients.discard(client)

    def forward(self, client, server):
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.sendall(without_tls(server.recv(65536)))

        while True:
            [source, *_], _, _ = select.select([client, server], [], [])
            data = source.recv(65536)
            if not data:
                return

            is_commit = source is client and data[5:].lstrip(b"\0\1").upper().startswith(b"COMMIT")
            if is_commit and self.at_commit:
                moment, self.at_commit = self.at_commit, None
                if moment == "after":
                    server.sendall(data)
                    server.recv(65536)
                return
            (server if source is client else client).sendall(data)
