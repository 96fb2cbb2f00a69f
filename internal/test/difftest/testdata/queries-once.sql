-- What runs once, and what runs as far as it is read.
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r) SELECT * FROM r LIMIT 3;
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r) SELECT sum(n) FROM (SELECT n FROM r LIMIT 10000) x;
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r WHERE n < 50) SELECT count(*), sum(a.n + b.n) FROM r a JOIN r b ON a.n = b.n + 1;
WITH RECURSIVE r(n) AS (VALUES (1) UNION SELECT n * 2 % 31 FROM r) SELECT n, (SELECT count(*) FROM r x WHERE x.n < r.n) FROM r ORDER BY n;
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r WHERE n < 2000) SELECT count(*), min(n), max(n) FROM r;
WITH RECURSIVE r(n) AS (VALUES (1), (5) UNION ALL SELECT n + 1 FROM r WHERE n < 7) SELECT (SELECT max(n) FROM r), (SELECT min(n) FROM r), (SELECT count(*) FROM r);
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 + 0 * (1 / (3 - n)) FROM r) SELECT count(*) FROM r;
SELECT i, (WITH RECURSIVE r(n) AS (VALUES (i) UNION ALL SELECT n + 1 FROM r WHERE n < 5) SELECT string_agg(n::text, ',') FROM r) FROM generate_series(1, 6) i;

-- A sub-query that needs nothing of the rows around it.
CREATE TABLE task (id int PRIMARY KEY, state text, token uuid);
INSERT INTO task SELECT i, 'new' FROM generate_series(1, 300) i;
SELECT count(DISTINCT r) FROM (SELECT (SELECT random()) r FROM task) x;
DELETE FROM task WHERE id IN (SELECT id FROM task ORDER BY random() LIMIT 10);
UPDATE task SET state = 'taken' WHERE id = (SELECT id FROM task WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED);
SELECT count(*) FROM task WHERE state = 'taken';
UPDATE task SET token = (SELECT gen_random_uuid());
SELECT count(DISTINCT token) FROM task;
SELECT count(*) FROM task WHERE id = ANY (ARRAY(SELECT id FROM task ORDER BY random() LIMIT 7));

-- One that depends on a row sees its value, not an equal one.
CREATE TABLE span (id int PRIMARY KEY, v interval, n numeric);
INSERT INTO span VALUES (1, '1 month', 1.0), (2, '30 days', 1.00), (3, '720:00', 1);
SELECT id, (SELECT '2024-01-31'::date + s.v), (SELECT s.n::text) FROM span s ORDER BY id;
SELECT id, EXISTS (SELECT 1 FROM span x WHERE '2024-01-31'::date + s.v = '2024-02-29') FROM span s ORDER BY id;

-- What a CASE compares is computed once for all its branches.
SELECT count(*) FROM generate_series(1, 1000) WHERE CASE floor(random() * 2)::int WHEN 0 THEN 'a' WHEN 1 THEN 'b' END IS NULL;
SELECT count(*) FROM generate_series(1, 1000) WHERE CASE (floor(random() * 2)::int, 1) WHEN (0, 1) THEN 'a' WHEN (1, 1) THEN 'b' END IS NULL;
SELECT count(*) FROM task WHERE CASE (SELECT floor(random() * 2)::int + 0 * id) WHEN 0 THEN 'a' WHEN 1 THEN 'b' END IS NULL;
SELECT count(*) FROM task WHERE CASE CASE floor(random() * 2)::int WHEN 0 THEN 'a' WHEN 1 THEN 'b' END WHEN 'a' THEN 0 WHEN 'b' THEN 1 END IS NULL;
SELECT count(*) > 0 FROM task GROUP BY CASE floor(random() * 1)::int WHEN 0 THEN 'a' WHEN 1 THEN 'b' END;
SELECT CASE count(*) + floor(random())::int WHEN 1 THEN 'one' WHEN 290 THEN 'all' ELSE 'some' END FROM task;

-- A generated column is made of the value that is stored.
CREATE SEQUENCE drawn;
CREATE TABLE twice (id int PRIMARY KEY, x float8 DEFAULT nextval('drawn'), y float8 GENERATED ALWAYS AS (x) STORED UNIQUE, z text, short varchar(9) GENERATED ALWAYS AS (left(z, 3)) STORED);
INSERT INTO twice (id, x) SELECT i, i FROM generate_series(1, 5) i;
UPDATE twice SET x = random() RETURNING id, x = y;
SELECT count(*) FROM twice WHERE x = y;
UPDATE twice SET x = DEFAULT, z = gen_random_uuid() RETURNING id, x = y, short = left(z, 3);
INSERT INTO twice (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET x = 100 + random(), z = 'abcd' RETURNING id, x = y, short;
INSERT INTO twice (id, x) SELECT 10, x FROM twice WHERE id = 1;
SELECT count(*) FROM twice t WHERE x = y AND EXISTS (SELECT FROM twice u WHERE u.y = t.x);
UPDATE twice SET x = 1000 + id, z = 'zyxw' WHERE id = 2 RETURNING *;

-- Several columns take their values from one row.
CREATE TABLE spawn (x int PRIMARY KEY, y int, z text);
INSERT INTO spawn SELECT i, i, 'z' || i FROM generate_series(1, 50) i;
CREATE TABLE placed (id int PRIMARY KEY, a int, b int, c text);
INSERT INTO placed SELECT i FROM generate_series(1, 40) i;
UPDATE placed SET (a, b, c) = (SELECT x, y, z FROM spawn ORDER BY random() LIMIT 1);
SELECT count(*) FILTER (WHERE a = b AND c = 'z' || a), count(DISTINCT a) FROM placed;
UPDATE placed SET (a, b) = (SELECT x, y FROM spawn WHERE x <> placed.id ORDER BY random() LIMIT 1), c = 'own';
SELECT count(*) FILTER (WHERE a = b), count(DISTINCT a) > 1 FROM placed;
INSERT INTO placed VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET (a, b) = (SELECT x, y FROM spawn WHERE x <> excluded.id ORDER BY random() LIMIT 1) RETURNING id, a = b;
UPDATE placed SET (a, b) = (SELECT x, y FROM spawn WHERE x = placed.id + 48), (b, c) = (SELECT 1, 'x') WHERE id < 4;
UPDATE placed SET (a, b) = (SELECT x, y FROM spawn WHERE x = placed.id + 48), c = 'last' WHERE id < 4 RETURNING *;
UPDATE placed SET (a, b) = (SELECT x, y FROM spawn WHERE x >= placed.id) WHERE id < 4;
UPDATE placed SET (a, c) = (SELECT y, z FROM spawn WHERE x = 7), (b) = (SELECT 5) WHERE id = 4 RETURNING *;
