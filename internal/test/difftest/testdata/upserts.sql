-- INSERT … ON CONFLICT DO UPDATE by the primary key, which the shards run by themselves.
CREATE TABLE c (id int PRIMARY KEY, n int CHECK (n < 1000), s varchar(3) NOT NULL DEFAULT 'd', twice int GENERATED ALWAYS AS (2 * n) STORED, a int[]);
INSERT INTO c VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = c.n + 1;
INSERT INTO c VALUES (1, 1), (2, 2), (3, 3), (4, 4) ON CONFLICT (id) DO UPDATE SET n = c.n + excluded.twice;
INSERT INTO c VALUES (4, 0), (9, 9), (1, 0), (8, 8) ON CONFLICT (id) DO UPDATE SET id = excluded.id, n = c.n * 2 RETURNING *;
INSERT INTO c AS x VALUES (3, 0), (2, 7), (7, 7), (1, 9) ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE excluded.n > x.n RETURNING s || twice, x::text;
INSERT INTO c VALUES (3, 0), (2, 0) ON CONFLICT (id) DO UPDATE SET n = 0 WHERE c.id = 2;
INSERT INTO c VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET twice = DEFAULT;
INSERT INTO c VALUES (3, 0) ON CONFLICT ON CONSTRAINT c_pkey DO UPDATE SET (s, n) = (DEFAULT, 4.5), a[2] = 7 RETURNING *;
INSERT INTO c VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET n = length(excluded::text) + (SELECT max(id) FROM c) RETURNING n;
INSERT INTO c VALUES (3, 0) ON CONFLICT (id) DO UPDATE SET n = (now() = transaction_timestamp())::int RETURNING n;
INSERT INTO c VALUES (9, 0) ON CONFLICT (id) DO UPDATE SET id = 10 RETURNING id, n;
PREPARE add (int, int, text) AS INSERT INTO c VALUES ($1, $2), ($1 + 1, $2) ON CONFLICT (id) DO UPDATE SET n = c.n + $2, s = $3;
EXECUTE add (4, 5, 'p');
EXECUTE add (5, 1, 'q');
SELECT * FROM c ORDER BY id;

-- A failure on one shard leaves nothing on the others.
INSERT INTO c VALUES (1, 1), (2, 1), (20, 1), (21, 1), (10, 1) ON CONFLICT (id) DO UPDATE SET n = c.id * 100;
INSERT INTO c VALUES (1, 1), (20, 1), (21, 1) ON CONFLICT (id) DO UPDATE SET s = NULL;
INSERT INTO c VALUES (1, 1), (20, 1), (21, 1) ON CONFLICT (id) DO UPDATE SET s = c.s || 'long';
INSERT INTO c VALUES (1, 0), (20, 1), (21, 1) ON CONFLICT (id) DO UPDATE SET n = 1 / excluded.n;
BEGIN;
INSERT INTO c VALUES (30, 1), (1, 1) ON CONFLICT (id) DO UPDATE SET n = 50;
SAVEPOINT s;
INSERT INTO c VALUES (30, 1), (31, 1), (32, 1), (1, 1) ON CONFLICT (id) DO UPDATE SET n = c.n * 20;
ROLLBACK TO s;
INSERT INTO c VALUES (30, 1), (1, 1) ON CONFLICT (id) DO UPDATE SET n = c.n + 1 RETURNING id, n;
COMMIT;
SELECT * FROM c ORDER BY id;

-- No row is changed twice, however far apart its proposals are.
INSERT INTO c VALUES (40, 1), (40, 2) ON CONFLICT (id) DO UPDATE SET n = 0;
INSERT INTO c VALUES (1, 1), (1, 2) ON CONFLICT (id) DO UPDATE SET n = 0 WHERE excluded.n = 1;
INSERT INTO c VALUES (1, 1), (1, 2) ON CONFLICT (id) DO UPDATE SET n = 0 WHERE excluded.n = 2 RETURNING id, n;
INSERT INTO c SELECT 100 + g % 1500, 1 FROM generate_series(0, 1500) g ON CONFLICT (id) DO UPDATE SET n = 0;
WITH first AS (INSERT INTO c VALUES (50, 1) RETURNING id) INSERT INTO c SELECT id, 2 FROM first ON CONFLICT (id) DO UPDATE SET n = 0;
INSERT INTO c SELECT g, 1 FROM generate_series(1, 1500) g ON CONFLICT (id) DO UPDATE SET n = c.n + 1;
INSERT INTO c SELECT id + 1, n + 1 FROM c ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE c.id % 2 = 0;
SELECT count(*), sum(n), sum(twice) FROM c;
WITH u AS (INSERT INTO c VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = 77 RETURNING id) UPDATE c SET n = c.n + 100 FROM u WHERE c.id IN (u.id, 2) RETURNING c.id;
WITH u AS (INSERT INTO c VALUES (3, 5) ON CONFLICT (id) DO UPDATE SET n = 78 + floor(random()) RETURNING id) DELETE FROM c WHERE id IN (SELECT id FROM u);
SELECT id, n FROM c WHERE id < 4 ORDER BY id;
CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE p0 PARTITION OF p DEFAULT;
INSERT INTO p VALUES (1, 1), (2, 2);
WITH u AS (INSERT INTO p VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = 77 RETURNING id) UPDATE p SET n = p.n + 100 FROM u RETURNING p.*;

-- Keys that are equal but spelled differently, and a key of several columns.
CREATE TABLE k (a numeric, b char(4), f float8, n int, PRIMARY KEY (a, b, f));
INSERT INTO k VALUES (1.0, 'x', 0, 1);
INSERT INTO k VALUES (1.00, 'x ', '-0', 2), (2, 'y', 'NaN', 2) ON CONFLICT (b, f, a) DO UPDATE SET n = excluded.n RETURNING *;
INSERT INTO k VALUES (1.000, 'x', 0, 3), (2, 'y', 'NaN', 3) ON CONFLICT (a, b, f) DO UPDATE SET a = excluded.a RETURNING *;
INSERT INTO k VALUES (1, 'x', 0, 4), (1.0, 'x ', '-0', 5) ON CONFLICT (a, b, f) DO UPDATE SET n = excluded.n;

-- Types of the user, and a function that upserts.
CREATE TYPE state AS ENUM ('new', 'seen');
CREATE DOMAIN small AS int CHECK (VALUE < 10);
CREATE TABLE d (id text PRIMARY KEY, state state DEFAULT 'new', n small DEFAULT 8, doc jsonb DEFAULT '{}');
CREATE FUNCTION see(key text) RETURNS text LANGUAGE sql AS $$
  INSERT INTO d VALUES (key) ON CONFLICT (id) DO UPDATE SET state = 'seen', n = d.n + 1, doc = d.doc || jsonb_build_object(key, d.state) RETURNING d::text $$;
SELECT see(x) FROM unnest(ARRAY['a', 'b', 'a']) x;
SELECT see('a');
INSERT INTO d VALUES ('b') ON CONFLICT (id) DO UPDATE SET state = 'seen', n = d.n + 1 RETURNING *;
INSERT INTO d VALUES ('b') ON CONFLICT (id) DO UPDATE SET n = d.n + 1;
