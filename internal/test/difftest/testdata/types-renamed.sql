-- A transaction sees its own renames of labels and types, and stored definitions follow them.
CREATE TYPE e AS ENUM ('a', 'c', 'z');
CREATE TYPE pair AS (m e, s text);
CREATE DOMAIN d AS e DEFAULT 'a' CHECK (VALUE <> 'c');
CREATE TABLE t (id int PRIMARY KEY, m e DEFAULT 'a', ms e[] DEFAULT '{a,c}', p pair DEFAULT '(a,a)', dm d,
  g bool GENERATED ALWAYS AS (m = 'a') STORED, note text DEFAULT 'a', CHECK (m <> 'c' OR id < 100));
CREATE INDEX ON t (id) WHERE m = 'a';
CREATE TABLE k (m e PRIMARY KEY, u e UNIQUE);
CREATE TABLE child (id int PRIMARY KEY, m e REFERENCES k ON DELETE CASCADE);
INSERT INTO t (id, m) VALUES (1, 'a'), (2, 'c'), (3, 'z');
INSERT INTO k VALUES ('a', 'c'), ('c', 'a');
ALTER TABLE k ADD late e DEFAULT 'c';
CREATE VIEW v AS SELECT id, m, 'a' AS word, 'a'::e AS label FROM t WHERE m IN ('a', 'z') AND note = 'a';
CREATE VIEW w AS WITH unused AS (SELECT 'a'::e) SELECT id, CASE m WHEN 'a' THEN 'a' END AS x FROM v
  WHERE m = ANY ('{a,c}') AND m BETWEEN 'a' AND 'c' AND (m, 1) = ('a', 1) AND EXISTS (SELECT FROM k WHERE u = 'c' AND k.m = v.m);
CREATE VIEW forms AS SELECT m, ARRAY['a', 'c']::e[] AS l, ROW('a', 'a')::pair AS p, coalesce(NULL::e, 'c') AS c, 'a'::d::text AS d
  FROM (SELECT m FROM k WHERE false UNION SELECT 'a' UNION VALUES ('z'::e), ('c')) u WHERE nullif(m, 'c') IS NOT NULL;
