"""Serves the working directory, and prints the body of each POST: web.py ADDRESS PORT"""

import sys
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer


class Handler(SimpleHTTPRequestHandler):
    def do_POST(self) -> None:
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(204)
        self.end_headers()


ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
