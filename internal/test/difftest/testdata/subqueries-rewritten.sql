-- Subqueries that the planner turns into joins or values, and statements that it plans again for their parameters.
CREATE TABLE a (id int PRIMARY KEY, x int, n int NOT NULL, s text);
CREATE TABLE b (id int PRIMARY KEY, y int, m int NOT NULL, t text UNIQUE);
CREATE TABLE big (id int PRIMARY KEY, a int, state text);
CREATE INDEX ON big (a);
CREATE INDEX ON big (state);
INSERT INTO a VALUES (1, 1, 0, '1'), (2, 2, 2, 'two'), (3, NULL, 3, NULL), (4, 4, 4, '4'), (5, 4, 4, '');
INSERT INTO b VALUES (1, 1, 2, 'p'), (2, NULL, 2, 'q'), (3, 4, 3, NULL), (4, 4, 9, 'r');
INSERT INTO big SELECT i, i % 500, CASE WHEN i % 1000 = 0 THEN 'new' ELSE 'done' END FROM generate_series(1, 2500) i;

-- NOT IN and its NULLs
SELECT id FROM a WHERE n NOT IN (SELECT m FROM b);
SELECT id FROM a WHERE x NOT IN (SELECT m FROM b);
SELECT id FROM a WHERE n NOT IN (SELECT y FROM b);
SELECT id FROM a WHERE x NOT IN (SELECT y FROM b WHERE id <> 2);
SELECT id FROM a WHERE x NOT IN (SELECT DISTINCT y FROM b WHERE y IS NOT NULL);
SELECT id FROM a WHERE x NOT IN (SELECT y FROM b WHERE id > 9);
SELECT id FROM a WHERE x + 1 NOT IN (SELECT m::bigint FROM b);
SELECT id FROM a WHERE x <> ALL (SELECT y FROM b WHERE id <> 2);
SELECT id FROM a WHERE x <> ALL (SELECT y FROM b);
SELECT id FROM a WHERE s NOT IN (SELECT t FROM b WHERE id < 3 UNION ALL SELECT s FROM a WHERE id = 1);
SELECT id FROM a WHERE (id, n) NOT IN (SELECT id, m FROM b);
SELECT id FROM a WHERE (x, n) NOT IN (SELECT y, m FROM b);
SELECT id FROM a WHERE n NOT IN (SELECT m FROM b WHERE b.id >= a.id);
SELECT id FROM a WHERE x NOT IN (SELECT y FROM b WHERE b.id >= a.id);
SELECT id FROM a WHERE n NOT IN (SELECT m FROM b GROUP BY m HAVING count(*) > 1);
SELECT id FROM a WHERE n NOT IN (SELECT m FROM b GROUP BY ROLLUP (m));
SELECT id FROM a WHERE n NOT IN (SELECT b.m FROM a o LEFT JOIN b ON b.id = o.id);
SELECT a.id FROM a LEFT JOIN b ON b.id = a.id WHERE b.m NOT IN (SELECT n FROM a);
SELECT id, (SELECT count(*) FROM b WHERE b.id > a.id AND y NOT IN (SELECT n FROM a)) FROM a;

-- NOT
SELECT id FROM a WHERE NOT (x <> 4 OR s IS NULL);
SELECT id FROM a WHERE NOT (x < 2 AND NOT n >= 1);
SELECT id FROM a WHERE NOT ((x, s) IS NULL) AND NOT (x::float8 > 'NaN');
SELECT id FROM a WHERE NOT (x = 1 OR EXISTS (SELECT FROM b WHERE m = n) OR n IN (SELECT y FROM b WHERE id = 1));
SELECT id FROM a WHERE (x = 4) = true OR NOT ((n = 3) = true);
SELECT a.id, b.id FROM a LEFT JOIN b ON false;
SELECT a.id, b.id FROM a RIGHT JOIN b ON a.id = b.id WHERE false;
SELECT a.id, b.id FROM a FULL JOIN b ON false;
SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE m = n AND NULL);

-- LATERAL as a plain join
SELECT a.id, l.* FROM a JOIN LATERAL (SELECT t, 7 seven FROM b WHERE y = a.x) l ON true;
SELECT a.id, l.* FROM a LEFT JOIN LATERAL (SELECT coalesce(t, '-') t, 7 seven FROM b WHERE y = a.x AND m > a.n) l ON true;
SELECT a.id, l.* FROM a LEFT JOIN LATERAL (SELECT t FROM b WHERE y = a.x AND a.id > 4) l ON l.t IS NULL;
SELECT id, (SELECT count(*) FROM b, LATERAL (SELECT FROM big WHERE big.a = b.m AND big.id > a.id * 400) l) FROM a;

