"""The HTTP API: stores notes in PostgreSQL and queues them for the worker."""

import os

from flask import Flask, request
from services import QUEUE, queue, transaction

app = Flask(__name__)


@app.get("/healthz")
def health() -> dict[str, str]:
    """Report this process only: restarting it does not fix a database outage."""
    return {"version": os.environ["VERSION"]}


@app.get("/notes")
def list_notes() -> dict[str, dict[str, object]]:
    """Return all notes by title."""
    with transaction() as db:
        db.execute("SELECT title, body, words FROM notes")
        return {title: {"body": body, "words": words} for title, body, words in db}


@app.put("/notes/<title>")
def save_note(title: str) -> tuple[str, int]:
    """Create or replace a note. The request is safe to retry."""
    with transaction() as db:
        db.execute(
            "INSERT INTO notes (title, body) VALUES (%s, %s)"
            " ON CONFLICT (title) DO UPDATE SET body = excluded.body, words = NULL",
            (title, request.get_data(as_text=True)),
        )
    queue.rpush(QUEUE, title)
    return "", 204
