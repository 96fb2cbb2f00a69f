-- A parameter has the type of the use that PostgreSQL analyzes first. Most statements here use $1
-- as a smallint and as a bigint, so its described type shows the order.
CREATE TABLE t (id int PRIMARY KEY, i int, n bigint, a int[]);
PREPARE pick AS SELECT CASE WHEN $1 = '007' THEN 'same' ELSE $1::int::text END AS picked;
EXECUTE pick('7');
PREPARE optional AS SELECT CASE WHEN $1 = '' THEN 0 ELSE $1::int END AS picked;
EXECUTE optional('');
EXECUTE optional('12');
--@ describe
SELECT $1::int2 + $1::int8 AS x FROM t;
--@ describe
SELECT $1::int2 = $1::int8 AS x FROM t;
--@ describe
SELECT $1::int2 IS DISTINCT FROM $1::int8 AS x FROM t;
--@ describe
SELECT ($1::int2, 1) < (1, $1::int8) AS x FROM t;
--@ describe
SELECT nullif($1::int2, $1::int8) AS x FROM t;
--@ describe
SELECT coalesce($1::int2, $1::int8) AS x FROM t;
--@ describe
SELECT greatest($1::int2, $1::int8) AS x FROM t;
--@ describe
SELECT ARRAY[$1::int2, $1::int8] AS x FROM t;
--@ describe
SELECT mod($1::int2, $1::int8) AS x FROM t;
--@ describe
SELECT $1::int2 = 1 OR $1::int8 = 1 AS x FROM t;
--@ describe
SELECT $1::int2 IN ($1::int8, 2) AS x FROM t;
--@ describe
SELECT $1::int2 = ANY (ARRAY[$1::int8]) AS x FROM t;
--@ describe
SELECT $1::int2 IN (SELECT $1::int8) AS x FROM t;
--@ describe
SELECT $1::int2 > ALL (SELECT $1::int8) AS x FROM t;
--@ describe
SELECT ($1::int2, 1) = (SELECT $1::int8, 1) AS x FROM t;
--@ describe
SELECT ($1::int2, 1) IN (SELECT $1::int8, 1) AS x FROM t;
--@ describe
SELECT $1::int2 = (SELECT $1::int8) AS x FROM t;
--@ describe
SELECT (ARRAY[$1::int2])[$1::int8] AS x FROM t;
--@ describe
SELECT $1::int2 BETWEEN $1::int8 AND 3 AS x FROM t;
--@ describe
SELECT 1 BETWEEN $1::int2 AND $1::int8 AS x FROM t;
--@ describe
SELECT $1 BETWEEN 1 AND $1::int8 AS x FROM t;
--@ describe
SELECT $1 BETWEEN i AND $2 AS x FROM t;
--@ describe
SELECT $1 NOT BETWEEN SYMMETRIC i AND $2 AS x FROM t;
--@ describe
SELECT i BETWEEN $1 AND $1 + n AS x FROM t;
--@ describe
SELECT i IN ($1, n) AS x FROM t;
--@ describe
SELECT i IN ($1, $2, n) AS x FROM t;
--@ describe
SELECT i NOT IN ($1, 2.5, n) AS x FROM t;
--@ describe
SELECT CASE WHEN $1::int2 = 1 THEN 1 ELSE $1::int8 END AS x FROM t;
--@ describe
SELECT CASE WHEN true THEN $1::int2 ELSE $1::int8 END AS x FROM t;
--@ describe
SELECT CASE WHEN true THEN $1::int2 WHEN $1::int8 = 1 THEN 2 END AS x FROM t;
--@ describe
SELECT CASE $1::int2 WHEN $1::int8 THEN 1 END AS x FROM t;
--@ describe
SELECT CASE WHEN true THEN $1 ELSE n END AS x FROM t;
--@ describe
SELECT $1::int::text LIKE $1::text AS x FROM t;
--@ describe
SELECT $1::text || $1::int AS x FROM t;
--@ describe
SELECT position($1::text IN $1::int::text) AS x FROM t;
--@ describe
SELECT sum($1::int2) FILTER (WHERE $1::int8 = 1) AS x FROM t;
--@ describe
SELECT array_agg($1::int2 ORDER BY $1::int8) AS x FROM t;
--@ describe
SELECT array_agg(i ORDER BY $1::int2) FILTER (WHERE $1::int8 = 1) AS x FROM t;
--@ describe
SELECT percentile_disc($1::int2) WITHIN GROUP (ORDER BY $1::int8) AS x FROM t;
--@ describe
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY $1::int2) FILTER (WHERE $1::int8 = 1) AS x FROM t;
--@ describe
SELECT sum($1::int2) OVER (ORDER BY $1::int8) AS x FROM t;
--@ describe
SELECT sum(i) OVER (PARTITION BY $1::int2 ORDER BY $1::int8) AS x FROM t;
--@ describe
SELECT sum(i) OVER (ORDER BY $1::int2 ROWS $1::int8 PRECEDING) AS x FROM t;
--@ describe
SELECT sum(i) OVER (ORDER BY $1::int2) + $1::int8 AS x FROM t;
--@ describe
SELECT $1::int2 FROM (SELECT $1::int8) s;
--@ describe
SELECT $1::int2 FROM t WHERE $1::int8 = 1;
--@ describe
SELECT 1 FROM t JOIN (SELECT $1::int2) s ON $1::int8 = 1;
--@ describe
SELECT 1 FROM t GROUP BY $1::int2 HAVING $1::int8 = 1;
--@ describe
SELECT 1 FROM t GROUP BY $1::int2 ORDER BY $1::int8;
--@ describe
SELECT 1 FROM t HAVING $1::int2 = 1 ORDER BY $1::int8;
--@ describe
SELECT DISTINCT ON ($1::int2) 1 FROM t GROUP BY $1::int8;
--@ describe
SELECT 1 FROM t ORDER BY $1::int2 LIMIT $1::int8;
--@ describe
SELECT 1 FROM t LIMIT $1::int2 OFFSET $1::int8;
--@ describe
SELECT 1 UNION SELECT 2 LIMIT $1::int2 OFFSET $1::int8;
--@ describe
SELECT sum(i) OVER (ORDER BY $1::int2) FROM t WHERE $1::int8 = 1;
--@ describe
SELECT sum(i) OVER (ORDER BY $1::int2) FROM t LIMIT $1::int8;
--@ describe
SELECT sum(i) OVER (ORDER BY $1::int2), sum(i) OVER w FROM t WINDOW w AS (ORDER BY $1::int8);
--@ describe
SELECT $1::int2 UNION SELECT $1::int8;
--@ describe
WITH c AS (SELECT $1::int2) SELECT $1::int8 FROM c;
--@ describe
VALUES ($1::int2), ($1::int8);
--@ describe
INSERT INTO t (id, i) VALUES ($1::int2, $1::int8);
--@ describe
INSERT INTO t (id) VALUES ($1::int2) RETURNING $1::int8;
--@ describe
INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET i = $1::int2 WHERE $1::int8 = 1;
--@ describe
INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET i = $1::int2 RETURNING $1::int8;
--@ describe
UPDATE t SET i = $1::int2 WHERE $1::int8 = 1;
--@ describe
UPDATE t SET i = $1::int2 RETURNING $1::int8;
--@ describe
UPDATE t SET i = $1::int2 FROM (SELECT $1::int8) s;
--@ describe
UPDATE t SET a[$1::int2] = $1::int8;
--@ describe
DELETE FROM t WHERE $1::int2 = 1 RETURNING $1::int8;
--@ describe
MERGE INTO t USING (SELECT $1::int2 AS x) s ON $1::int8 = id WHEN MATCHED THEN DELETE;
--@ describe
MERGE INTO t USING (SELECT 1 AS x) s ON x = id WHEN MATCHED THEN UPDATE SET i = $1::int2 WHEN NOT MATCHED AND $1::int8 = 1 THEN DO NOTHING;