-- rows of constants
WITH p AS (SELECT 4 v, 'k' w) SELECT a.id, b.id, w FROM p, a, b WHERE y = v AND x = y;
SELECT a.id, p.* FROM a LEFT JOIN (SELECT 4 v, 'k' w) p ON x = v;
SELECT a.id, p.* FROM (SELECT 7 v) p LEFT JOIN a ON x = v;
SELECT k.*, b.id FROM (SELECT 'k' w, x FROM a) k LEFT JOIN b ON y = x AND w = 'k';
SELECT a.id, k.* FROM a LEFT JOIN (SELECT w, y FROM b, (SELECT 'k' w) p) k ON y = x;
SELECT a.id FROM a, (VALUES (NULL::int)) p (v) WHERE x = v OR n = 0;

-- a subquery as the key of a join, and below an aggregate
SELECT a.id, b.id FROM a LEFT JOIN b ON b.id = (SELECT max(id) FROM b WHERE y = a.x);
SELECT a.id, b.id FROM a LEFT JOIN b ON a.id = (SELECT min(id) FROM a WHERE x = b.y) AND m > 2;
SELECT a.id, b.id FROM a, b WHERE (SELECT max(id) FROM b WHERE y = a.x) = b.id AND a.id > 1;
SELECT a.id, b.id FROM a JOIN b ON b.id = (SELECT id FROM b WHERE y = a.x);
SELECT sum((SELECT count(*) FROM b WHERE y = x)), count(*) FILTER (WHERE EXISTS (SELECT FROM b WHERE m = n)) FROM a;
SELECT sum((SELECT id FROM b WHERE y = x)) FILTER (WHERE x < 4) FROM a;
SELECT (SELECT min(t) FROM b WHERE y = x), count(*) FROM a GROUP BY ROLLUP (1);

-- subqueries in branches that may not be reached
SELECT id FROM a WHERE id > 0 OR x = (SELECT 1 / (id - id) FROM b WHERE id = 1);
SELECT id FROM a WHERE id > 0 OR x = (SELECT id FROM b WHERE y = 4);
SELECT id FROM a WHERE id = 2 OR x = (SELECT y FROM b WHERE t = 'r') OR x = (SELECT y FROM b WHERE id = 9);
SELECT id FROM a WHERE id = 2 OR EXISTS (SELECT FROM b WHERE id = 9) OR x = (SELECT 1);
SELECT id, CASE WHEN id > 3 THEN (SELECT t FROM b WHERE id = 1) END FROM a;

-- ranks and ties
SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY n DESC) r FROM a) s WHERE r <= 2 ORDER BY id;
SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY x NULLS FIRST) r FROM a) s WHERE r = 4 ORDER BY id;
SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY x) r FROM a) s WHERE r < 1;
SELECT n FROM a ORDER BY n OFFSET 2 FETCH FIRST 2 ROWS WITH TIES;
SELECT id, lead(id, 2) OVER (ORDER BY id), sum(n) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING) FROM a ORDER BY id LIMIT 2;
PREPARE ranked(int) AS SELECT id FROM (SELECT id, rank() OVER (ORDER BY n DESC) r FROM a) s WHERE r <= $1 ORDER BY id;
EXECUTE ranked(1);
EXECUTE ranked(-1);
EXECUTE ranked(NULL);

-- frames that shards are asked for, with values that may fail
ANALYZE a, b, big;
SELECT id, (SELECT count(*) FROM big WHERE big.a = 12 / n AND n <> 0) FROM a;
SELECT id, CASE WHEN n > 0 THEN (SELECT count(*) FROM big WHERE big.a = 12 / n) END FROM a;
SELECT id, CASE WHEN s ~ '^\d' THEN (SELECT state FROM big WHERE big.id = s::int) END FROM a;
SELECT id, (SELECT count(*) FROM big WHERE big.a = 12 / n) FROM a;
SELECT id, unnest(ARRAY(SELECT id FROM big WHERE big.a = x AND id < 600)) FROM a;
UPDATE big SET a = 3 WHERE id IN (1, 2, 501) RETURNING id, (SELECT count(*) FROM big o WHERE o.a = big.id);
DELETE FROM big WHERE a = 7 RETURNING id, (SELECT count(*) FROM big o WHERE o.a = big.a);
INSERT INTO big VALUES (3001, 8, 'done'), (3002, 8, 'done') RETURNING id, (SELECT count(*) FROM big o WHERE o.a = big.a);

