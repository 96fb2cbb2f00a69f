-- A LIMIT locks only the rows that it returns, also through views and subqueries, and with advisory locks.
CREATE TABLE job (id int PRIMARY KEY, state text, kind int);
INSERT INTO job SELECT i, 'new', i % 2 FROM generate_series(1, 2000) i;
CREATE TABLE kind (id int PRIMARY KEY, name text);
INSERT INTO kind VALUES (0, 'even'), (1, 'odd');
ANALYZE job;
CREATE VIEW waiting AS SELECT id, kind FROM job WHERE state = 'new';
CREATE VIEW named AS SELECT name, w.id FROM waiting w JOIN kind k ON k.id = w.kind;
CREATE VIEW locked AS SELECT 2000 - count(*) AS rows FROM (SELECT FROM job FOR UPDATE SKIP LOCKED) free;

BEGIN;
SELECT id FROM waiting ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;
--@ session b
SELECT id FROM waiting ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;
TABLE locked;
--@ session a
SELECT id FROM waiting WHERE id = 10 FOR UPDATE;
SELECT n FROM (SELECT id + 1 AS n FROM waiting) s ORDER BY n DESC LIMIT 2 FOR NO KEY UPDATE;
SELECT * FROM named WHERE id > 100 ORDER BY id LIMIT 2 FOR UPDATE;
SELECT w.id, k.name FROM waiting w JOIN kind k ON k.id = w.kind WHERE w.id > 200 ORDER BY w.id LIMIT 1 FOR UPDATE OF w;
SELECT w.id, v.id FROM waiting w, waiting v WHERE v.id = w.id + 50 AND w.id > 300 ORDER BY w.id LIMIT 1 FOR UPDATE;
SELECT * FROM (SELECT id FROM job WHERE id > 400 ORDER BY id FOR UPDATE) s LIMIT 1;
UPDATE job SET state = 'taken' WHERE id = (SELECT id FROM waiting WHERE id > 500 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id;
--@ session b
SELECT id FROM job EXCEPT SELECT * FROM (SELECT id FROM job FOR UPDATE SKIP LOCKED) free ORDER BY 1;
--@ session a
ROLLBACK;

-- A subquery's own clause locks all that an outer sort reads.
BEGIN;
SELECT * FROM (SELECT id FROM job WHERE id <= 5 FOR UPDATE) s ORDER BY id DESC LIMIT 1;
--@ session b
TABLE locked;
--@ session a
ROLLBACK;

CREATE VIEW held AS SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
SELECT id FROM job WHERE pg_try_advisory_lock(id + 770000) ORDER BY id LIMIT 2;
TABLE held;
--@ session b
SELECT id FROM job WHERE state = 'new' AND pg_try_advisory_lock(id + 770000) ORDER BY id LIMIT 1 FOR UPDATE;
SELECT id FROM (SELECT id FROM job ORDER BY id DESC) s WHERE pg_try_advisory_lock(id + 770000) LIMIT 1;
CREATE VIEW claimed AS SELECT id AS number FROM job WHERE pg_try_advisory_lock(id + 770000);
SELECT * FROM claimed ORDER BY number LIMIT 1 OFFSET 1;
TABLE held;
SELECT pg_advisory_unlock_all();
--@ session a
SELECT pg_advisory_unlock_all();

-- The select list runs for the rows that OFFSET skips.
CREATE SEQUENCE s;
SELECT id, nextval('s') FROM job ORDER BY id LIMIT 2 OFFSET 3;
SELECT id, nextval('s') FROM job WHERE id < 4 ORDER BY id OFFSET 2;
SELECT nextval('s');

WITH RECURSIVE r (id) AS (SELECT 1 UNION ALL SELECT j.id FROM job j JOIN r ON j.id = r.id + 999 FOR UPDATE) SELECT count(*) FROM r;
WITH RECURSIVE r (id) AS (SELECT 1 UNION ALL (SELECT j.id FROM job j JOIN r ON j.id = r.id + 999 FOR UPDATE OF j)) SELECT count(*) FROM r;
WITH RECURSIVE r (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM r LIMIT 3) SELECT count(*) FROM r;
