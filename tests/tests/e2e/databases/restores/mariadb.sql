-- A server that uses many features. MySQL skips the statements in `M!` comments.
SET NAMES utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO';
ALTER DATABASE app CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci;
CREATE TABLE kinds (id INT AUTO_INCREMENT PRIMARY KEY, small FLOAT, fixed FLOAT(10, 2), large DOUBLE, amount DECIMAL(65, 30),
    big BIGINT UNSIGNED, bits BIT(64), choice ENUM('2', '1'), flags SET('a', 'b'), born YEAR, day DATE, span TIME(6),
    at TIMESTAMP(6) NULL, note TEXT, old VARCHAR(9) CHARACTER SET latin1, wide CHAR(4) CHARACTER SET utf16, raw VARBINARY(9),
    doc JSON, place GEOMETRY, twice INT AS (born * 2) STORED, `odd ``'name` INT INVISIBLE DEFAULT 3);
INSERT INTO kinds VALUES
    (0, 1234567.875, 12345678.91, 0.1e0 + 0.2e0, 1e-30, 18446744073709551615, ~0, '1', 'a,b', 0, '0000-00-00', '-838:59:59',
        '2024-10-27 00:30:00.000001', '😀\r\n\0\\''";\n-- Dump completed', 'größe', '😀', x'e027ff5c00', '{"a": [1.5, "😀"]}',
        ST_GeomFromText('POINT(1 2)', 4326), DEFAULT),
    (7, 3.402823466e38, 0, 4.9e-324, 0, 0, 0, 'invalid', '', 2155, '2024-02-00', 0, NULL, '', '', '', '', 'null', NULL, DEFAULT);
INSERT INTO kinds (id, small, `odd ``'name`) VALUES (8, 1.17549e-38, 4), (90, NULL, 5);
DELETE FROM kinds WHERE id = 90;
CREATE TABLE files (first LONGBLOB, second LONGBLOB);
INSERT INTO files VALUES (REPEAT(CHAR(0), 9500000), REPEAT('''', 9500000));
CREATE TABLE Files (kind INT, note TEXT, FOREIGN KEY (kind) REFERENCES kinds (id));
INSERT INTO Files WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT 7, REPEAT(i, 2000) FROM n;
CREATE TABLE plain (n INT) ENGINE MyISAM;
INSERT INTO plain VALUES (1), (1);
CREATE TRIGGER doubled BEFORE INSERT ON plain FOR EACH ROW SET NEW.n = NEW.n * 2;
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM plain;
CREATE PROCEDURE report() SELECT /* kept */ '😀';

CREATE DATABASE `-queue (b)` CHARACTER SET latin1 COLLATE latin1_bin;
CREATE TABLE `-queue (b)`.jobs AS SELECT 1 AS id;
CREATE ROLE readers;
GRANT SELECT ON app.* TO readers;
CREATE USER reporter@'%' IDENTIFIED BY 'reader' WITH MAX_USER_CONNECTIONS 4;
GRANT readers TO reporter@'%';
GRANT UPDATE (note) ON kinds TO reporter@'%';
GRANT EXECUTE ON PROCEDURE report TO reporter@'%';
CREATE TABLE gone (n INT);
GRANT SELECT ON gone TO reporter@'%';
DROP TABLE gone;
ALTER USER app@'%' WITH MAX_USER_CONNECTIONS 90;
CREATE FUNCTION answer() RETURNS INT DETERMINISTIC RETURN 42;
CREATE VIEW `-queue (b)`.summary AS SELECT app.answer() AS answer, COUNT(*) AS n FROM app.kinds;

/*M! SET DEFAULT ROLE readers FOR reporter@'%' */;
/*M! CREATE SEQUENCE tickets START 100 */;
/*M! CREATE TABLE hosts (n INT DEFAULT NEXTVAL(tickets), address INET6, id UUID) */;
/*M! INSERT INTO hosts (address, id) VALUES ('::1', '123e4567-e89b-12d3-a456-426614174000') */;
/*M! CREATE TABLE prices (id INT PRIMARY KEY, price FLOAT) WITH SYSTEM VERSIONING */;
/*M! CREATE TABLE rates (id INT PRIMARY KEY, rate INT, since TIMESTAMP(6) AS ROW START, until TIMESTAMP(6) AS ROW END,
    PERIOD FOR SYSTEM_TIME (since, until)) WITH SYSTEM VERSIONING */;
/*M! INSERT INTO prices VALUES (1, 1), (2, 2) */;
/*M! INSERT INTO rates (id, rate) VALUES (1, 1) */;
/*M! UPDATE prices, rates SET price = 1234567.875, rate = 2 */;
/*M! DELETE FROM prices WHERE id = 2 */;
/*!80000 SET DEFAULT ROLE readers TO reporter@'%' */;
/*!80000 SET PERSIST max_connections = 77, PERSIST sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES', PERSIST long_query_time = 1.5 */;
