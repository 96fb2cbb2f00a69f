-- The definitions of temporary relations stay bound to the permanent objects that they name.
CREATE SEQUENCE s;
CREATE FUNCTION f(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT n + 1';
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE base (id int PRIMARY KEY, a int, b int);
INSERT INTO base VALUES (1, 10, 20);
CREATE TEMP TABLE t (n bigint DEFAULT nextval('s'), m int DEFAULT f(1) CHECK (f(m) < 100), k text DEFAULT 'glad'::mood::text);
CREATE INDEX ON t (f(m));
CREATE TEMP VIEW v AS SELECT a, f(b) FROM base;
CREATE TEMP VIEW w AS SELECT * FROM v;

-- Each is renamed, and a namesake takes its place.
ALTER SEQUENCE s RENAME TO s2;
CREATE SEQUENCE s START 1000;
ALTER FUNCTION f RENAME TO f2;
CREATE FUNCTION f(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT n + 1000';
ALTER TYPE mood RENAME TO mood2;
ALTER TABLE base RENAME TO base2;
CREATE TABLE base (id int PRIMARY KEY, a int, b int);
INSERT INTO t DEFAULT VALUES RETURNING *;
SELECT m FROM t WHERE f2(m) = 3;
SELECT m FROM t WHERE f(m) = 3;
SELECT * FROM w;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 't'::regclass AND adnum = 1;

-- Another session swaps two columns, and renames the sequence again.
--@ session b
ALTER TABLE base2 RENAME a TO c;
ALTER TABLE base2 RENAME b TO a;
ALTER TABLE base2 RENAME c TO b;
ALTER SEQUENCE s2 RENAME TO s3;
--@ session a
SELECT * FROM w;
INSERT INTO t DEFAULT VALUES RETURNING *;

-- A later definition keeps what has been followed, and ROLLBACK undoes it.
BEGIN;
ALTER SEQUENCE s3 RENAME TO s4;
ALTER SEQUENCE s RENAME TO s3;
ALTER TABLE t ADD COLUMN o int;
INSERT INTO t DEFAULT VALUES RETURNING *;
ROLLBACK;
INSERT INTO t DEFAULT VALUES RETURNING *;
SELECT * FROM w;

-- What they need is dropped only with them.
DROP SEQUENCE s3;
DROP FUNCTION f2;
DROP TYPE mood2;
DROP TABLE base2;
ALTER TABLE base2 DROP COLUMN b;
ALTER TABLE base2 ALTER COLUMN b TYPE text;
DROP SEQUENCE s;
DROP TABLE base;
DROP SEQUENCE s3 CASCADE;
DROP TYPE mood2 CASCADE;
INSERT INTO t DEFAULT VALUES RETURNING *;
BEGIN;
ALTER TABLE base2 DROP COLUMN b CASCADE;
SELECT to_regclass('v'), to_regclass('w');
ROLLBACK;
SELECT * FROM w;
DROP TABLE base2, t CASCADE;
SELECT to_regclass('v'), to_regclass('w');
DROP FUNCTION f2;

-- A session does not know the temporary relations of another. These fail rather than use a namesake.
CREATE SEQUENCE s;
CREATE TABLE base (id int PRIMARY KEY, a int);
CREATE TEMP TABLE t (n bigint DEFAULT nextval('s'), m int);
CREATE TEMP VIEW v AS SELECT a FROM base;
--@ session b
--@ differs: another session's temporary relations do not prevent it
DROP SEQUENCE s;
CREATE SEQUENCE IF NOT EXISTS s START 1000;
--@ differs: another session's temporary relations do not prevent it
ALTER TABLE base ALTER COLUMN a TYPE text;
--@ session a
CREATE TEMP TABLE later (id int);
--@ differs: the sequence has been dropped
INSERT INTO t DEFAULT VALUES;
--@ differs: the column has another type
SELECT * FROM v;
ALTER TABLE t ALTER n DROP DEFAULT;
INSERT INTO t (m) VALUES (1) RETURNING *;
DROP VIEW v;
DROP TABLE t, later;
-- A domain's new rule holds for the rows of temporary tables.
CREATE DOMAIN amount AS int;
CREATE TEMP TABLE amounts (v amount);
INSERT INTO amounts VALUES (-1), (NULL);
ALTER DOMAIN amount ADD CONSTRAINT positive CHECK (VALUE > 0);
ALTER DOMAIN amount SET NOT NULL;
INSERT INTO amounts VALUES (-2);
DELETE FROM amounts;
ALTER DOMAIN amount ADD CONSTRAINT positive CHECK (VALUE > 0);
INSERT INTO amounts VALUES (-3);
ALTER DOMAIN amount DROP CONSTRAINT positive;
INSERT INTO amounts VALUES (-4) RETURNING *;
DROP TABLE amounts;
CREATE TYPE pair AS (x int, y int);
CREATE TEMP TABLE pairs (p pair);
--@ differs: a column uses the type
ALTER TYPE pair RENAME ATTRIBUTE x TO z;
--@ differs: a column uses the type
ALTER TYPE pair ADD ATTRIBUTE w int;
--@ differs: a column uses the type
ALTER TYPE pair DROP ATTRIBUTE y;
DROP TABLE pairs;
