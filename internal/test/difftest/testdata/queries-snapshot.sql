-- A statement sees the rows from before it, whatever its parts write.
CREATE TABLE t (id int PRIMARY KEY, v int);
CREATE TABLE u (id int PRIMARY KEY, v int);
INSERT INTO t SELECT g, g * 10 FROM generate_series(1, 6) g;
INSERT INTO u SELECT g, g FROM generate_series(1, 6) g;
WITH w AS (UPDATE t SET v = v + 1 RETURNING id, v) SELECT w.id, w.v AS fresh, t.v AS old FROM w JOIN t USING (id) ORDER BY 1;
SELECT * FROM t ORDER BY id;
WITH w AS (DELETE FROM t WHERE id > 3 RETURNING id) SELECT (SELECT count(*) FROM t) AS before, (SELECT count(*) FROM w) AS gone;
WITH w AS (INSERT INTO t VALUES (10, 100), (11, 110) RETURNING id) SELECT (SELECT count(*) FROM t) AS before, count(*) FROM w;
UPDATE t SET v = v + 1 RETURNING id, v, (SELECT sum(v) FROM t) AS total_before;
INSERT INTO t VALUES (20, 1) RETURNING id, (SELECT count(*) FROM t);
DELETE FROM t WHERE id = 20 RETURNING id, (SELECT count(*) FROM t), EXISTS (SELECT 1 FROM t x WHERE x.id = t.id);
WITH a AS (UPDATE t SET v = 1 WHERE id = 1 RETURNING v), b AS (UPDATE t SET v = v + 1000 WHERE id = 2 RETURNING v) SELECT a.v, b.v FROM a, b;
WITH a AS (UPDATE u SET v = 100) UPDATE t SET v = (SELECT sum(v) FROM u) WHERE id = 1 RETURNING v;
SELECT * FROM t ORDER BY id;
SELECT * FROM u ORDER BY id;
WITH gone AS (DELETE FROM u WHERE id <= 2 RETURNING *) INSERT INTO t SELECT id + 100, v FROM gone RETURNING *, (SELECT count(*) FROM u);
BEGIN;
UPDATE t SET v = 0;
WITH w AS (UPDATE t SET v = id RETURNING id, v) SELECT sum(w.v), (SELECT sum(v) FROM t) FROM w;
WITH w AS (UPDATE t SET v = -id RETURNING id, v) SELECT sum(w.v), (SELECT sum(v) FROM t) FROM w;
SAVEPOINT s;
WITH w AS (DELETE FROM t RETURNING id) SELECT count(*), (SELECT count(*) FROM t) FROM w;
ROLLBACK TO s;
WITH w AS (DELETE FROM t WHERE id = 1 RETURNING id) SELECT count(*), (SELECT count(*) FROM t) FROM w;
SELECT count(*), sum(v) FROM t;
COMMIT;
BEGIN ISOLATION LEVEL REPEATABLE READ;
WITH w AS (UPDATE t SET v = 7 RETURNING id) SELECT count(*), (SELECT sum(v) FROM t) FROM w;
WITH w AS (UPDATE t SET v = 8 RETURNING id) SELECT count(*), (SELECT sum(v) FROM t) FROM w;
ROLLBACK;
INSERT INTO t SELECT id + 1000, v FROM t;
SELECT count(*) FROM t;
INSERT INTO u VALUES (3, 1), (3, 2) ON CONFLICT (id) DO UPDATE SET v = excluded.v;
INSERT INTO u VALUES (3, 1), (30, 2) ON CONFLICT (id) DO UPDATE SET v = u.v + (SELECT count(*) FROM u) RETURNING *;
INSERT INTO u VALUES (40, 1), (41, 2) ON CONFLICT (id) DO NOTHING RETURNING id, (SELECT max(id) FROM u);
WITH w AS (INSERT INTO u VALUES (3, 5) ON CONFLICT (id) DO UPDATE SET v = 55 RETURNING v) SELECT w.v, (SELECT v FROM u WHERE id = 3) FROM w;
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3), w AS (INSERT INTO u SELECT n + 50, n FROM r RETURNING id) SELECT count(*), (SELECT count(*) FROM u) FROM w;
WITH a AS (UPDATE u SET v = 1 WHERE id = 3 RETURNING id), b AS (DELETE FROM u WHERE id = 4 RETURNING id) SELECT * FROM u WHERE id IN (3, 4) ORDER BY id;
SELECT * FROM u ORDER BY id;

-- All rounds of a recursion see the same rows.
--@ session b
SELECT pg_advisory_lock(9);
--@ session a
--@ start
WITH RECURSIVE d(i, v) AS (VALUES (1, 0) UNION ALL SELECT i + 1, u.v FROM d JOIN u ON u.id = 30 WHERE i < 4 AND pg_advisory_lock_shared(9) IS NOT NULL) SELECT count(DISTINCT v) FROM d WHERE i > 1;
--@ session b
UPDATE u SET v = 500 WHERE id = 30;
SELECT pg_advisory_unlock(9);
--@ finish a
