-- Queries whose plans stop early or are rewritten, over NULLs, ties and rows without partners.
CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, kind int, score numeric);
CREATE TABLE child (id int PRIMARY KEY, parent int, amount int, tag text);
INSERT INTO parent SELECT i, CASE WHEN i % 50 > 0 THEN 'c' || i END, nullif(i % 7, 0), CASE WHEN i % 2 = 0 THEN round(i % 5, 1) ELSE i % 5 END FROM generate_series(1, 600) i;
INSERT INTO child SELECT i, CASE WHEN i % 97 > 0 THEN (i * 7) % 640 / 2 * 2 END, nullif(i % 11, 0), 't' || i % 3 FROM generate_series(1, 3000) i;
CREATE INDEX ON parent (kind);
CREATE INDEX ON child (parent, amount);
CREATE INDEX ON child (amount DESC);
ANALYZE parent, child;

-- Order through joins, groups, windows and UNION ALL.
SELECT p.id, c.id FROM parent p LEFT JOIN child c ON c.parent = p.id AND c.amount > 9 ORDER BY p.id, c.id LIMIT 8;
SELECT c.id, p.code FROM child c LEFT JOIN parent p ON p.id = c.parent ORDER BY c.parent DESC, c.id LIMIT 4 OFFSET 28;
SELECT c.id FROM child c JOIN parent p ON p.id = c.parent WHERE p.score + p.id = 8 OR p.id + 0 = 598 ORDER BY c.id DESC LIMIT 12;
SELECT amount, id FROM child ORDER BY amount DESC, id LIMIT 4 OFFSET 270;
SELECT count(*) FROM (SELECT c.amount FROM child c JOIN parent p ON p.id = c.parent ORDER BY c.parent FETCH FIRST 2 ROWS WITH TIES) s;
SELECT parent, count(*), sum(amount) FROM child GROUP BY parent ORDER BY parent DESC LIMIT 3;
SELECT parent, count(DISTINCT tag) FROM child GROUP BY parent HAVING sum(amount) > 52 ORDER BY parent LIMIT 3;
SELECT DISTINCT kind FROM parent ORDER BY kind DESC LIMIT 3;
SELECT DISTINCT ON (parent) parent, id FROM child ORDER BY parent, amount DESC, id LIMIT 3;
SELECT id, lead(id, 40) OVER w, sum(amount) OVER w, lag(amount) OVER w FROM child WINDOW w AS (ORDER BY id) ORDER BY id LIMIT 3 OFFSET 62;
SELECT id, count(*) OVER (), ntile(600) OVER (ORDER BY id), cume_dist() OVER (ORDER BY id) FROM parent ORDER BY id LIMIT 2;
SELECT id, count(*) OVER (PARTITION BY parent) FROM child ORDER BY parent, id LIMIT 3 OFFSET 8;
SELECT * FROM (SELECT 'p' AS k, id, kind FROM parent UNION ALL SELECT 'c', id, amount FROM child) s ORDER BY id DESC, k LIMIT 4 OFFSET 2398;
SELECT * FROM (SELECT id, row_number() OVER (PARTITION BY parent ORDER BY id) AS n, parent FROM child) s WHERE parent = 4 AND id > 2000 ORDER BY id;
SELECT * FROM (SELECT DISTINCT ON (parent) parent, amount FROM child ORDER BY parent, id) s WHERE parent < 20 AND amount > 5 ORDER BY parent;
SELECT min(amount), max(amount), max(parent) FROM child;
SELECT min(amount), max(amount) FROM child WHERE parent = 1;

-- Subqueries that become joins.
SELECT sum(n), count(*) FILTER (WHERE n = 0), count(s) FROM (SELECT (SELECT count(*) FROM child WHERE id % 20 = p.kind * 4) AS n, (SELECT sum(amount) FROM child WHERE id % 20 = p.kind * 4) AS s FROM parent p) s;
SELECT count(*) FROM parent p WHERE (SELECT count(*) + 1 FROM child c WHERE c.tag = 't' || p.kind) = 1;
SELECT count(*) FROM parent p WHERE (SELECT count(*) FROM child c WHERE c.tag = 't' || p.kind HAVING count(*) > 0) IS NULL;
SELECT count(*) FROM parent p WHERE p.id < 3 AND (SELECT sum(10 / (c.id % 20 - 7)) FROM child c WHERE c.id % 20 = p.kind) < 0;
SELECT count(*) FROM parent p WHERE EXISTS (SELECT FROM child c WHERE c.parent = p.id AND c.id < 9);
SELECT id FROM parent p WHERE NOT EXISTS (SELECT FROM child c WHERE c.parent = p.id) ORDER BY id DESC LIMIT 3;
SELECT count(*) FROM parent WHERE id NOT IN (SELECT parent FROM child);
SELECT count(*) FROM child WHERE parent IN (SELECT kind FROM parent WHERE id < 30);

