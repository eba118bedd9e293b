"""The background worker: counts the words of each queued note."""

import logging
import signal
import sys
import time

import psycopg2
import redis
from services import QUEUE, queue, transaction

log = logging.getLogger("worker")


def count_next_note() -> None:
    """Process one note. It stays in the queue until the result is committed, so a crash loses nothing."""
    title = queue.blmove(QUEUE, QUEUE, timeout=5)
    if not isinstance(title, str):  # The wait timed out.
        return
    with transaction() as db:
        db.execute("SELECT body FROM notes WHERE title = %s FOR UPDATE", (title,))
        for (body,) in db.fetchall():
            db.execute("UPDATE notes SET words = %s WHERE title = %s", (len(body.split()), title))
    queue.lrem(QUEUE, 1, title)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    while True:
        try:
            count_next_note()
        except (psycopg2.OperationalError, psycopg2.InterfaceError, redis.RedisError) as error:
            log.warning("retrying in one second: %s", error)
            time.sleep(1)
