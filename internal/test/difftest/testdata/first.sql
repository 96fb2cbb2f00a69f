-- What the harness itself can do.
SELECT 1 AS a, 'x' AS b, NULL::numeric AS n;
SELECT 1/0;
SELECT 1; SELECT 2 AS two;
CREATE TABLE t (id bigint PRIMARY KEY, v text, x numeric(6, 2));
COPY t FROM STDIN;
1	one	1.50
2	two	\N
3	\N	-3
\.
SELECT * FROM t;
SELECT * FROM t ORDER BY id DESC;
COPY t TO STDOUT (FORMAT csv, HEADER);
--@ binary
SELECT * FROM t WHERE id < 3;
--@ params 2 | \N
SELECT id, v FROM t WHERE id >= $1 AND ($2::text IS NULL OR v = $2);
--@ describe
SELECT id + $1, v || $2, now() - $3 FROM t WHERE x = $4;
BEGIN;
UPDATE t SET x = 10 WHERE id = 1;
--@ session b
--@ start
UPDATE t SET x = x + 1 WHERE id = 1 RETURNING x;
--@ session a
COMMIT;
--@ finish b
SELECT x FROM t WHERE id = 1;
DROP TABLE t;