-- plans for the values of parameters
PREPARE optional(int, text) AS SELECT count(*) FROM big WHERE ($1 IS NULL OR a = $1) AND state = coalesce($2, state);
EXECUTE optional(0, NULL);
EXECUTE optional(NULL, 'new');
EXECUTE optional(1, NULL);
EXECUTE optional(NULL, NULL);
EXECUTE optional(0, 'new');
PREPARE switched(bool, int) AS SELECT id FROM a WHERE NOT ($1 OR x = 1) OR CASE WHEN $2 > 0 THEN n = $2 WHEN $2 < 0 THEN x IS NULL END;
EXECUTE switched(true, 4);
EXECUTE switched(NULL, -1);
EXECUTE switched(false, NULL);
PREPARE guarded(int) AS SELECT id FROM a WHERE CASE WHEN id > 0 THEN true WHEN 1 / $1 > 0 THEN n = 1 END;
EXECUTE guarded(1);
PREPARE sorted(text) AS SELECT id FROM a ORDER BY CASE WHEN $1 = 'x' THEN x END DESC, CASE $1 WHEN 'n' THEN -n END, id LIMIT 3;
EXECUTE sorted('x');
EXECUTE sorted('n');
EXECUTE sorted(NULL);
PREPARE rare(text) AS WITH r AS MATERIALIZED (SELECT id FROM big WHERE state = $1) SELECT count(*), $1 FROM r;
EXECUTE rare('new');
EXECUTE rare('done');
EXECUTE rare('none');
EXECUTE rare(NULL);
PREPARE changed(int) AS UPDATE a SET s = 'c' WHERE $1 IS NULL OR id = $1;
EXECUTE changed(1);
EXECUTE changed(NULL);
SET app.role = 'admin';
PREPARE visible AS SELECT id FROM a WHERE current_setting('app.role') = 'admin' OR x = 4;
EXECUTE visible;
SET app.role = 'user';
EXECUTE visible;

-- LIMIT and OFFSET as parameters: values of one size class share a plan
PREPARE sized(int, bigint) AS SELECT p.id, q.state FROM big p JOIN big q ON q.id = p.a ORDER BY p.id DESC LIMIT $1 OFFSET $2;
EXECUTE sized(5, 7);
EXECUTE sized(6, 8);
EXECUTE sized(0, 0);
EXECUTE sized(NULL, 2492);
EXECUTE sized(2, NULL);
EXECUTE sized(2147483647, 9223372036854775807);
EXECUTE sized(-1, 0);
EXECUTE sized(1, -1);
PREPARE numbered(int, int) AS SELECT id, state FROM big ORDER BY a, id LIMIT 6 / $1 OFFSET ($2 - 1) * $1;
EXECUTE numbered(3, 400);
EXECUTE numbered(3, 401);
EXECUTE numbered(0, 1);

-- a joined row that bounds the other side: present, missing, with NULLs, or not single
PREPARE behind(int) AS SELECT big.id, c.* FROM big, (SELECT a AS ca, id AS ci FROM big WHERE id = $1) c
  WHERE big.a = c.ca AND big.id >= c.ci OR big.a > c.ca ORDER BY big.a, big.id LIMIT 4 OFFSET 1;
