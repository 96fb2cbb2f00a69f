-- Domains whose rules change after rows were written, and columns that become one.
CREATE DOMAIN dpos AS int;
CREATE TABLE td (k int PRIMARY KEY, v dpos, w int);
INSERT INTO td VALUES (1, -1, 1), (2, 2, 2);
ALTER DOMAIN dpos ADD CONSTRAINT pos CHECK (VALUE > 0);
ALTER DOMAIN dpos ADD CONSTRAINT pos CHECK (VALUE > 0) NOT VALID;
SELECT v, v + 1 FROM td ORDER BY k;
SELECT v::dpos, t.v::dpos + 1 FROM td t ORDER BY k;
SELECT w::dpos FROM td ORDER BY k;
SELECT (v + 0)::dpos FROM td ORDER BY k;
SELECT (-1)::dpos;
INSERT INTO td VALUES (3, -5, 3);
UPDATE td SET w = 5 WHERE k = 1;
UPDATE td SET w = 6, v = v WHERE k = 1 RETURNING v;
UPDATE td SET v = v - 1 WHERE k = 1;
INSERT INTO td VALUES (1, 1, 1) ON CONFLICT (k) DO UPDATE SET w = 7 RETURNING *;
ALTER DOMAIN dpos VALIDATE CONSTRAINT pos;
COPY td FROM STDIN;
4	4	4
5	-5	5
\.
COPY td (k, v) FROM STDIN (FORMAT csv);
4,-4
\.
ALTER DOMAIN dpos RENAME CONSTRAINT pos TO above;
ALTER DOMAIN dpos RENAME CONSTRAINT nix TO above;
ALTER DOMAIN dpos RENAME CONSTRAINT above TO above;
INSERT INTO td VALUES (3, -5, 3);
CREATE DOMAIN must AS int NOT NULL;
CREATE TABLE tm (k int PRIMARY KEY, m must);
COPY tm FROM STDIN;
1	\N
\.
CREATE TABLE ty (k int PRIMARY KEY, a int, b text, c int);
INSERT INTO ty VALUES (1, 1, '3', NULL);
ALTER TABLE ty ALTER a TYPE dpos;
ALTER TABLE ty ALTER b TYPE dpos;
ALTER TABLE ty ALTER b TYPE dpos USING b::int - 5;
ALTER TABLE ty ALTER b TYPE dpos USING b::int;
ALTER TABLE ty ALTER c TYPE must;
INSERT INTO ty VALUES (2, -1, 2);
INSERT INTO ty VALUES (2, 1, -2);
SELECT *, b + 1 AS more FROM ty;
SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 'ty'::regclass AND attnum > 0 ORDER BY attnum;
ALTER TABLE ty ALTER a TYPE bigint;
INSERT INTO ty VALUES (2, -1, 2);
DROP TABLE td, tm, ty;
DROP DOMAIN dpos, must;

-- A type's name as a function is a cast where the value has that type already.
SELECT int8(inet '10.0.0.5' - inet '10.0.0.1'), int8(5::bigint), int4(7), float8(1.5::float8), date(date '2024-01-01'), text('a'::text);
