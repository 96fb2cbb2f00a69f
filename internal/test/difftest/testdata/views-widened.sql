-- A view knows the columns that its tables had when it was made, whatever they get later.
CREATE TABLE a (id int PRIMARY KEY, x int);
CREATE TABLE b (id int PRIMARY KEY, y int);
INSERT INTO a VALUES (1, 10);
INSERT INTO b VALUES (1, 20);
CREATE VIEW named AS SELECT * FROM (a CROSS JOIN b) j (p, q, r, s);
CREATE VIEW begun AS SELECT * FROM (a JOIN b USING (id)) j (p);
CREATE VIEW renamed AS SELECT * FROM a AS one (first), b AS two (second);
CREATE VIEW whole AS SELECT a AS t FROM a;
CREATE VIEW simple AS SELECT * FROM a AS one (first);
CREATE MATERIALIZED VIEW stored AS SELECT * FROM (a CROSS JOIN b) j (p, q, r, s);
ALTER TABLE a ADD COLUMN y int DEFAULT 77;
ALTER TABLE a ADD COLUMN first int DEFAULT 78;
ALTER TABLE a ADD COLUMN a int DEFAULT 79;
SELECT * FROM named;
SELECT * FROM begun;
SELECT * FROM renamed;
SELECT t::text FROM whole;
SELECT * FROM simple;
REFRESH MATERIALIZED VIEW stored;
SELECT * FROM stored;
INSERT INTO simple VALUES (2, 5);
UPDATE simple SET x = 6 WHERE first = 2;
SELECT * FROM a ORDER BY id;
DROP VIEW whole;
ALTER TABLE a DROP COLUMN y;
SELECT * FROM named ORDER BY p;
CREATE OR REPLACE VIEW simple AS SELECT id AS first, x, a FROM a;
SELECT * FROM simple ORDER BY first;
ALTER TABLE a DROP COLUMN x;

-- What is dropped leaves the names of the others as they were.
CREATE TABLE f (id int PRIMARY KEY, gone int, kept int);
INSERT INTO f VALUES (1, 2, 3);
CREATE VIEW third AS SELECT z FROM f AS q (x, y, z);
CREATE VIEW fourth AS SELECT r FROM (f CROSS JOIN b) j (p, q, r, s, t);
ALTER TABLE f DROP COLUMN gone;
SELECT * FROM third;
SELECT * FROM fourth;

-- Options of views are true or false.
CREATE VIEW wrong WITH (security_barrier = 100) AS SELECT 1;
CREATE VIEW wrong WITH (security_invoker = maybe) AS SELECT 1;

-- Over a materialized view without rows others can be made, without theirs.
CREATE MATERIALIZED VIEW empty AS SELECT id FROM b WITH NO DATA;
CREATE MATERIALIZED VIEW above AS SELECT id FROM empty WITH NO DATA;
CREATE VIEW beside AS SELECT id FROM empty;
SELECT * FROM beside;
REFRESH MATERIALIZED VIEW above;
REFRESH MATERIALIZED VIEW empty;
REFRESH MATERIALIZED VIEW above;
SELECT * FROM above;

-- One name for one constraint of a table.
CREATE TABLE c (v int CONSTRAINT positive CHECK (v > 0));
ALTER TABLE c ADD CONSTRAINT positive UNIQUE (v);
CREATE TABLE d (v int CONSTRAINT d_v_key CHECK (v > 0), UNIQUE (v));
SELECT conname FROM pg_constraint WHERE conrelid = 'd'::regclass ORDER BY 1;

-- A type that a temporary table has.
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE DOMAIN short AS text;
CREATE TEMP TABLE felt (id int, m mood, s short);
DROP TYPE mood;
DROP DOMAIN short;
DROP TYPE mood CASCADE;
DROP DOMAIN short CASCADE;
SELECT * FROM felt;
INSERT INTO felt VALUES (1);
DROP TABLE felt;
