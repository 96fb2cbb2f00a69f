-- In WITH RECURSIVE a query may read one that is written after it.
CREATE TABLE b (id int PRIMARY KEY, x int);
CREATE TABLE c (id int PRIMARY KEY, y int);
INSERT INTO b SELECT i, i FROM generate_series(1, 6) i;
INSERT INTO c SELECT i * 2, i FROM generate_series(1, 6) i;
WITH RECURSIVE a AS (SELECT * FROM b), b AS (SELECT 100 AS x) SELECT * FROM a;
WITH a AS (SELECT * FROM b), b AS (SELECT 100 AS x) SELECT * FROM a;
WITH RECURSIVE a(n) AS (SELECT n FROM z UNION ALL SELECT n + 1 FROM a, top WHERE n < most),
  top AS (SELECT max(x) - n AS most FROM b, z GROUP BY n), z AS (SELECT 2 AS n) SELECT * FROM a;
WITH RECURSIVE a AS (WITH z AS (SELECT 1 AS n) SELECT * FROM z), z AS (SELECT n + 1 FROM a) SELECT * FROM z;
WITH RECURSIVE a AS (SELECT * FROM z), z AS (SELECT * FROM a) SELECT * FROM a;
WITH RECURSIVE a AS (SELECT * FROM z), z AS (SELECT 1), z AS (SELECT 2) SELECT * FROM a;
WITH RECURSIVE gone AS (DELETE FROM c WHERE id IN (SELECT * FROM last) RETURNING y), last AS (SELECT max(id) FROM c) SELECT * FROM gone;
WITH RECURSIVE more AS (INSERT INTO c VALUES (12, 6) RETURNING y), c AS (SELECT * FROM more) SELECT * FROM c;
CREATE VIEW forward AS WITH RECURSIVE a AS (SELECT * FROM b), b AS (SELECT y FROM c) SELECT * FROM a;
SELECT * FROM forward;

-- The columns of USING under a name of their own.
SELECT j.id, b.x, c.y FROM b JOIN c USING (id) AS j;
SELECT j.*, j, x FROM b FULL JOIN c USING (id) AS j WHERE j.id > 3;
SELECT * FROM b LEFT JOIN c USING (id) AS j WHERE EXISTS (SELECT FROM c WHERE y = j.id + 1);
SELECT d.id, j.id, j FROM b d LEFT JOIN (b JOIN c USING (id) AS j) ON j.id = d.id;
SELECT j.x FROM b JOIN c USING (id) AS j;
SELECT j.id FROM (b JOIN c USING (id) AS j) AS whole;
SELECT 1 FROM b JOIN c USING (id) AS b;
SELECT j.id, x FROM b JOIN c USING (id) AS j FOR UPDATE;
SELECT j.id FROM b JOIN c USING (id) AS j FOR UPDATE OF j;
CREATE VIEW used AS SELECT j.*, y FROM b RIGHT JOIN c USING (id) AS j;
SELECT * FROM used;
SELECT * FROM (SELECT id INTO nowhere FROM b) s;
