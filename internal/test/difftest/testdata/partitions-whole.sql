-- A partitioned table without a primary key has the ctids of its partitions, and statistics of its own.
CREATE TABLE trace (day int, line text) PARTITION BY RANGE (day);
CREATE TABLE trace_a PARTITION OF trace FOR VALUES FROM (0) TO (300);
CREATE TABLE trace_b PARTITION OF trace FOR VALUES FROM (300) TO (600);
INSERT INTO trace SELECT i, 's' || i % 4 FROM generate_series(0, 599) i;
DELETE FROM trace WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM trace WHERE day BETWEEN 295 AND 304 ORDER BY day LIMIT 7);
SELECT day FROM trace WHERE day BETWEEN 294 AND 303 ORDER BY day;
CREATE TABLE trace_c (line text, day int PRIMARY KEY);
ALTER TABLE trace ATTACH PARTITION trace_c FOR VALUES FROM (600) TO (700);
INSERT INTO trace SELECT i, NULL FROM generate_series(600, 606) i;
SELECT count(DISTINCT (tableoid, ctid)) FROM trace;
SELECT day FROM trace_c WHERE ctid = (SELECT ctid FROM trace WHERE day = 603);
UPDATE trace SET line = line WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM trace WHERE day IN (1, 605)) RETURNING day;
SELECT count(*) FROM trace TABLESAMPLE BERNOULLI (100);
ANALYZE trace;
SELECT relname, reltuples, relpages < 0 FROM pg_class WHERE relname IN ('trace', 'trace_c') AND relnamespace = current_schema::regnamespace;
SELECT attname, inherited, n_distinct, round(null_frac::numeric, 3) FROM pg_stats WHERE tablename = 'trace' AND schemaname = current_schema;

-- Only UPDATE moves a row to another partition.
CREATE TABLE stock (id int, bin int, price int, doubled int GENERATED ALWAYS AS (price * 2) STORED, PRIMARY KEY (id, bin)) PARTITION BY LIST (bin);
CREATE TABLE stock_1 PARTITION OF stock FOR VALUES IN (1);
CREATE TABLE stock_2 PARTITION OF stock FOR VALUES IN (2);
INSERT INTO stock VALUES (1, 1, 5);
INSERT INTO stock VALUES (1, 1, 6) ON CONFLICT (id, bin) DO UPDATE SET bin = 2;
INSERT INTO stock_1 VALUES (1, 1, 6) ON CONFLICT (id, bin) DO UPDATE SET bin = 2;
CREATE FUNCTION rebin() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.bin := NEW.price / 100 + 1; NEW.id := coalesce(NEW.doubled, NEW.id); RETURN NEW; END $$;
CREATE TRIGGER rebin BEFORE INSERT OR UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION rebin();
INSERT INTO stock VALUES (2, 1, 100);
INSERT INTO stock VALUES (2, 1, 7) RETURNING *;
UPDATE stock SET price = 100 WHERE id = 2 RETURNING *;
ALTER TABLE stock_1 ADD UNIQUE (price) DEFERRABLE;
INSERT INTO stock VALUES (3, 1, 8) ON CONFLICT DO NOTHING;

-- Domains come before triggers, also through a view. A BEFORE trigger may change any generated column.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE item (n positive, note text, doubled int GENERATED ALWAYS AS (n * 2) STORED);
CREATE VIEW shown AS SELECT n FROM item;
INSERT INTO item VALUES (1);
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN CASE TG_OP WHEN 'UPDATE' THEN NEW END; END $$;
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'changed'; END $$;
CREATE TRIGGER refuse AFTER UPDATE OF doubled ON item FOR EACH ROW EXECUTE FUNCTION refuse();
UPDATE item SET note = 'a';
CREATE TRIGGER skip BEFORE INSERT OR UPDATE ON item FOR EACH ROW EXECUTE FUNCTION skip();
CREATE TRIGGER skip INSTEAD OF INSERT ON shown FOR EACH ROW EXECUTE FUNCTION skip();
UPDATE item SET note = 'b';
INSERT INTO item VALUES (0);
INSERT INTO shown VALUES (0);
INSERT INTO shown VALUES (1);

-- A dropped column's type may be gone.
CREATE TYPE mood AS ENUM ('sad');
CREATE TABLE felt (id int, mood mood) PARTITION BY LIST (id);
CREATE TABLE felt_1 PARTITION OF felt FOR VALUES IN (1);
CREATE TABLE felt_2 PARTITION OF felt FOR VALUES IN (2);
INSERT INTO felt VALUES (1, 'sad'), (2, 'sad');
CREATE TABLE kept (id int PRIMARY KEY, mood mood);
DROP TYPE mood CASCADE;
INSERT INTO kept SELECT id FROM felt;
INSERT INTO kept SELECT id + 2 FROM kept RETURNING *;
UPDATE felt SET id = 2 RETURNING *;
DELETE FROM felt RETURNING *;

-- The actions of foreign keys are parts of their statement.
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE);
CREATE TABLE heard (what text);
CREATE FUNCTION hear() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF TG_WHEN = 'BEFORE' THEN INSERT INTO heard VALUES ('before'); ELSE INSERT INTO heard SELECT count(*) FROM gone; END IF; RETURN NULL; END $$;
CREATE TRIGGER a BEFORE DELETE ON tree EXECUTE FUNCTION hear();
CREATE TRIGGER b AFTER DELETE ON tree REFERENCING OLD TABLE gone EXECUTE FUNCTION hear();
INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 2), (5, NULL);
DELETE FROM tree WHERE id = 1;
SELECT * FROM heard;

-- The transition tables of a MERGE that moves a row.
CREATE FUNCTION count_changed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO heard SELECT TG_OP || (SELECT count(*) FROM changed); RETURN NULL; END $$;
CREATE TRIGGER i AFTER INSERT ON felt REFERENCING NEW TABLE changed EXECUTE FUNCTION count_changed();
CREATE TRIGGER u AFTER UPDATE ON felt REFERENCING NEW TABLE changed EXECUTE FUNCTION count_changed();
CREATE TRIGGER d AFTER DELETE ON felt REFERENCING OLD TABLE changed EXECUTE FUNCTION count_changed();
INSERT INTO felt VALUES (1);
TRUNCATE heard;
MERGE INTO felt USING (VALUES (1)) s (id) ON felt.id = s.id WHEN MATCHED THEN UPDATE SET id = 2 WHEN NOT MATCHED THEN INSERT VALUES (1);
SELECT * FROM heard;

-- DROP … CASCADE of a partition takes its table's foreign key to itself along.
CREATE TABLE chain (id int PRIMARY KEY, up int REFERENCES chain) PARTITION BY LIST (id);
CREATE TABLE chain_1 PARTITION OF chain FOR VALUES IN (1);
CREATE TABLE chain_2 PARTITION OF chain DEFAULT;
INSERT INTO chain VALUES (1, NULL), (2, 1);
DROP TABLE chain_1 CASCADE;
INSERT INTO chain VALUES (3, 9);
