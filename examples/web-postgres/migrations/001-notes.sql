CREATE TABLE notes (
    title text PRIMARY KEY,
    body text NOT NULL,
    words integer
);
