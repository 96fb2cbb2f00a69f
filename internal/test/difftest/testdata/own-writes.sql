-- A statement's STABLE functions, and a cursor, see none of the transaction's writes since they began.
CREATE TABLE part (id int PRIMARY KEY, n bigint);
INSERT INTO part SELECT i, 1 FROM generate_series(1, 1200) i;
CREATE FUNCTION n_of(wanted int) RETURNS bigint STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT n FROM part WHERE id = wanted); END $$;
CREATE FUNCTION total() RETURNS numeric STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT sum(n) FROM part); END $$;
CREATE FUNCTION bump(wanted int) RETURNS int LANGUAGE sql AS 'UPDATE part SET n = n + 100 WHERE id = wanted RETURNING 0';

-- More rows than one batch.
UPDATE part SET n = n + n_of(1201 - id);
SELECT n, count(*) FROM part GROUP BY n;
INSERT INTO part SELECT i, n_of(i - 1100) FROM generate_series(1201, 2400) i;
SELECT n, count(*) FROM part GROUP BY n;
DELETE FROM part WHERE id > 6;

-- RETURNING, several writes in one statement, and a volatile function beside the stable one.
UPDATE part SET n = n + 1 WHERE id < 4 RETURNING id, n, n_of(id), total();
INSERT INTO part VALUES (7, 7), (8, 8) RETURNING id, n_of(id), total();
WITH gone AS (DELETE FROM part WHERE id > 6 RETURNING id) SELECT id, n_of(id), total() FROM gone;
MERGE INTO part USING (VALUES (1), (2), (9)) v (id) ON part.id = v.id
  WHEN MATCHED AND v.id = 1 THEN DELETE WHEN MATCHED THEN UPDATE SET n = total() WHEN NOT MATCHED THEN INSERT VALUES (v.id, total());
SELECT * FROM part;
SELECT bump(3), n_of(3), total();

BEGIN ISOLATION LEVEL REPEATABLE READ;
UPDATE part SET n = 1;
UPDATE part SET n = n + 1 RETURNING id, n_of(id), total();
SELECT total();
COMMIT;

-- Cursors, also across a rollback of the writes that followed them.
BEGIN;
UPDATE part SET n = 5 WHERE id < 4;
DECLARE a CURSOR FOR SELECT id, n_of(id), total() FROM part ORDER BY id;
DECLARE b CURSOR FOR SELECT i, (SELECT n FROM part WHERE id = i AND random() < 2) FROM generate_series(1, 3000) g, LATERAL (SELECT g % 10 AS i) x;
FETCH 1 a;
FETCH 2 b;
SAVEPOINT s;
UPDATE part SET n = 6;
ROLLBACK TO s;
UPDATE part SET n = 7;
INSERT INTO part VALUES (8, 8);
FETCH ALL a;
MOVE 2988 b;
FETCH ALL b;
SELECT total();
COMMIT;
