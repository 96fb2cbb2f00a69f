-- Indexes that are made, dropped and made anew while others write.
CREATE TABLE t (id int PRIMARY KEY, a int, b text);
INSERT INTO t SELECT g, g % 10, 'b' || g FROM generate_series(1, 3000) g;
CREATE INDEX CONCURRENTLY t_a ON t (a);
CREATE INDEX CONCURRENTLY t_a ON t (a);
CREATE INDEX CONCURRENTLY IF NOT EXISTS t_a ON t (a);
CREATE INDEX CONCURRENTLY ON t (lower(b)) WHERE a > 5;
CREATE UNIQUE INDEX CONCURRENTLY t_id_a ON t (id, a);
SELECT count(*) FROM t WHERE a = 3;
SELECT id FROM t WHERE a = 7 AND lower(b) = 'b77';
SELECT indexrelid::regclass, indisunique, indisvalid, indisready FROM pg_index WHERE indrelid = 't'::regclass ORDER BY indexrelid::regclass::text;
BEGIN;
CREATE INDEX CONCURRENTLY t_b ON t (b);
ROLLBACK;
CREATE INDEX CONCURRENTLY ON nothing (b);
CREATE INDEX CONCURRENTLY ON t (nothing);

-- A unique one over rows that are not: it stays, not valid, and can be dropped.
CREATE TABLE d (k int, id int, PRIMARY KEY (k, id));
INSERT INTO d VALUES (1, 1), (1, 2), (2, 1);
CREATE UNIQUE INDEX CONCURRENTLY d_k ON d (k, (id * 0));
SELECT indexrelid::regclass, indisvalid FROM pg_index WHERE indrelid = 'd'::regclass ORDER BY indexrelid::regclass::text;
CREATE UNIQUE INDEX CONCURRENTLY d_k ON d (k, (id * 0));
SELECT count(*) FROM d WHERE k = 1;
REINDEX INDEX d_k;
DELETE FROM d WHERE id = 2;
REINDEX INDEX CONCURRENTLY d_k;
DROP INDEX CONCURRENTLY d_k;
SELECT count(*) FROM pg_index WHERE indrelid = 'd'::regclass;
CREATE UNIQUE INDEX CONCURRENTLY d_k ON d (k, (id * 0));
INSERT INTO d VALUES (2, 5);
INSERT INTO d VALUES (3, 5);

-- It waits for those who have written before, and nobody who writes waits for it.
--@ session b
BEGIN;
INSERT INTO t VALUES (5001, 1, 'before');
--@ session a
--@ start
CREATE INDEX CONCURRENTLY t_b ON t (b);
--@ session c
INSERT INTO t VALUES (5002, 2, 'meanwhile');
UPDATE t SET b = 'changed' WHERE id = 1;
DELETE FROM t WHERE id = 2;
--@ session b
INSERT INTO t VALUES (5003, 3, 'after');
COMMIT;
--@ finish a
--@ session a
SELECT id, b FROM t WHERE b IN ('before', 'meanwhile', 'changed', 'after', 'b1', 'b2', 'b3') ORDER BY id;
--@ session b
BEGIN;
UPDATE t SET b = 'held' WHERE id = 10;
--@ session a
--@ start
DROP INDEX CONCURRENTLY t_b;
--@ session c
UPDATE t SET b = 'free' WHERE id = 11;
--@ session b
COMMIT;
--@ finish a
--@ session a
SELECT id FROM t WHERE b IN ('held', 'free') ORDER BY id;
SELECT count(*) FROM pg_class WHERE relname = 't_b';

-- REINDEX.
REINDEX INDEX t_a;
REINDEX TABLE t;
REINDEX INDEX CONCURRENTLY t_a;
REINDEX TABLE CONCURRENTLY t;
REINDEX (VERBOSE) TABLE t;
REINDEX (NONSENSE) TABLE t;
REINDEX INDEX t;
REINDEX TABLE t_a;
REINDEX TABLE nothing;
REINDEX SCHEMA diff_nothing;
REINDEX DATABASE diff_nothing;
BEGIN;
REINDEX TABLE t;
REINDEX INDEX t_a;
SELECT count(*) FROM t WHERE a = 3;
ROLLBACK;
BEGIN;
REINDEX TABLE CONCURRENTLY t;
ROLLBACK;
BEGIN;
REINDEX SCHEMA diff_indexes_online;
ROLLBACK;
SELECT count(*) FROM t WHERE a = 3;
DROP INDEX CONCURRENTLY t_a, t_id_a;
DROP INDEX CONCURRENTLY t_a CASCADE;
DROP INDEX CONCURRENTLY t_pkey;
DROP INDEX CONCURRENTLY nothing;
DROP INDEX CONCURRENTLY IF EXISTS nothing;
BEGIN;
DROP INDEX CONCURRENTLY t_a;
ROLLBACK;
DROP INDEX CONCURRENTLY t_a;
SELECT count(*) FROM t WHERE a = 3;
