-- A server that uses many features.
\set ON_ERROR_STOP 1
ALTER SYSTEM SET max_connections = 77;
ALTER SYSTEM SET work_mem = '7MB';
ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements, auto_explain;
ALTER SYSTEM SET log_line_prefix = 'it''s \ %m ';
CREATE ROLE "Odd ""role""" LOGIN PASSWORD 'reader' CONNECTION LIMIT 5 VALID UNTIL '2100-01-01';
CREATE ROLE tenant ROLE "Odd ""role""";
CREATE ROLE manager CREATEROLE;
GRANT tenant TO manager WITH ADMIN OPTION;
GRANT pg_monitor TO manager;
COMMENT ON ROLE tenant IS E'two\nlines';
ALTER ROLE app SET lock_timeout = '9s';
ALTER ROLE tenant SET search_path = billing, public;
ALTER ROLE tenant IN DATABASE app SET work_mem = '3MB';
ALTER DATABASE app SET timezone = 'Asia/Tokyo';
ALTER DATABASE postgres SET work_mem = '2MB';
\! mkdir "/pgdata/on fast"
CREATE TABLESPACE fast LOCATION '/pgdata/on fast';

DROP EXTENSION IF EXISTS earthdistance;
CREATE EXTENSION IF NOT EXISTS cube;
CREATE EXTENSION pgcrypto;
CREATE SCHEMA billing AUTHORIZATION manager;
ALTER DEFAULT PRIVILEGES IN SCHEMA billing GRANT SELECT ON TABLES TO tenant;
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE docs (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, owner text, mood mood, n positive, small real,
    large float8, amount numeric, at timestamptz, body bytea, tags text[], doc jsonb, place cube) TABLESPACE fast;
INSERT INTO docs VALUES
    (DEFAULT, E'😀 \\.\n\\.\r\n', 'ok', 1, 1234567.875, 0.1 + 1e-17, 'NaN', '2024-03-31 02:30+02', '\x00ff', '{a,NULL}', '{"a": 1.10}', '(1,2)'),
    (DEFAULT, NULL, NULL, NULL, '-0', 'Infinity', 1e-40, 'infinity', convert_to(repeat('x', 9000000), 'UTF8'), NULL, NULL, NULL);
ALTER TABLE docs ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON docs FOR SELECT TO tenant, "Odd ""role""" USING (owner = current_user);
GRANT SELECT (owner), INSERT ON docs TO tenant;
CREATE TABLE statements (line text);
INSERT INTO statements VALUES ('DROP DATABASE postgres;'), ('CREATE ROLE app;'), ('-- Databases'), ('CREATE POLICY a ON b.c TO d;'),
    ($$SELECT pg_catalog.set_config('search_path', '', false);$$);
CREATE FUNCTION inner_part(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT n + 1';
CREATE FUNCTION outer_part(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN inner_part(n); END';
CREATE TABLE billing.items (n int, next int GENERATED ALWAYS AS (outer_part(n)) STORED) PARTITION BY RANGE (n);
CREATE UNLOGGED TABLE billing.rest PARTITION OF billing.items DEFAULT;
INSERT INTO billing.items SELECT generate_series(1, 1000);
CREATE MATERIALIZED VIEW totals AS SELECT sum(next) FROM billing.items;
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'closed'; END $$;
CREATE TRIGGER closed BEFORE INSERT ON statements FOR EACH ROW EXECUTE FUNCTION refuse();
SELECT lo_from_bytea(4242, 'large object');

CREATE DATABASE "queue 'b'" OWNER manager TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C';
REVOKE CONNECT ON DATABASE "queue 'b'" FROM PUBLIC;
\connect "queue 'b'"
SET client_encoding = 'UTF8';
CREATE TABLE jobs AS SELECT 'größe' AS name;
ALTER DATABASE "queue 'b'" SET default_transaction_read_only = on;
\connect postgres
CREATE TABLE notes AS SELECT 1 AS n;
\connect template1
CREATE TABLE inherited (n int);
