-- MERGE.
CREATE TABLE stock (sku int PRIMARY KEY, n int NOT NULL DEFAULT 0 CHECK (n >= 0), note text, twice int GENERATED ALWAYS AS (n * 2) STORED);
CREATE TABLE moves (id int PRIMARY KEY, sku int, delta int, why text);
INSERT INTO stock (sku, n, note) VALUES (1, 10, 'a'), (2, 5, 'b'), (3, 0, NULL), (4, 7, 'd');
INSERT INTO moves VALUES (1, 1, -10, 'sold'), (2, 2, 3, 'came'), (3, 9, 4, 'new'), (4, 8, -1, 'wrong'), (5, NULL, 2, 'none');
MERGE INTO stock s USING moves m ON s.sku = m.sku
WHEN MATCHED AND s.n + m.delta = 0 THEN DELETE
WHEN MATCHED THEN UPDATE SET n = s.n + m.delta, note = coalesce(s.note, '') || m.why
WHEN NOT MATCHED AND m.delta > 0 AND m.sku IS NOT NULL THEN INSERT (sku, n, note) VALUES (m.sku, m.delta, m.why)
WHEN NOT MATCHED THEN DO NOTHING;
SELECT * FROM stock ORDER BY sku;
MERGE INTO stock USING (VALUES (2, 1), (10, 2)) AS v(sku, n) ON stock.sku = v.sku WHEN MATCHED THEN UPDATE SET n = stock.n + v.n WHEN NOT MATCHED THEN INSERT (sku, n) VALUES (v.sku, v.n);
SELECT * FROM stock ORDER BY sku;
-- branches are tried in order
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND m.sku = 2 THEN DO NOTHING WHEN MATCHED THEN UPDATE SET note = 'seen';
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND false THEN DELETE;
MERGE INTO stock s USING moves m ON false WHEN MATCHED THEN DELETE;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED THEN DO NOTHING WHEN NOT MATCHED THEN DO NOTHING;
SELECT sku, note FROM stock ORDER BY sku;
-- a row changes once
INSERT INTO moves VALUES (6, 2, 1, 'again');
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = s.n + m.delta;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED THEN DELETE;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND m.delta = 1 THEN DELETE WHEN MATCHED THEN UPDATE SET n = 0;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND m.delta = 1 THEN UPDATE SET n = 50;
MERGE INTO stock s USING (SELECT sku, sum(delta) AS delta FROM moves WHERE sku IS NOT NULL GROUP BY sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = s.n + m.delta;
SELECT sku, n, twice FROM stock ORDER BY sku;
-- constraints
MERGE INTO stock s USING moves m ON s.sku = m.sku AND m.id = 2 WHEN MATCHED THEN UPDATE SET n = -1;
MERGE INTO stock s USING (SELECT 2 AS sku) m ON false WHEN NOT MATCHED THEN INSERT (sku) VALUES (m.sku);
MERGE INTO stock s USING (SELECT 70 AS sku) m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (sku, n) VALUES (m.sku, NULL);
MERGE INTO stock s USING (SELECT 71 AS sku) m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT VALUES (m.sku, DEFAULT, 'by default');
MERGE INTO stock s USING (SELECT 72 AS sku) m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (sku, twice) VALUES (m.sku, 5);
MERGE INTO stock s USING (SELECT 71 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET twice = 5;
MERGE INTO stock s USING (SELECT 71 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET (n, note) = (SELECT 3, 'from a query'), sku = s.sku + 1;
MERGE INTO stock s USING (SELECT 72 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = DEFAULT, note = DEFAULT;
SELECT * FROM stock WHERE sku > 60 ORDER BY sku;
-- names
MERGE INTO stock USING moves ON sku = id WHEN MATCHED THEN DELETE;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (sku) VALUES (s.sku);
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN NOT MATCHED AND s.n > 0 THEN DO NOTHING;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET nosuch = 1;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (nosuch) VALUES (1);
MERGE INTO stock s USING moves s ON true WHEN MATCHED THEN DELETE;
MERGE INTO stock USING stock ON true WHEN MATCHED THEN DELETE;
MERGE INTO nosuch s USING moves m ON true WHEN MATCHED THEN DELETE;
MERGE INTO stock s USING (SELECT s.sku) m ON true WHEN MATCHED THEN DELETE;
-- what cannot be
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED THEN DELETE WHEN MATCHED THEN DO NOTHING;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND count(*) > 1 THEN DELETE;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN MATCHED AND s.n THEN DELETE;
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (sku, n) VALUES (1);
MERGE INTO stock s USING moves m ON s.sku = m.sku WHEN NOT MATCHED THEN INSERT (sku) VALUES (1, 2);
CREATE VIEW stocked AS SELECT * FROM stock WHERE n > 0;
MERGE INTO stocked s USING moves m ON s.sku = m.sku WHEN MATCHED THEN DELETE;
MERGE INTO moves m USING stocked s ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET why = s.note;
SELECT * FROM moves ORDER BY id;
WITH a AS (MERGE INTO stock s USING moves m ON true WHEN MATCHED THEN DELETE) SELECT 1;
-- with CTEs, subqueries, parameters
WITH late AS (SELECT sku, max(id) AS id FROM moves GROUP BY sku) MERGE INTO stock s USING late ON late.sku = s.sku WHEN MATCHED AND EXISTS (SELECT 1 FROM moves m WHERE m.id = late.id AND m.delta > 0) THEN UPDATE SET note = (SELECT why FROM moves m WHERE m.id = late.id);
--@ params 2 | 100 | changed
MERGE INTO stock s USING (SELECT $1::int AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = $2, note = $3 WHEN NOT MATCHED THEN INSERT (sku, n, note) VALUES (m.sku, $2, $3);
--@ params 200 | 100 | added
MERGE INTO stock s USING (SELECT $1::int AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = $2, note = $3 WHEN NOT MATCHED THEN INSERT (sku, n, note) VALUES (m.sku, $2, $3);
--@ describe
MERGE INTO stock s USING (SELECT $1::int AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = $2, note = $3;
SELECT * FROM stock ORDER BY sku;
MERGE INTO stock s USING stock o ON s.sku = o.sku + 1 AND s.sku < 10 WHEN MATCHED THEN UPDATE SET note = 'after ' || o.sku;
MERGE INTO stock s USING generate_series(1, 3) g ON s.sku = g WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (sku, n) VALUES (g, g);
MERGE INTO stock s USING moves m JOIN stock o ON o.sku = m.sku ON s.sku = o.sku AND m.id = 2 WHEN MATCHED THEN UPDATE SET note = o.note || m.why;
SELECT * FROM stock ORDER BY sku;
PREPARE up (int, int) AS MERGE INTO stock s USING (SELECT $1 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN UPDATE SET n = $2 WHEN NOT MATCHED THEN INSERT (sku, n) VALUES (m.sku, $2);
EXECUTE up (1, 11);
EXECUTE up (300, 3);
SELECT sku, n FROM stock ORDER BY sku;
-- identity, serial and no primary key
CREATE TABLE log (id int GENERATED ALWAYS AS IDENTITY, name text, at int);
INSERT INTO log (name, at) VALUES ('x', 1), ('x', 1), ('y', 2);
MERGE INTO log USING (VALUES ('x', 5), ('z', 6)) v(name, at) ON log.name = v.name WHEN MATCHED THEN UPDATE SET at = v.at WHEN NOT MATCHED THEN INSERT (name, at) VALUES (v.name, v.at);
SELECT * FROM log ORDER BY id;
MERGE INTO log USING (VALUES (7)) v(id) ON log.id = v.id WHEN NOT MATCHED THEN INSERT (id) VALUES (v.id);
MERGE INTO log USING (VALUES (7)) v(id) ON log.id = v.id WHEN NOT MATCHED THEN INSERT (id) OVERRIDING SYSTEM VALUE VALUES (v.id);
MERGE INTO log USING (VALUES (8)) v(id) ON log.id = v.id WHEN NOT MATCHED THEN INSERT DEFAULT VALUES;
SELECT * FROM log ORDER BY id;
-- foreign keys
CREATE TABLE part (id int PRIMARY KEY, sku int REFERENCES stock ON DELETE CASCADE);
INSERT INTO part VALUES (1, 1), (2, 10);
MERGE INTO part p USING (VALUES (1, 999)) v(id, sku) ON p.id = v.id WHEN MATCHED THEN UPDATE SET sku = v.sku;
MERGE INTO stock s USING part p ON p.sku = s.sku AND s.sku = 1 WHEN MATCHED THEN DELETE;
SELECT * FROM part ORDER BY id;
-- in a transaction
BEGIN;
MERGE INTO stock s USING (SELECT 10 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN DELETE;
SELECT count(*) FROM part;
ROLLBACK;
SELECT count(*) FROM part;
BEGIN READ ONLY;
MERGE INTO stock s USING (SELECT 10 AS sku) m ON s.sku = m.sku WHEN MATCHED THEN DELETE;
ROLLBACK;
CREATE TEMP TABLE sums (sku int PRIMARY KEY, n int);
MERGE INTO sums USING stock s ON s.sku = sums.sku WHEN MATCHED THEN UPDATE SET n = s.n WHEN NOT MATCHED THEN INSERT VALUES (s.sku, s.n);
MERGE INTO sums USING stock s ON s.sku = sums.sku WHEN MATCHED THEN UPDATE SET n = -s.n WHEN NOT MATCHED THEN INSERT VALUES (s.sku, s.n);
SELECT * FROM sums ORDER BY sku;
MERGE INTO stock s USING sums ON s.sku = sums.sku WHEN MATCHED AND sums.n < -10 THEN DELETE;
SELECT sku FROM stock ORDER BY sku;
EXPLAIN (COSTS OFF, FORMAT JSON) MERGE INTO nosuch s USING sums ON true WHEN MATCHED THEN DELETE;
DROP TABLE part, stock, moves, log CASCADE;
