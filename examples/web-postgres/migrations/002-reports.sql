CREATE TABLE reports (
    created timestamptz NOT NULL DEFAULT now(),
    notes bigint NOT NULL,
    words bigint NOT NULL
);
