"""listener.py ADDRESS: prints the notifications that are posted to port 19001."""
import http.server, sys


class Listener(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers['Content-Length'])).decode(), flush=True)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


http.server.HTTPServer((sys.argv[1], 19001), Listener).serve_forever()
