-- MERGE takes its rows in the order of the source, where that shows.
CREATE TABLE item (id int PRIMARY KEY, code text UNIQUE, n int);
INSERT INTO item SELECT i, 'c' || i, 0 FROM generate_series(1, 6) i;
CREATE TABLE change (pos int PRIMARY KEY, id int, op text);
INSERT INTO change VALUES (1, 7, 'put'), (2, 5, 'put'), (3, 1, 'drop'), (4, 8, 'put'), (5, 3, 'skip'), (6, 9, 'put'), (7, 2, 'put'), (8, 4, 'drop');
CREATE TABLE log (entry text);
INSERT INTO log VALUES ('');
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  UPDATE log SET entry = entry || format(' %s%s%s/%s', left(TG_WHEN, 1), left(TG_OP, 1), coalesce(NEW.id, OLD.id), (SELECT count(*) FROM item)); RETURN
  coalesce(NEW, OLD); END $$;
PREPARE sync AS MERGE INTO item i USING (SELECT * FROM change ORDER BY pos) c ON i.id = c.id
  WHEN MATCHED AND op = 'drop' THEN DELETE
  WHEN MATCHED AND op = 'skip' THEN DO NOTHING
  WHEN MATCHED THEN UPDATE SET n = (SELECT count(*) FROM item o WHERE o.id > i.id)
  WHEN NOT MATCHED THEN INSERT VALUES (c.id, 'c' || c.id, (SELECT count(*) FROM item));
BEGIN;
CREATE TRIGGER later AFTER INSERT OR UPDATE OR DELETE ON item FOR EACH ROW EXECUTE FUNCTION note();
EXECUTE sync;
TABLE log;
TABLE item;
ROLLBACK;
CREATE TRIGGER earlier BEFORE INSERT OR UPDATE OR DELETE ON item FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER first BEFORE INSERT OR UPDATE OR DELETE ON item EXECUTE FUNCTION note();
CREATE TRIGGER last AFTER INSERT OR UPDATE OR DELETE ON item EXECUTE FUNCTION note();
EXECUTE sync;
TABLE log;
TABLE item;
DROP FUNCTION note CASCADE;

-- A trigger changes a row whose turn is yet to come.
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE item SET n = -1 WHERE id = 6; RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION touch();
MERGE INTO item i USING (SELECT * FROM (VALUES (20), (6)) v (id) ORDER BY id DESC) c ON i.id = c.id
  WHEN MATCHED THEN UPDATE SET n = 100 WHEN NOT MATCHED THEN INSERT VALUES (c.id);
DROP FUNCTION touch CASCADE;

-- A key is free only after the row that frees it.
MERGE INTO item i USING (SELECT * FROM (VALUES (30), (6)) v (id) ORDER BY id DESC) c ON i.id = c.id
  WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (c.id, 'c6');
MERGE INTO item i USING (SELECT * FROM (VALUES (30), (6)) v (id) ORDER BY id) c ON i.id = c.id
  WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (c.id, 'c6');
MERGE INTO item i USING (SELECT * FROM (VALUES (2, 1), (40, 2), (2, 3)) v (id, pos) ORDER BY pos) c ON i.id = c.id
  WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (c.id);
MERGE INTO item i USING (SELECT g FROM generate_series(1, 600) g ORDER BY g) c ON i.id = g
  WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND g % 2 = 0 THEN INSERT VALUES (g, 'even' || g) WHEN NOT MATCHED THEN INSERT VALUES (g, 'odd' || g);
SELECT count(*), sum(id), count(*) FILTER (WHERE code LIKE 'odd%') FROM item;

CREATE TABLE part (id int PRIMARY KEY, n int) PARTITION BY HASH (id);
CREATE TABLE part0 PARTITION OF part FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE part1 PARTITION OF part FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO part SELECT i, 0 FROM generate_series(1, 6) i;
UPDATE log SET entry = '';
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  UPDATE log SET entry = entry || format(' %s%s', left(TG_OP, 1), coalesce(NEW.id, OLD.id)); RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER earlier BEFORE INSERT OR UPDATE OR DELETE ON part FOR EACH ROW EXECUTE FUNCTION note();
MERGE INTO part p USING (SELECT * FROM change ORDER BY pos) c ON p.id = c.id
  WHEN MATCHED AND op = 'drop' THEN DELETE WHEN MATCHED THEN UPDATE SET n = pos WHEN NOT MATCHED THEN INSERT VALUES (c.id, pos);
TABLE log;
TABLE part;

-- A trigger's write by primary key is noticed, too.
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE item SET n = -1 WHERE id = 600; RETURN OLD; END $$;
CREATE TRIGGER touch BEFORE DELETE ON item FOR EACH ROW EXECUTE FUNCTION touch();
DELETE FROM item WHERE id > 590;

-- A trigger changes only rows whose turn has passed, on whichever shards they are.
CREATE TABLE tree (id int PRIMARY KEY, parent int, children int);
INSERT INTO tree SELECT i, i / 2, 2 FROM generate_series(1, 20) i;
CREATE FUNCTION leave() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE tree SET children = children - 1 WHERE id = OLD.parent; RETURN OLD; END $$;
CREATE TRIGGER leave BEFORE DELETE ON tree FOR EACH ROW EXECUTE FUNCTION leave();
DELETE FROM tree;
INSERT INTO tree SELECT i, i / 2, 2 FROM generate_series(1, 20) i;
CREATE TABLE felled (n int PRIMARY KEY, id int);
INSERT INTO felled SELECT i, i FROM generate_series(1, 21) i;
ANALYZE tree, felled;
BEGIN;
DELETE FROM tree WHERE id IN (SELECT id FROM felled);
ROLLBACK;
BEGIN;
DELETE FROM tree USING felled WHERE tree.id = felled.id;
ROLLBACK;
BEGIN;
DELETE FROM tree WHERE NOT EXISTS (SELECT FROM felled WHERE felled.id = tree.id + 100);
ROLLBACK;
BEGIN;
MERGE INTO tree USING felled ON tree.id = felled.id WHEN MATCHED THEN DELETE;
ROLLBACK;
BEGIN;
MERGE INTO tree USING felled ON tree.id = felled.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (felled.id, 0, 0);
ROLLBACK;
DROP TABLE tree;
-- Partitions take their turns by their bounds.
CREATE TABLE tree (id int, parent int, children int, depth int, PRIMARY KEY (id, depth)) PARTITION BY RANGE (depth);
CREATE TABLE crown PARTITION OF tree FOR VALUES FROM (1) TO (2);
CREATE TABLE trunk PARTITION OF tree FOR VALUES FROM (0) TO (1);
INSERT INTO tree SELECT 100 + i, 100 + i / 2, 2, 0 FROM generate_series(1, 20) i;
INSERT INTO tree SELECT i, 100 + i, 0, 1 FROM generate_series(1, 20) i;
CREATE TRIGGER leave BEFORE DELETE ON tree FOR EACH ROW EXECUTE FUNCTION leave();
DELETE FROM tree;
DROP TABLE tree;
CREATE TABLE tree (id int, parent int, children int) PARTITION BY RANGE (id);
CREATE TABLE trunk PARTITION OF tree DEFAULT;
INSERT INTO tree SELECT i, i / 2, 2 FROM generate_series(1, 20) i;
CREATE TRIGGER leave BEFORE DELETE ON tree FOR EACH ROW EXECUTE FUNCTION leave();
DELETE FROM tree;
