#!/usr/bin/python3
"""Commits rows to PostgreSQL, and prints each commit that the server acknowledged.

    commits.py URL [URL...]

One thread per URL inserts a row into the table `commits` about 20 times a second, and reconnects after any error.
Each line is `KEY START_MS END_MS TIMELINE`, with Unix times. Errors go to stderr. The program exits when stdin closes.
It needs Debian's psycopg2, which `scripts/setup patroni` installs.
"""

import contextlib
import select
import sys
import threading
import time
import uuid
from collections.abc import Iterator

import psycopg2
from psycopg2.extensions import POLL_OK, POLL_READ
from psycopg2.extensions import connection as Connection

INTERVAL_S = 0.05
RECONNECT_DELAY_S = 0.1
TIMEOUT_S = 2

CREATE = "CREATE TABLE IF NOT EXISTS commits (key text PRIMARY KEY)"
INSERT = "INSERT INTO commits VALUES (%s) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"

stopping = threading.Event()
output_lock = threading.Lock()


def wait(connection: Connection) -> None:
    """Waits for the pending operation.

    A timeout must not cancel the statement: PostgreSQL reports success for a commit whose wait for a standby was
    cancelled.
    """
    deadline = time.monotonic() + TIMEOUT_S
    while (state := connection.poll()) != POLL_OK:
        readers, writers = ([connection], []) if state == POLL_READ else ([], [connection])
        remaining_s = deadline - time.monotonic()
        if remaining_s <= 0 or not any(select.select(readers, writers, [], remaining_s)):
            raise TimeoutError(f"no response within {TIMEOUT_S} s")


def commits(url: str) -> Iterator[str]:
    """Connects, and yields a line for each commit until the first error."""
    # An asynchronous connection never blocks, and runs each statement in its own transaction.
    connection = psycopg2.connect(url, async_=True, tcp_user_timeout=TIMEOUT_S * 1000)
    with contextlib.closing(connection):
        wait(connection)
        cursor = connection.cursor()
        cursor.execute(CREATE)
        wait(connection)
        while not stopping.is_set():
            key = uuid.uuid4().hex
            start = time.time()
            cursor.execute(INSERT, [key])
            wait(connection)
            end = time.time()
            [(timeline,)] = cursor.fetchall()
            yield f"{key} {int(start * 1000)} {int(end * 1000)} {timeline}"
            stopping.wait(INTERVAL_S - (end - start))


def run(url: str) -> None:
    last_error = None
    while not stopping.is_set():
        try:
            for line in commits(url):
                with output_lock:
                    print(line, flush=True)
                last_error = None
        except (psycopg2.Error, TimeoutError) as error:
            message = " ".join(str(error).split())
            if message != last_error:
                with output_lock:
                    print(f"{threading.current_thread().name}: {message}", file=sys.stderr)
            last_error = message
            stopping.wait(RECONNECT_DELAY_S)


def main() -> None:
    urls = sys.argv[1:]
    if not urls:
        sys.exit(__doc__)
    for number, url in enumerate(urls, start=1):
        threading.Thread(target=run, args=[url], name=f"URL {number}").start()
    try:
        sys.stdin.read()
    finally:
        # The threads finish their statements, so every acknowledged commit is printed.
        stopping.set()


if __name__ == "__main__":
    main()
