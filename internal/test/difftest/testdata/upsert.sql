-- INSERT … ON CONFLICT DO UPDATE: which rows one statement may change, and how often.
CREATE TABLE t (id int PRIMARY KEY, v int);
CREATE TABLE u (id int PRIMARY KEY, mail text UNIQUE, n int DEFAULT 0);
INSERT INTO t SELECT i % 600, 1 FROM generate_series(1, 1200) i ON CONFLICT (id) DO UPDATE SET v = t.v + 1;
SELECT count(*) FROM t;
INSERT INTO t SELECT i, 1 FROM generate_series(0, 599) i;
INSERT INTO t SELECT i % 600, 1 FROM generate_series(1, 1200) i ON CONFLICT (id) DO UPDATE SET v = t.v + 1;
INSERT INTO t SELECT i, 1 FROM generate_series(0, 1199) i ON CONFLICT (id) DO UPDATE SET v = t.v + 1;
SELECT v, count(*) FROM t GROUP BY v ORDER BY v;
INSERT INTO t SELECT i % 600, 1 FROM generate_series(1, 1200) i ON CONFLICT (id) DO NOTHING;
-- A row that is left as it is may come again; one that was written may not, whatever WHERE says.
INSERT INTO t VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE false;
INSERT INTO t VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE excluded.v = 8 RETURNING *;
INSERT INTO t VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE excluded.v = 7;
INSERT INTO t VALUES (5000, 7), (5000, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE false;
INSERT INTO t VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = t.v;
INSERT INTO t SELECT 1, i FROM generate_series(1, 1200) i ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE excluded.v = 1100;
SELECT * FROM t WHERE id IN (1, 5000);
-- A new key makes room for the next row.
INSERT INTO t VALUES (2, 7), (2, 8) ON CONFLICT (id) DO UPDATE SET id = 6000;
SELECT * FROM t WHERE id IN (2, 6000) ORDER BY id;
-- What other parts of the statement have written counts, too.
WITH a AS (INSERT INTO t VALUES (7000, 1) RETURNING id) INSERT INTO t SELECT id, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = excluded.v;
WITH a AS (UPDATE t SET v = 5 WHERE id = 3 RETURNING id) INSERT INTO t SELECT id, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = excluded.v;
WITH a AS (UPDATE t SET v = 5 WHERE id = 3 RETURNING id) INSERT INTO t SELECT id + 1, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = excluded.v RETURNING *;
WITH a AS (INSERT INTO t VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET v = 100 RETURNING id) INSERT INTO t SELECT id, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = excluded.v;
WITH a AS (DELETE FROM t WHERE id = 3 RETURNING id) INSERT INTO t SELECT id, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = -1 RETURNING *;
-- In a transaction an earlier statement's rows are as others.
BEGIN;
INSERT INTO t VALUES (8000, 1), (8001, 1) ON CONFLICT (id) DO UPDATE SET v = t.v + 1;
INSERT INTO t VALUES (8000, 1), (8001, 1) ON CONFLICT (id) DO UPDATE SET v = t.v + 1 RETURNING *;
INSERT INTO t VALUES (8000, 1), (8000, 1) ON CONFLICT (id) DO UPDATE SET v = t.v + 1;
ROLLBACK;
-- By another key than the primary one.
INSERT INTO u VALUES (1, 'a'), (2, 'b') ON CONFLICT (mail) DO UPDATE SET n = u.n + 1;
INSERT INTO u VALUES (3, 'a'), (4, 'a') ON CONFLICT (mail) DO UPDATE SET n = u.n + 1;
INSERT INTO u VALUES (3, 'a'), (4, 'a') ON CONFLICT (mail) DO UPDATE SET n = u.n + 1 WHERE excluded.id = 4 RETURNING *;
INSERT INTO u VALUES (3, 'c'), (4, 'c') ON CONFLICT (mail) DO UPDATE SET n = u.n + 1;
INSERT INTO u SELECT 100 + i, 'm' || i % 600 FROM generate_series(1, 1200) i ON CONFLICT (mail) DO UPDATE SET n = u.n + 1;
SELECT * FROM u ORDER BY id;
-- Temporary tables have the same rules.
CREATE TEMP TABLE s (id int PRIMARY KEY, v int);
INSERT INTO s VALUES (1, 1), (1, 2) ON CONFLICT (id) DO UPDATE SET v = excluded.v;
INSERT INTO s VALUES (1, 1), (2, 1) ON CONFLICT (id) DO UPDATE SET v = excluded.v;
INSERT INTO s VALUES (1, 1), (1, 2) ON CONFLICT (id) DO UPDATE SET v = excluded.v;
INSERT INTO s VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE false;
INSERT INTO s VALUES (1, 7), (1, 8) ON CONFLICT (id) DO UPDATE SET v = excluded.v WHERE excluded.v = 8;
INSERT INTO s SELECT i % 600, 1 FROM generate_series(1, 1200) i ON CONFLICT (id) DO UPDATE SET v = s.v + 1;
WITH a AS (UPDATE s SET v = 5 WHERE id = 2 RETURNING id) INSERT INTO s SELECT id, 2 FROM a ON CONFLICT (id) DO UPDATE SET v = excluded.v;
SELECT * FROM s ORDER BY id;
DROP TABLE t, u, s;

-- An update that takes the key of the next one's row.
CREATE TABLE step (id int PRIMARY KEY, n int);
INSERT INTO step VALUES (1, 0), (2, 0);
INSERT INTO step VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET id = step.id + 1;
SELECT * FROM step ORDER BY id;
INSERT INTO step SELECT i, 1 FROM generate_series(1, 200) i ON CONFLICT (id) DO UPDATE SET n = step.n + 5;
INSERT INTO step SELECT i, 1 FROM generate_series(1, 200) i ON CONFLICT (id) DO UPDATE SET n = step.n + 5;
SELECT count(*), sum(n) FROM step;