EXECUTE behind(1507);
EXECUTE behind(2499);
EXECUTE behind(0);
EXECUTE behind(NULL);
PREPARE nullable(int) AS SELECT a.id, c.y, c FROM (SELECT y FROM b WHERE id = $1) c JOIN a ON a.x >= c.y OR c.y IS NULL ORDER BY a.id;
EXECUTE nullable(2);
EXECUTE nullable(3);
EXECUTE nullable(9);
SELECT count(*) FROM a, (SELECT y FROM b WHERE id = 9) c WHERE a.x > coalesce(c.y, 0);
SELECT count(*) FROM a, (SELECT y FROM b WHERE id = 9) c WHERE a.x > 1 / coalesce(c.y, 0);
SELECT a.id, c.y FROM a, (SELECT y FROM b WHERE m = 2) c WHERE a.x >= c.y OR c.y IS NULL ORDER BY 1, 2;
SELECT a.id, c.y FROM a, (SELECT y FROM b WHERE id IN (1, 3)) c WHERE a.x >= c.y ORDER BY 1, 2;
SELECT a.id, c.m FROM a, (SELECT m FROM b ORDER BY m FETCH FIRST 1 ROW WITH TIES) c WHERE a.n > c.m ORDER BY 1;
SELECT a.id, c.m FROM a, (SELECT m FROM b ORDER BY m LIMIT 1 OFFSET 2) c WHERE a.n > c.m ORDER BY 1;
SELECT a.id, c.* FROM a, (SELECT min(m), avg(m), 'x' AS tag FROM b) c WHERE a.n > c.min ORDER BY 1;
SELECT a.id, c.y FROM a LEFT JOIN (SELECT y FROM b WHERE id = 3) c ON a.x >= c.y ORDER BY 1;
SELECT b.id, s.* FROM b LEFT JOIN (SELECT a.id, c.y FROM a, (SELECT y FROM b WHERE id = 3) c WHERE a.x >= c.y) s ON s.id = b.id ORDER BY 1;
SELECT a.id, b.id FROM a, (SELECT m FROM b WHERE t = 'q') lo, (SELECT m FROM b WHERE id = 4) hi, b WHERE a.n > lo.m AND a.n < hi.m AND b.id = a.id ORDER BY 1;
SELECT id, (SELECT count(*) FROM a, (SELECT m FROM b WHERE id = o.id) c WHERE a.n > c.m) FROM b o ORDER BY 1;
SELECT id, (SELECT count(*) FROM a, (SELECT m FROM b WHERE id = 1) c WHERE a.n > c.m AND a.id > o.id) FROM b o ORDER BY 1;
SELECT c.m, count(*) FROM a, (SELECT m FROM b WHERE id = 1) c WHERE a.n >= c.m GROUP BY ROLLUP (c.m) ORDER BY 1;
SELECT a.id FROM a, (SELECT m FROM b WHERE id = 1) c WHERE a.n >= c.m ORDER BY 1 FOR UPDATE;

-- materialized CTEs of which only the first rows are read
WITH c AS MATERIALIZED (SELECT id FROM big ORDER BY id DESC) SELECT * FROM c LIMIT 3 OFFSET 1;
WITH c AS MATERIALIZED (SELECT id FROM big ORDER BY a, id) SELECT * FROM c WHERE id::text LIKE '%499' LIMIT 2;
WITH c AS MATERIALIZED (SELECT id FROM big WHERE id > 2498 ORDER BY id) SELECT * FROM c LIMIT 5;
WITH c AS (SELECT id FROM big ORDER BY id) SELECT * FROM ((TABLE c LIMIT 2 OFFSET 1500) UNION ALL (TABLE c LIMIT 2)) s ORDER BY 1;
WITH c AS (SELECT id FROM big ORDER BY id) SELECT id, (SELECT count(*) FROM c) FROM c LIMIT 2;
WITH c AS (SELECT id FROM big ORDER BY id) SELECT id, (SELECT d.id FROM c d WHERE d.id > c.id * 1000 LIMIT 1) FROM c LIMIT 3;
SELECT id, (WITH c AS MATERIALIZED (SELECT id FROM big WHERE a = b.m ORDER BY id) SELECT id FROM c LIMIT 1 OFFSET 1) FROM b ORDER BY 1;
WITH c AS MATERIALIZED (SELECT 1 / (id - 2) FROM big ORDER BY id) SELECT * FROM c LIMIT 3;
WITH c AS MATERIALIZED (UPDATE big SET state = 'seen' WHERE id > 1000 RETURNING state) SELECT * FROM c LIMIT 1;
WITH d AS (DELETE FROM big WHERE id < 3), c AS MATERIALIZED (SELECT id FROM big ORDER BY id) SELECT * FROM c LIMIT 3;
SELECT state, count(*) FROM big GROUP BY 1 ORDER BY 1;

-- arms of an OR that bound a column by different parameters
PREPARE upward(int, int, int) AS SELECT a, id FROM big WHERE a = $1 AND id > $2 OR a > $3 ORDER BY a, id LIMIT 4;
EXECUTE upward(7, 1500, 7);
EXECUTE upward(7, 1500, 300);
EXECUTE upward(300, 1500, 7);
EXECUTE upward(NULL, 1500, 7);
EXECUTE upward(7, 1500, NULL);
EXECUTE upward(NULL, NULL, NULL);
PREPARE downward(int, int, int) AS SELECT a, id FROM big WHERE $3 > a OR a = $1 AND id < $2 ORDER BY a DESC, id DESC LIMIT 4;
EXECUTE downward(7, 1000, 7);
EXECUTE downward(300, 1000, 7);
EXECUTE downward(7, 1000, 300);
EXECUTE downward(7, 1000, NULL);
PREPARE apart(int, int) AS SELECT id FROM big WHERE id < $1 OR id > $2 ORDER BY id LIMIT 4;
EXECUTE apart(5, 2498);
