"""A stand-in for a proxy that splits reads from writes: a SELECT outside a transaction goes to the replica.

Both servers get the client's login, so the account must have no password."""

import socket

from tests.integration.interceptor import Statements

CLIENT_DEPRECATE_EOF = 1 << 24  # Oracle's client asks for results without an EOF packet behind the columns


def read_packet(stream):
    head = stream.read(4)
    return head + stream.read(int.from_bytes(head[:3], "little")) if len(head) == 4 else b""


class Splitter(Statements):
    def __init__(self, primary_port, replica_port):
        super().__init__(primary_port)
        self.replica_port, self.splits = replica_port, True

    def _requests(self, link, stream):
        in_transaction, flags = False, None
        with socket.create_connection(("127.0.0.1", self.replica_port)) as replica, replica.makefile("rb") as answers:
            read_packet(answers)  # the greeting
            while packet := read_packet(stream):
                if flags is None:
                    flags = int.from_bytes(packet[4:8], "little")
                text = packet[5:] if packet[3:5] == b"\x00\x03" else b""
                in_transaction = text.startswith(b"START") or in_transaction and text not in (b"COMMIT", b"ROLLBACK")
                if self.splits and text.startswith(b"SELECT") and not in_transaction:
                    replica.sendall(packet)
                    link.answer(self._result(answers, 1 if flags & CLIENT_DEPRECATE_EOF else 2))
                    continue
                if self.splits and packet[3] != 0:  # a packet of the login
                    replica.sendall(packet)
                    read_packet(answers)
                link.server.sendall(packet)

    @staticmethod
    def _result(answers, eofs):
        """An error, or columns and rows up to the last of `eofs` EOF packets."""
        packets = [read_packet(answers)]
        while packets[-1][4:5] not in (b"\xff", b"") and sum(p[4] == 0xfe and len(p) < 13 for p in packets) < eofs:
            packets.append(read_packet(answers))
        return b"".join(packets)
