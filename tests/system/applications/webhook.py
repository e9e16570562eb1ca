"""webhook.py ADDRESS LEDGER: the outside system that Celery's tasks call. Prints its URL."""

import http.server
import socketserver
import sys
import time


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        if item := self.rfile.read(int(self.headers["Content-Length"])).decode():
            with open(sys.argv[2], "a") as ledger:
                ledger.write(f"{time.time():.3f} webhook done {item}\n")
        self.send_response_only(204)
        self.end_headers()


class Server(socketserver.ThreadingTCPServer):
    request_queue_size = 128


server = Server((sys.argv[1], 0), Handler)
print("http://%s:%d/" % server.server_address, flush=True)
server.serve_forever()
