-- Idioms of frameworks, queues and reports.
CREATE TABLE queue (id bigserial PRIMARY KEY, kind text NOT NULL, payload jsonb NOT NULL DEFAULT '{}', run_at timestamptz NOT NULL DEFAULT '2024-01-01', attempts int NOT NULL DEFAULT 0, locked_by text);
INSERT INTO queue (kind, payload) SELECT CASE i % 2 WHEN 0 THEN 'mail' ELSE 'sync' END, jsonb_build_object('n', i) FROM generate_series(1, 10) i;
--@ unordered
UPDATE queue SET locked_by = 'w1', attempts = attempts + 1 WHERE id IN (SELECT id FROM queue WHERE locked_by IS NULL AND kind = 'mail' ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 2) RETURNING id, payload->>'n' AS n;
WITH next AS (SELECT id FROM queue WHERE locked_by IS NULL ORDER BY run_at, id LIMIT 1 FOR UPDATE SKIP LOCKED) UPDATE queue q SET locked_by = 'w2' FROM next WHERE q.id = next.id RETURNING q.id, q.kind;
DELETE FROM queue USING (SELECT id FROM queue WHERE locked_by = 'w1' ORDER BY id LIMIT 1) done WHERE queue.id = done.id RETURNING queue.id;
WITH ins AS (INSERT INTO queue (kind) VALUES ('new') RETURNING id), log AS (SELECT count(*) AS n FROM queue) SELECT ins.id IS NOT NULL, log.n FROM ins, log;
INSERT INTO queue (id, kind) VALUES (1, 'mail') ON CONFLICT (id) DO UPDATE SET attempts = queue.attempts + EXCLUDED.attempts + 1, kind = COALESCE(EXCLUDED.kind, queue.kind) RETURNING attempts;
UPDATE queue AS q SET attempts = v.a, kind = v.k FROM (VALUES (1, 5, 'x'), (3, 6, 'y')) AS v(id, a, k) WHERE q.id = v.id RETURNING q.id, q.attempts;
UPDATE queue SET (kind, attempts) = (SELECT 'z', max(attempts) FROM queue) WHERE id = 1 RETURNING kind, attempts;
UPDATE queue SET attempts = DEFAULT, payload = payload || jsonb_build_object('seen', true) WHERE id = 1 RETURNING attempts, payload;
INSERT INTO queue (kind, payload) SELECT kind, payload FROM queue WHERE id = 3 RETURNING kind;
SELECT EXISTS (SELECT 1 FROM queue WHERE kind = 'none'), 1 AS one FROM queue LIMIT 1;
SELECT 1 AS one FROM queue WHERE kind = 'mail' LIMIT 1;
SELECT count(*) AS total, count(*) OVER () AS pages, kind FROM queue GROUP BY kind ORDER BY kind;
SELECT kind, attempts, row_number() OVER (PARTITION BY kind ORDER BY id) AS rn FROM queue ORDER BY kind, rn LIMIT 5;
SELECT * FROM (SELECT q.*, rank() OVER (PARTITION BY kind ORDER BY id DESC) AS r FROM queue q) t WHERE r = 1 AND kind <> 'new' ORDER BY kind;
SELECT id FROM queue WHERE (kind, id) IN (('mail', 2), ('sync', 5)) ORDER BY id;
SELECT id FROM queue WHERE id = ANY ('{1,3,99}'::bigint[]) ORDER BY id;
SELECT id FROM queue WHERE id <> ALL (ARRAY[1, 2, 3, 4, 5, 6, 7]) AND kind NOT IN ('new') ORDER BY id LIMIT 2;
SELECT q.id FROM queue q WHERE q.id > (SELECT avg(id) FROM queue p WHERE p.kind = q.kind) AND kind = 'sync' ORDER BY 1;
CREATE TABLE sales (day date, region text, product text, amount numeric);
INSERT INTO sales SELECT date '2024-01-01' + i, (ARRAY['eu', 'us'])[1 + i % 2], (ARRAY['a', 'b', 'c'])[1 + i % 3], i FROM generate_series(0, 40) i;
SELECT region, product, sum(amount) FROM sales GROUP BY ROLLUP (region, product) ORDER BY region NULLS LAST, product NULLS LAST;
SELECT region, sum(amount) FILTER (WHERE product = 'a') AS a, sum(CASE WHEN product = 'b' THEN amount ELSE 0 END) AS b, round(100.0 * sum(amount) / sum(sum(amount)) OVER (), 1) AS pct FROM sales GROUP BY region HAVING sum(amount) > 0 ORDER BY region;
SELECT date_trunc('week', day)::date AS week, sum(amount), sum(sum(amount)) OVER (ORDER BY date_trunc('week', day)) AS running FROM sales GROUP BY 1, date_trunc('week', day) ORDER BY 1;
SELECT d::date, coalesce(sum(s.amount), 0) FROM generate_series('2024-02-08'::date, '2024-02-13', '1 day') d LEFT JOIN sales s ON s.day = d::date GROUP BY d ORDER BY d;
SELECT day, amount - lag(amount, 1, 0::numeric) OVER w AS diff, first_value(amount) OVER w, ntile(4) OVER w, cume_dist() OVER w > 0.9 AS top FROM sales WHERE region = 'eu' WINDOW w AS (ORDER BY day) ORDER BY day DESC LIMIT 3;
SELECT region, array_agg(DISTINCT product ORDER BY product), string_agg(DISTINCT product, '' ORDER BY product DESC), count(DISTINCT product), min(day), max(day) - min(day) FROM sales GROUP BY region ORDER BY region;
SELECT region FROM sales EXCEPT SELECT 'eu' UNION ALL SELECT 'x' ORDER BY 1;
(SELECT product FROM sales ORDER BY amount DESC LIMIT 1) UNION (SELECT product FROM sales ORDER BY amount LIMIT 1) ORDER BY 1;
CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree, name text);
INSERT INTO tree VALUES (1, NULL, 'root'), (2, 1, 'a'), (3, 1, 'b'), (4, 2, 'a1'), (5, 4, 'a11');
WITH RECURSIVE t AS (SELECT id, name, 0 AS depth, ARRAY[id] AS path FROM tree WHERE parent IS NULL UNION ALL SELECT c.id, c.name, depth + 1, path || c.id FROM tree c JOIN t ON c.parent = t.id) SELECT repeat('  ', depth) || name AS shown, path FROM t ORDER BY path;
WITH RECURSIVE up AS (SELECT * FROM tree WHERE id = 5 UNION SELECT p.* FROM tree p JOIN up ON p.id = up.parent) SELECT string_agg(name, '/' ORDER BY id) FROM up;
DELETE FROM tree WHERE id IN (WITH RECURSIVE d AS (SELECT 2 AS id UNION ALL SELECT t.id FROM tree t JOIN d ON t.parent = d.id) SELECT id FROM d);
SELECT id FROM tree ORDER BY id;
CREATE MATERIALIZED VIEW totals AS SELECT region, sum(amount) AS total FROM sales GROUP BY region;
CREATE UNIQUE INDEX ON totals (region);
INSERT INTO sales VALUES ('2024-03-01', 'eu', 'a', 1000);
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
SELECT * FROM totals ORDER BY region;
BEGIN;
SET LOCAL work_mem = '8MB';
SHOW work_mem;
SAVEPOINT active_record_1;
INSERT INTO tree VALUES (1, NULL, 'dup');
ROLLBACK TO SAVEPOINT active_record_1;
RELEASE SAVEPOINT active_record_1;
SELECT count(*) FROM tree;
COMMIT AND CHAIN;
SELECT now() IS NOT NULL;
ROLLBACK;
SELECT pg_advisory_xact_lock(hashtext('job')), hashtext('job') = hashtext('job');
SELECT hashtext(''), hashtext('a'), hashtext('abcd'), hashtext('abcdefgh'), hashtext('elf letters'), hashtext('twelve chars'), hashtext('thirteen char'), hashtext('日本語のとても長い文章です');
SELECT hashtextextended('', 0), hashtextextended('abc', 0), hashtextextended('abcdefghijklmnop', 7), hashtextextended('abc', -1);
SELECT t.relname, a.attname FROM pg_class t JOIN pg_attribute a ON a.attrelid = t.oid WHERE t.oid = 'tree'::regclass AND a.attnum > 0 ORDER BY a.attnum;
--@ params 2 | mail
SELECT id, kind FROM queue WHERE id >= $1 AND kind = $2 ORDER BY id LIMIT 1;
--@ params {1,3}
SELECT count(*) FROM queue WHERE id = ANY ($1);
--@ params \N
SELECT count(*) FROM queue WHERE $1::text IS NULL OR kind = $1;
--@ describe
INSERT INTO queue (kind, payload, run_at) VALUES ($1, $2, $3) RETURNING id;
--@ describe
SELECT * FROM queue WHERE run_at < $1 - interval '1 hour' LIMIT $2 OFFSET $3;
