"""The nightly job: records how many notes and words there are."""

from services import transaction

if __name__ == "__main__":
    with transaction() as db:
        db.execute(
            "INSERT INTO reports (notes, words) SELECT count(*), coalesce(sum(words), 0) FROM notes"
            " RETURNING notes, words"
        )
        [(notes, words)] = db.fetchall()
    print(f"{notes} notes, {words} words")
