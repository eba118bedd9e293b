"""Connections to PostgreSQL and Redis."""

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager

import psycopg2
import psycopg2.extensions
import redis

# The Redis list that holds the titles of notes whose words must be counted.
QUEUE = "notes-to-count"

queue = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_connect_timeout=5)


@contextmanager
def transaction() -> Iterator[psycopg2.extensions.cursor]:
    """Connect to the database, and commit when the block ends."""
    connection = psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=5)
    with closing(connection), connection, connection.cursor() as cursor:
        yield cursor