CREATE MATERIALIZED VIEW mv AS SELECT id FROM t WHERE m = 'a' WITH NO DATA;
CREATE FUNCTION is_first(x e DEFAULT 'a') RETURNS bool RETURN x = 'a';
CREATE FUNCTION first_label() RETURNS e RETURN 'a'::e;
CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.note = 'saw ' || NEW.m; RETURN NEW; END $$;
CREATE TRIGGER mark BEFORE UPDATE ON t FOR EACH ROW WHEN (NEW.m = 'c') EXECUTE FUNCTION mark();
CREATE TEMP TABLE tmp (id int, m e DEFAULT 'a');
INSERT INTO tmp VALUES (1, 'a'), (2, 'c');
BEGIN;
ALTER TYPE e RENAME VALUE 'a' TO 'gone';
SELECT m FROM t WHERE id = 1;
SELECT 'a'::e;
ROLLBACK;
SELECT * FROM v;
BEGIN;
ALTER TYPE e RENAME VALUE 'a' TO 'b';
ALTER TYPE e RENAME VALUE 'c' TO 'a';
INSERT INTO t (id, m) VALUES (4, 'a');
INSERT INTO t (id) VALUES (105), (106) RETURNING *;
--@ params 7 | a | {a,b} | (b,b)
INSERT INTO t (id, m, ms, p) VALUES ($1, $2, $3, $4) RETURNING *;
COPY t (id, m) FROM STDIN;
8	a
9	b
\.
COPY (SELECT m, ms, p FROM t ORDER BY id) TO STDOUT;
UPDATE t SET m = m WHERE id < 3 RETURNING note;
SELECT id, m::text, to_json(p), ms::text, concat(m), enum_send(m), ROW(m) FROM t WHERE m = 'a' OR m::text = 'z';
SELECT id FROM t WHERE m = 'b';
SELECT id FROM t WHERE m = right(note, 1)::e;
SELECT m, count(*), array_agg(m), min(m) FROM t GROUP BY m ORDER BY m;
--@ binary
SELECT m FROM t WHERE id = 2;
SELECT enum_range(NULL::e), enum_first(NULL::e)::text, is_first(), is_first('a'), first_label();
SELECT * FROM k WHERE m = 'a';
SELECT * FROM k WHERE u = 'a';
INSERT INTO k VALUES ('a') ON CONFLICT (m) DO UPDATE SET late = 'b' RETURNING *;
INSERT INTO child VALUES (1, 'a'), (2, 'b');
INSERT INTO tmp VALUES (3, DEFAULT), (4, 'a');
SELECT * FROM v;
SELECT * FROM w;
SELECT * FROM forms;
ALTER TABLE child ADD n e DEFAULT 'a' CHECK (n <> 'b'), ADD s text DEFAULT 'a';
ALTER TABLE child ALTER s DROP DEFAULT, ALTER s TYPE e USING s::e;
CREATE UNIQUE INDEX ON child (n) WHERE m = 'a';
SAVEPOINT s;
ALTER TYPE e RENAME VALUE 'a' TO 'x';
SELECT * FROM child;
INSERT INTO t (id, m) VALUES (110, 'x');
ROLLBACK TO s;
ALTER TYPE e ADD VALUE 'c';
SELECT 'c'::e;
ROLLBACK TO s;
SELECT * FROM child;
--@ session b
SELECT * FROM t;
SELECT * FROM v WHERE m = 'a';
SELECT 'b'::e;
--@ session a
COMMIT;
SELECT * FROM tmp;
INSERT INTO t (id, m) SELECT id + 20, m FROM tmp;
--@ session b
SELECT * FROM t;
SELECT * FROM w;
SELECT * FROM child WHERE m = 'a';
REFRESH MATERIALIZED VIEW mv;
SELECT * FROM mv;
SELECT 'a'::d;
DO $$ DECLARE x e = 'z'; BEGIN ALTER TYPE e RENAME VALUE 'z' TO 'y'; INSERT INTO t (id, m, note) VALUES (30, 'y', x); END $$;
SELECT m, note FROM t WHERE id = 30;
-- The name of a type passes to another one.
CREATE FUNCTION named(x bool DEFAULT 'b'::e < 'a', y text DEFAULT ('(b,a)'::pair).s) RETURNS text RETURN concat(x, y, 'b'::e < 'a');
BEGIN;
ALTER TYPE e RENAME TO e_old;
CREATE TYPE e AS ENUM ('y', 'a', 'b');
ALTER TYPE pair RENAME TO pair_old;
CREATE TYPE pair AS (s text, m text);
SELECT id, pg_typeof(m), pg_typeof(p) FROM t WHERE m > 'b' AND p = '(b,a)'::pair_old;
UPDATE k SET late = 'y' WHERE m = 'a';
INSERT INTO child (id, m) VALUES (3, 'b');
DELETE FROM k WHERE m = 'a';
CREATE TABLE copied AS SELECT id, m, p FROM t;
SELECT udt_name FROM information_schema.columns WHERE table_name = 'copied' AND table_schema = current_schema;
ALTER TABLE copied ALTER m TYPE e USING m::text::e;
SELECT m, (p).s FROM copied ORDER BY m, id;
SELECT is_first(), first_label(), named();
COMMIT;
-- Types that are made and changed in one transaction.
BEGIN;
CREATE TYPE fresh AS ENUM ('p', 'q');
CREATE TABLE f (id int PRIMARY KEY, m fresh);
INSERT INTO f VALUES (1, 'p');
ALTER TYPE fresh RENAME VALUE 'p' TO 'r';
ALTER TYPE fresh RENAME VALUE 'q' TO 'p';
ALTER TYPE fresh RENAME TO stale;
INSERT INTO f VALUES (2, 'p');
SELECT * FROM f WHERE m >= 'r' ORDER BY m;
ALTER TYPE pair RENAME ATTRIBUTE s TO x;
ALTER TYPE pair RENAME ATTRIBUTE m TO s;
SELECT ('(1,2)'::pair).s, to_json(ROW(id, m)::pair) FROM f;
ALTER DOMAIN d DROP CONSTRAINT d_check;
ALTER DOMAIN d SET DEFAULT 'a';
INSERT INTO t (id) VALUES (40) RETURNING dm;
ROLLBACK;
SELECT ('(1,2)'::pair).s;
INSERT INTO t (id) VALUES (40) RETURNING dm;
