-- A generated column whose function reads the session has the writer's value, on every path of a write.
CREATE FUNCTION stamp(n int) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT current_setting('app.writer', true) || n $$;
CREATE FUNCTION is_router(n int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN current_user LIKE '%router'; END $$;
CREATE TABLE entry (id int PRIMARY KEY, n int, mark text GENERATED ALWAYS AS (stamp(n)) STORED, note text,
  routed bool GENERATED ALWAYS AS (is_router(n)) STORED, twice int GENERATED ALWAYS AS (2 * n) STORED);
CREATE INDEX ON entry (mark);
SET app.writer = 'a';
INSERT INTO entry (id, n) VALUES (1, 1) RETURNING *;
INSERT INTO entry (id, n) VALUES (0, 0);
--@ params -1 | 1
INSERT INTO entry (id, n) VALUES ($1, $2);
INSERT INTO entry VALUES (2, 2, DEFAULT), (3, NULL, DEFAULT);
INSERT INTO entry (id, n) SELECT i, i FROM generate_series(4, 3000) i;
COPY entry (id, n) FROM STDIN;
3001	1
\.
INSERT INTO entry VALUES (0, 0, 'forged');
UPDATE entry SET mark = 'forged' WHERE id = 1;
SET app.writer = 'b';
UPDATE entry SET note = 'kept' WHERE id = 1;
UPDATE entry SET n = 20 WHERE id = 2;
UPDATE entry SET n = n + 1 WHERE id > 2000;
UPDATE entry SET id = -id WHERE id BETWEEN 4 AND 6;
INSERT INTO entry (id, n) VALUES (8, 80), (3002, 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n;
INSERT INTO entry (id, n) VALUES (10, 0), (3004, 4) ON CONFLICT DO NOTHING;
INSERT INTO entry (id, n) SELECT id + 4000, n FROM entry WHERE id = 11;
MERGE INTO entry USING (VALUES (12), (3005)) v (id) ON entry.id = v.id
  WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED THEN INSERT (id, n) VALUES (v.id, 5);
SELECT * FROM entry WHERE id NOT BETWEEN 13 AND 3000 ORDER BY id;
SELECT id FROM entry WHERE mark = 'b20';
SET app.writer = 'c';
ALTER TABLE entry ALTER id TYPE numeric;
ALTER TABLE entry DROP CONSTRAINT entry_pkey, ADD PRIMARY KEY (id);
ALTER TABLE entry DROP CONSTRAINT entry_pkey;
ALTER TABLE entry ADD later text GENERATED ALWAYS AS (stamp(n)) STORED;
SELECT left(mark, 1), left(later, 1), routed, count(*) FROM entry GROUP BY 1, 2, 3;
CREATE TABLE retyped (id int PRIMARY KEY, n int, mark text GENERATED ALWAYS AS (stamp(n)) STORED);
INSERT INTO retyped VALUES (1, 1), (2, 2), (3, 3);
ALTER TABLE retyped ALTER mark TYPE varchar(5), ALTER id TYPE text;
ALTER TABLE retyped ALTER mark TYPE varchar(3);
TABLE retyped;
CREATE FUNCTION annotate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.note := 'seen'; RETURN NEW; END $$;
CREATE TRIGGER annotate BEFORE UPDATE ON entry FOR EACH ROW EXECUTE FUNCTION annotate();
UPDATE entry SET note = NULL WHERE id = 1;
SELECT * FROM entry WHERE id = 1;
CREATE TABLE spread (id int PRIMARY KEY, n int, mark text GENERATED ALWAYS AS (stamp(n)) STORED) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF spread FOR VALUES FROM (0) TO (10);
CREATE TABLE high PARTITION OF spread DEFAULT;
INSERT INTO spread VALUES (1, 1), (2, 2), (3, 3), (4, 4);
SET app.writer = 'd';
UPDATE spread SET n = 0 WHERE id = 1;
UPDATE spread SET id = 5 WHERE id = 2;
UPDATE spread SET id = 30, n = 30 WHERE id = 3;
TABLE spread;
-- UPDATE computes the columns that read an assigned one. Upserts, MERGE and tables with a BEFORE trigger compute all.
CREATE FUNCTION edition(n int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN 'first' || n; END $$;
CREATE TABLE timed (id int PRIMARY KEY, n int, note text, mark text GENERATED ALWAYS AS (stamp(n)) STORED, fixed text GENERATED ALWAYS AS (stamp(0)) STORED);
CREATE TABLE issued (id int PRIMARY KEY, n int, note text, mark text GENERATED ALWAYS AS (edition(n)) STORED);
INSERT INTO timed SELECT i, i FROM generate_series(1, 9) i;
INSERT INTO issued SELECT i, i FROM generate_series(1, 9) i;
SET app.writer = 'e';
CREATE OR REPLACE FUNCTION edition(n int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN 'second' || n; END $$;
UPDATE timed SET mark = DEFAULT WHERE id = 1 RETURNING *;
UPDATE timed SET mark = DEFAULT, fixed = DEFAULT, n = n WHERE id = 2;
INSERT INTO timed VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET note = 'upsert';
MERGE INTO timed USING (VALUES (4)) v (id) ON timed.id = v.id WHEN MATCHED THEN UPDATE SET note = 'merge';
UPDATE issued SET note = 'update' WHERE id = 1;
UPDATE issued SET n = n WHERE id = 2;
INSERT INTO issued VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET note = 'upsert';
MERGE INTO issued USING (VALUES (4)) v (id) ON issued.id = v.id WHEN MATCHED THEN UPDATE SET note = 'merge';
UPDATE issued SET note = timed.mark FROM timed WHERE timed.n = 1 AND issued.id = timed.n + 5 RETURNING issued.*;
CREATE TRIGGER annotate BEFORE UPDATE OF id ON timed FOR EACH ROW EXECUTE FUNCTION annotate();
CREATE TRIGGER annotate BEFORE UPDATE ON issued FOR EACH ROW EXECUTE FUNCTION annotate();
ALTER TABLE issued DISABLE TRIGGER annotate;
UPDATE timed SET note = 'trigger' WHERE id = 5;
UPDATE issued SET note = 'trigger' WHERE id = 5;
TABLE timed;
TABLE issued;
-- A row that changes its partition is computed like a new one.
CREATE TABLE moved (id int, k int, n int, mark text GENERATED ALWAYS AS (edition(n)) STORED, timed text GENERATED ALWAYS AS (stamp(n)) STORED) PARTITION BY LIST (k);
CREATE TABLE moved1 PARTITION OF moved FOR VALUES IN (1, 2);
CREATE TABLE moved3 PARTITION OF moved FOR VALUES IN (3);
INSERT INTO moved VALUES (1, 1, 1), (2, 1, 2);
SET app.writer = 'f';
CREATE OR REPLACE FUNCTION edition(n int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN 'third' || n; END $$;
UPDATE moved SET k = id + 1 WHERE k = 1 RETURNING *;
TABLE moved;
-- DEFAULT, a change of shard and a rewrite keep the value, also of a function that was replaced or hides what it reads.
CREATE FUNCTION hidden(n int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE s text; BEGIN EXECUTE 'SELECT current_' || 'setting(''app.writer'')' INTO s; RETURN s || n; END $$;
CREATE FUNCTION located(n int) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT cardinality(current_schemas(false)) || ':' || n $$;
CREATE TABLE stays (id int PRIMARY KEY, n int, note text, mark text GENERATED ALWAYS AS (edition(n)) STORED,
  secret text GENERATED ALWAYS AS (hidden(n)) STORED, place text GENERATED ALWAYS AS (located(n)) STORED);
CREATE TABLE pure (id int PRIMARY KEY, n int, mark text NOT NULL GENERATED ALWAYS AS (edition(n)) STORED UNIQUE);
INSERT INTO stays SELECT i, i FROM generate_series(1, 60) i;
INSERT INTO pure SELECT i, i FROM generate_series(1, 60) i;
SET app.writer = 'g';
CREATE OR REPLACE FUNCTION edition(n int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN 'fourth' || n; END $$;
UPDATE stays SET mark = DEFAULT, secret = DEFAULT, place = DEFAULT WHERE id = 1 RETURNING *;
UPDATE stays SET id = -id WHERE id BETWEEN 2 AND 5 RETURNING *;
UPDATE stays SET n = 0 WHERE id = 6 RETURNING *;
UPDATE stays SET id = -id, n = 0 WHERE id = 7 RETURNING *;
INSERT INTO stays VALUES (8, 0), (0, 0) ON CONFLICT (id) DO UPDATE SET note = 'upsert' RETURNING *;
UPDATE stays SET mark = DEFAULT WHERE id > 8;
UPDATE stays SET id = id + 100 WHERE id > 8;
SELECT * FROM stays WHERE id < 110;
UPDATE pure SET mark = DEFAULT WHERE id = 1 RETURNING *;
UPDATE pure SET id = -id WHERE id BETWEEN 2 AND 5 RETURNING *;
UPDATE pure SET n = 0 WHERE id = 6 RETURNING *;
SELECT * FROM pure WHERE mark IN ('third1', 'third2', 'third3', 'third4', 'third5', 'fourth0');
ALTER TABLE pure ALTER id TYPE text, ADD later text NOT NULL GENERATED ALWAYS AS (edition(n)) STORED;
ALTER TABLE pure ADD last text NOT NULL GENERATED ALWAYS AS (edition(n)) STORED, DROP CONSTRAINT pure_pkey, ADD PRIMARY KEY (n);
SELECT left(mark, 5), left(later, 5), left(last, 5), count(*) FROM pure GROUP BY 1, 2, 3;
SELECT left(mark, 5), left(secret, 1), count(*) FROM stays GROUP BY 1, 2;
-- So they do after a change of a text search configuration.
CREATE TEXT SEARCH CONFIGURATION altered (COPY = english);
CREATE TABLE worded (id int PRIMARY KEY, body text, note text, config regconfig DEFAULT 'altered',
  named tsvector GENERATED ALWAYS AS (to_tsvector('altered', body)) STORED, chosen tsvector GENERATED ALWAYS AS (to_tsvector(config, body)) STORED);
CREATE INDEX ON worded USING gin (named);
INSERT INTO worded SELECT i, 'running cats' FROM generate_series(1, 7) i;
ALTER TEXT SEARCH CONFIGURATION altered ALTER MAPPING FOR asciiword WITH simple;
UPDATE worded SET note = 'kept' WHERE id = 1 RETURNING named, chosen;
UPDATE worded SET named = DEFAULT WHERE id = 2 RETURNING named, chosen;
UPDATE worded SET body = body WHERE id = 3 RETURNING named, chosen;
UPDATE worded SET id = -id WHERE id > 3 RETURNING named, chosen;
SELECT id, named, chosen FROM worded;
SELECT id FROM worded WHERE named @@ 'cat';
-- A restore would compute other values, so these tables stay out of the test of dumps.
DROP TABLE entry, retyped, spread, timed, issued, moved, stays, pure, worded;
RESET app.writer;
