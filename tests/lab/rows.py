"""The app of `make disaster` and `make problems`. It stores numbered rows in DATABASE_URL, or in SQLite on its volume.

`POST /` creates the table, `PUT /N` stores row N, and `GET /rows` lists the rows. Like a real app with an installer, it
is healthy and responds even if its database is empty.

The variable FAULT, or the file /tmp/fault or /data/fault, makes it misbehave: see `Handler.reply`.
"""

import contextlib
import http.server
import itertools
import json
import os
import pathlib
import sqlite3
import subprocess
import time
import urllib.parse

import psycopg2

URL = urllib.parse.urlsplit(os.environ.get("DATABASE_URL", "sqlite:"))
REQUESTS = itertools.count()


def fault():
    for path in ["/data/fault", "/tmp/fault"]:
        with contextlib.suppress(FileNotFoundError):
            return pathlib.Path(path).read_text().strip()
    return os.environ.get("FAULT")


def query(sql):
    if URL.scheme == "mysql":
        client = ["mariadb", "--batch", "--skip-column-names", "--skip-ssl", "--connect-timeout=3"]
        client += ["--host", URL.hostname, "--user", URL.username, "--execute", sql, URL.path[1:]]
        env = os.environ | {"MYSQL_PWD": urllib.parse.unquote(URL.password)}
        return [int(word) for word in subprocess.check_output(client, env=env, timeout=10).split()]
    if URL.scheme == "sqlite":
        connection = sqlite3.connect("/data/rows.db")
    else:
        connection = psycopg2.connect(URL.geturl(), connect_timeout=3)
    with contextlib.closing(connection), connection:
        cursor = connection.cursor()
        cursor.execute(sql)
        return [row[0] for row in cursor] if cursor.description else []


def rows():
    tables = "sqlite_master WHERE name" if URL.scheme == "sqlite" else "information_schema.tables WHERE table_name"
    is_installed = query(f"SELECT count(*) FROM {tables} = 'written'") == [1]
    return query("SELECT n FROM written") if is_installed else []


class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, value):
        status = 200
        match fault(), self.path == "/health":
            case ("unhealthy", _) | ("errors", False):
                status = 500
            case "some-errors", False if next(REQUESTS) % 2:
                status = 500
            case "hang", False:
                time.sleep(60)
            case "disconnect", False:
                return
            case "crash", _:
                os._exit(1)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_POST(self):
        self.reply(query("CREATE TABLE IF NOT EXISTS written (n bigint)"))

    def do_PUT(self):
        self.reply(query(f"INSERT INTO written VALUES ({int(self.path[1:])})"))

    def do_GET(self):
        self.reply(rows() if self.path == "/rows" else None)

    def log_message(self, *args):
        pass


http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