-- Conditions and outer joins.
SELECT count(*) FROM parent p, child c WHERE c.parent = p.id AND p.kind = 1 OR c.parent = p.id AND c.amount IS NULL;
SELECT count(*) FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE c.amount > 5 OR p.kind = 1;
SELECT count(*) FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE coalesce(c.amount, 1) = 1;
SELECT count(*) FROM parent p FULL JOIN child c ON c.parent = p.id WHERE c.amount > 5;
SELECT count(*) FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE c.amount <> ALL ('{}');
SELECT count(*) FROM child c LEFT JOIN parent p ON p.id = c.parent;
SELECT count(*) FROM child c LEFT JOIN parent p ON p.kind = c.amount WHERE c.id < 30;
SELECT count(*) FROM child WHERE parent IS NULL AND amount > 3;
SELECT id FROM child WHERE parent = 14 AND amount IS NULL ORDER BY id;
SELECT count(*) FROM parent WHERE code IS NULL;
SELECT id FROM child WHERE (parent, amount) IN ((14, 2), (20, 3), (14, NULL), (NULL, 3), (14, 2)) ORDER BY id;
SELECT id FROM parent WHERE code IN ('c7', 'c50', 'c599', NULL) ORDER BY id;
SELECT p.kind, count(*), count(DISTINCT c.amount), sum(p.score) FROM child c JOIN parent p ON p.id = c.parent WHERE p.id < 60 GROUP BY 1 ORDER BY 1;

-- Anti joins written as outer joins, bounds on ranks, short lists, UNION and grouping sets.
SELECT p.id, c.id, c.tag FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE c.id IS NULL ORDER BY p.id LIMIT 4;
SELECT count(*), count(c.tag) FROM parent p LEFT JOIN child c ON c.parent = p.id AND c.amount > p.kind WHERE c.parent IS NULL AND c.tag IS NULL;
SELECT count(*) FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE c.amount IS NULL;
SELECT count(*) FROM parent p LEFT JOIN child c ON c.parent = p.id OR c.id = p.id WHERE c.parent IS NULL;
SELECT c.id, p.id FROM child c JOIN parent p ON p.id = c.parent OR p.id = c.amount WHERE c.id < 4 ORDER BY 1, 2;
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY amount DESC, id) n, count(*) OVER () FROM child) s WHERE n BETWEEN 3 AND 5 ORDER BY n;
SELECT * FROM (SELECT id, row_number() OVER w n, lead(id, 2) OVER w, sum(id) OVER w FROM child WINDOW w AS (ORDER BY id)) s WHERE n = 2;
SELECT n, count(*) FROM (SELECT rank() OVER (ORDER BY kind) n FROM parent) s WHERE n < 88 GROUP BY 1 ORDER BY 1;
SELECT n, count(*) FROM (SELECT dense_rank() OVER (ORDER BY kind) n FROM parent) s WHERE n <= 2 GROUP BY 1 ORDER BY 1;
SELECT count(*) FROM (SELECT row_number() OVER () n FROM parent) s WHERE n <= -1;
PREPARE numbered AS SELECT count(*) FROM (SELECT row_number() OVER (ORDER BY id) n FROM parent) s WHERE n <= $1;
EXECUTE numbered(7);
EXECUTE numbered(-7);
EXECUTE numbered(NULL);
SELECT count(*) FROM child WHERE id = 5 OR parent IN (SELECT id FROM parent WHERE kind = 3);
SELECT count(*) FROM child WHERE amount NOT IN (SELECT kind FROM parent WHERE id < 7);
SELECT count(*) FROM child WHERE amount NOT IN (SELECT kind FROM parent WHERE id < 8);
SELECT count(*) FROM child WHERE amount NOT IN (SELECT kind FROM parent WHERE id < 0);
SELECT parent FROM child UNION SELECT id FROM parent ORDER BY 1 DESC LIMIT 4;
SELECT count(*) FROM child c LEFT JOIN (SELECT DISTINCT kind, score FROM parent) p ON p.kind = c.amount;
SELECT count(*) FROM child c LEFT JOIN (SELECT DISTINCT kind FROM parent) p ON p.kind = c.amount;
SELECT tag, amount > 5, count(*), grouping(tag), avg(amount), max(id) FROM child GROUP BY ROLLUP (1, 2) ORDER BY 1, 2, 3;
SELECT tag, count(*), sum(amount), avg(amount) FROM child WHERE id < 0 GROUP BY ROLLUP (1);
SELECT count(*), sum(c.amount) FROM child c WHERE NOT EXISTS (SELECT FROM child d WHERE d.parent = c.id);

-- A transaction's own writes.
BEGIN;
UPDATE parent SET code = 'moved', id = 1000 WHERE code = 'c7';
SELECT id FROM parent WHERE code = 'moved';
SELECT id FROM parent WHERE code = 'c7';
DECLARE pages CURSOR FOR SELECT c.id FROM child c JOIN parent p ON p.id = c.parent ORDER BY c.id LIMIT 200;
FETCH 2 FROM pages;
DELETE FROM parent;
MOVE 195 IN pages;
FETCH ALL FROM pages;
ROLLBACK;
