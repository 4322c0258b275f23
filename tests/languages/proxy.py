"""Stands between the consumer and the shop. It notes the shop's answers, and can keep one from the consumer."""
import http.client
import http.server
import json
import threading

from examples.stage import PATIENCE_S


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, shop):
        super().__init__(("127.0.0.1", 0), Call)
        self.shop = shop
        self.accepted = []  # the body of each call that the shop answered with 2xx and JSON
        self.withheld = {}  # item -> an event; the next such answer waits for it, and is then dropped
        threading.Thread(target=self.serve_forever, daemon=True).start()
        shop.stage.cleanup.callback(self.server_close)
        shop.stage.cleanup.callback(self.shutdown)


class Call(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            status, content_type, text = self.server.shop.post(self.path, body, dict(self.headers))
        except (OSError, http.client.HTTPException):
            return  # the connection ends without an answer, as the shop's did
        if status < 300 and content_type.startswith("application/json"):
            price = json.loads(body)
            drop = self.server.withheld.pop(price["item"], None)
            self.server.accepted.append(price)
            if drop:
                drop.wait(PATIENCE_S)
                return
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass
