-- A locking query that is fetched in pieces skips the rows that its transaction has changed since it began.
CREATE TABLE team (id int PRIMARY KEY, name text);
CREATE TABLE task (id int PRIMARY KEY, team int REFERENCES team ON DELETE CASCADE, n int DEFAULT 0);
CREATE TABLE detail (id int PRIMARY KEY REFERENCES task ON DELETE CASCADE);
INSERT INTO team SELECT i, 't' || i FROM generate_series(0, 4) i;
INSERT INTO task SELECT i, i % 5 FROM generate_series(1, 12) i;
INSERT INTO detail SELECT id FROM task;
BEGIN;
DECLARE c CURSOR FOR SELECT * FROM task ORDER BY id FOR UPDATE;
DECLARE plain CURSOR FOR SELECT id FROM task ORDER BY id;
DECLARE d CURSOR FOR SELECT 100 / id FROM detail ORDER BY id FOR KEY SHARE;
FETCH c;
UPDATE task SET n = 1 WHERE CURRENT OF c;
UPDATE task SET n = n WHERE id = 2;
--@ params 3
DELETE FROM task WHERE id = $1;
INSERT INTO task VALUES (3, 3), (4, 4) ON CONFLICT (id) DO UPDATE SET n = 4;
INSERT INTO task VALUES (6, 1) ON CONFLICT (id) DO UPDATE SET n = 6 WHERE false;
SELECT id FROM task WHERE id = 6 FOR UPDATE;
DELETE FROM team WHERE id = 0;
MERGE INTO task USING (VALUES (7)) v (id) ON task.id = v.id WHEN MATCHED THEN UPDATE SET n = 7;
FETCH c;
UPDATE task SET n = 6 WHERE CURRENT OF c RETURNING *;
MOVE 1 FROM c;
FETCH ALL FROM c;
FETCH ALL FROM plain;
FETCH ALL FROM d;
ROLLBACK;

-- A change that is rolled back does not count, nor one from before the cursor.
BEGIN;
UPDATE task SET n = 1 WHERE id = 1;
DECLARE c CURSOR FOR SELECT id, n FROM task ORDER BY id FOR NO KEY UPDATE;
UPDATE task SET n = 2 WHERE id = 2;
SAVEPOINT a;
UPDATE task SET n = 3 WHERE id IN (2, 3, 4);
SAVEPOINT b;
DELETE FROM task WHERE id = 5;
ROLLBACK TO b;
DELETE FROM task WHERE id = 6;
ROLLBACK TO a;
UPDATE task SET n = 4 WHERE id = 4;
SAVEPOINT b;
UPDATE task SET n = 7 WHERE id = 7;
RELEASE b;
DO $$ BEGIN DELETE FROM task WHERE id = 8; RAISE 'undone'; EXCEPTION WHEN raise_exception THEN DELETE FROM task WHERE id = 9; END $$;
FETCH ALL FROM c;
ROLLBACK;

-- Only the locked tables of a join count, also behind a view or in a subquery.
CREATE VIEW assigned AS SELECT task.id, name FROM task JOIN team ON team.id = task.team;
BEGIN;
DECLARE whole CURSOR FOR SELECT task.id, name FROM task JOIN team ON team.id = task.team ORDER BY 1 FOR UPDATE;
DECLARE part CURSOR FOR SELECT task.id, name FROM task JOIN team ON team.id = task.team ORDER BY 1 FOR UPDATE OF task;
DECLARE viewed CURSOR FOR SELECT * FROM assigned ORDER BY id FOR UPDATE;
DECLARE nested CURSOR FOR SELECT id + 1 FROM (SELECT id FROM task ORDER BY id FOR UPDATE) s;
DECLARE named CURSOR FOR WITH s (k) AS (SELECT id + 1 FROM task ORDER BY id LIMIT 20 FOR UPDATE SKIP LOCKED) SELECT * FROM s;
DECLARE bare CURSOR FOR SELECT 1 FOR UPDATE;
FETCH whole;
UPDATE team SET name = 'new' WHERE CURRENT OF whole;
DELETE FROM task WHERE id < 4;
FETCH ALL FROM whole;
FETCH ALL FROM part;
FETCH ALL FROM viewed;
FETCH ALL FROM nested;
FETCH ALL FROM named;
FETCH ALL FROM bare;
ROLLBACK;

-- Partitions, tables without a key, and temporary tables.
CREATE TABLE log (n int, note text) PARTITION BY RANGE (n);
CREATE TABLE early PARTITION OF log FOR VALUES FROM (0) TO (4);
CREATE TABLE late PARTITION OF log DEFAULT;
INSERT INTO log SELECT i FROM generate_series(1, 7) i;
CREATE TEMP TABLE scratch AS SELECT i AS n FROM generate_series(1, 4) i;
BEGIN;
DECLARE c CURSOR FOR SELECT n FROM log ORDER BY n FOR UPDATE;
DECLARE leaf CURSOR FOR SELECT n FROM late ORDER BY n FOR UPDATE;
DECLARE own CURSOR FOR SELECT n FROM scratch ORDER BY n FOR UPDATE;
UPDATE log SET n = 9 WHERE n = 2;
UPDATE log SET note = 'x' WHERE n = 5;
DELETE FROM late WHERE n = 6;
UPDATE scratch SET n = -n WHERE n = 2;
FETCH ALL FROM c;
FETCH ALL FROM leaf;
FETCH own;
DELETE FROM scratch WHERE CURRENT OF own RETURNING n;
FETCH ALL FROM own;
ROLLBACK;
DROP TABLE scratch;

-- WHERE CURRENT OF follows its row to another key, and does not take a new row for it.
BEGIN;
DELETE FROM detail;
DECLARE c CURSOR FOR SELECT id FROM task ORDER BY id FOR UPDATE;
FETCH c;
UPDATE task SET id = id + 100 WHERE CURRENT OF c RETURNING id;
INSERT INTO task VALUES (1, 1);
UPDATE task SET id = id + 100 WHERE id = 101;
UPDATE task SET n = 1 WHERE CURRENT OF c RETURNING id;
SAVEPOINT a;
DELETE FROM task WHERE CURRENT OF c RETURNING id;
INSERT INTO task VALUES (201, 1);
UPDATE task SET n = 2 WHERE CURRENT OF c RETURNING id;
ROLLBACK TO a;
UPDATE task SET n = 3 WHERE CURRENT OF c RETURNING id;
FETCH c;
UPDATE task SET n = 4 WHERE CURRENT OF c RETURNING id;
ROLLBACK;

-- LIMIT and OFFSET do not count skipped rows.
BEGIN;
DECLARE ample CURSOR FOR SELECT id FROM task WHERE id < 5 ORDER BY id LIMIT 5 FOR UPDATE;
DECLARE passed CURSOR FOR SELECT id FROM task ORDER BY id LIMIT 3 OFFSET 1 FOR UPDATE SKIP LOCKED;
DECLARE short CURSOR FOR SELECT id FROM task ORDER BY id LIMIT 3 FOR UPDATE;
FETCH passed;
DELETE FROM task WHERE CURRENT OF passed;
FETCH ALL FROM ample;
FETCH ALL FROM passed;
FETCH 2 FROM short;
--@ differs: no further row is locked in place of a skipped one
FETCH short;
ROLLBACK;
BEGIN;
DECLARE c CURSOR FOR SELECT id FROM task ORDER BY id OFFSET 10 FOR UPDATE;
DECLARE page CURSOR FOR SELECT id, 100 / id FROM task ORDER BY id LIMIT 20 OFFSET 2 FOR UPDATE;
DECLARE first CURSOR FOR SELECT id FROM task WHERE id > 5 ORDER BY id LIMIT 2 OFFSET 1 FOR UPDATE;
DECLARE computed CURSOR FOR SELECT id FROM task ORDER BY id OFFSET (SELECT 10) FOR UPDATE;
DELETE FROM task WHERE id = 1;
UPDATE task SET n = 1 WHERE id = 5;
FETCH ALL FROM c;
FETCH page;
UPDATE task SET n = 2 WHERE CURRENT OF page RETURNING id;
FETCH ALL FROM page;
FETCH ALL FROM first;
--@ differs: OFFSET has counted its rows already
FETCH ALL FROM computed;
ROLLBACK;

-- A loop over a cursor fetches single rows. One over a query fetches 10 and then 50, unless it may commit.
CREATE TABLE item (id int PRIMARY KEY, n int DEFAULT 0);
CREATE TABLE seen (ids int[]);
INSERT INTO item SELECT generate_series(1, 70);
CREATE PROCEDURE walk(step int) LANGUAGE plpgsql AS $$
DECLARE r record; ids int[]; BEGIN
  FOR r IN SELECT id FROM item WHERE id > step - 9 ORDER BY id FOR UPDATE LOOP
    ids := ids || r.id; UPDATE item SET n = n + 1 WHERE id = r.id + step; END LOOP; INSERT INTO seen VALUES (ids); END $$;
CALL walk(1);
BEGIN;
CALL walk(3);
COMMIT;
CREATE FUNCTION visit(how text) RETURNS int[] LANGUAGE plpgsql AS $$
DECLARE c CURSOR FOR SELECT id FROM item ORDER BY id FOR UPDATE; k int; ids int[]; BEGIN
  IF how = 'cursor' THEN FOR r IN c LOOP ids := ids || r.id; UPDATE item SET n = 0 WHERE id IN (r.id, r.id + 1); END LOOP; ELSE
  FOR k IN EXECUTE how LOOP ids := ids || k; UPDATE item SET n = 0 WHERE id = k + 2; EXIT WHEN k > 66; END LOOP; END IF; RETURN ids; END $$;
SELECT visit('cursor');
SELECT visit('SELECT id FROM item ORDER BY id FOR UPDATE');
SELECT visit('SELECT id FROM item ORDER BY id LIMIT 5 FOR UPDATE');
SELECT visit('SELECT id FROM item WHERE id < 20 ORDER BY id');
DO $$ DECLARE k int; ids int[]; BEGIN FOR k IN SELECT id FROM item WHERE id < 9 ORDER BY id FOR UPDATE LOOP
  ids := ids || k; UPDATE item SET n = 0 WHERE id = k + 1; IF k = 3 THEN COMMIT; END IF; END LOOP; INSERT INTO seen VALUES (ids); END $$;
TABLE seen;
DO $$ DECLARE k int; BEGIN FOR k IN SELECT id FROM item ORDER BY id LIMIT 0 OFFSET 2 FOR UPDATE LOOP NULL; END LOOP; IF FOUND THEN
  INSERT INTO seen VALUES ('{-1}'); END IF; FOR k IN SELECT id FROM item ORDER BY id OFFSET 1000 FOR UPDATE LOOP
  NULL; END LOOP; IF FOUND THEN INSERT INTO seen VALUES ('{-2}'); END IF; END $$;
SELECT count(*) FROM seen;
CREATE FUNCTION above(low int, most int) RETURNS SETOF int LANGUAGE plpgsql AS $$ DECLARE k int; BEGIN
  FOR k IN SELECT n FROM log WHERE n > low ORDER BY n LIMIT most FOR UPDATE LOOP RETURN NEXT k; DELETE FROM log WHERE n = k + 1; END LOOP; END $$;
INSERT INTO log SELECT i FROM generate_series(8, 17) i;
SELECT array_agg(k) FROM above(4, 100) k;
SELECT array_agg(k) FROM above(0, NULL) k;
-- Savepoints around a cursor that has locked rows on shards that the transaction has written to.
CREATE TABLE marked (id int PRIMARY KEY, n int);
INSERT INTO marked SELECT i, 0 FROM generate_series(1, 20) i;
BEGIN;
UPDATE marked SET n = 1;
DECLARE c CURSOR FOR SELECT id FROM marked WHERE id < 9 ORDER BY id FOR UPDATE;
SAVEPOINT a;
UPDATE marked SET n = 2;
UPDATE marked SET n = 3;
ROLLBACK TO a;
FETCH 2 FROM c;
SAVEPOINT b;
DECLARE d CURSOR FOR SELECT id FROM marked WHERE id > 12 ORDER BY id FOR UPDATE;
RELEASE b;
DELETE FROM marked WHERE id % 2 = 0;
DELETE FROM marked WHERE id % 5 = 0;
FETCH ALL FROM d;
COMMIT;
SELECT count(*), sum(n) FROM marked;
