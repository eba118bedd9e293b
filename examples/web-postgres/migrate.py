"""The release command: applies each new file in migrations/ in its own transaction."""

from pathlib import Path

from services import transaction

if __name__ == "__main__":
    with transaction() as db:
        db.execute("CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)")
    for file in sorted((Path(__file__).parent / "migrations").glob("*.sql")):
        with transaction() as db:
            db.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", (file.name,))
            if db.rowcount == 1:
                print(f"applying {file.name}")
                db.execute(file.read_text())
