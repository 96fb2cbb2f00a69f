-- Volatile functions of the select list run for the rows that are returned, in their order.
CREATE TABLE t (id int PRIMARY KEY, n int);
INSERT INTO t SELECT i, 100 - i FROM generate_series(1, 20) i;
CREATE SEQUENCE s;
CREATE TABLE numbered (at bigint, id int);
INSERT INTO numbered SELECT nextval('s'), id FROM t ORDER BY n;
SELECT * FROM numbered ORDER BY at;
SELECT nextval('s') - 20 AS at, id FROM t ORDER BY n DESC LIMIT 3;
SELECT nextval('s') - 20 FROM t LIMIT 2;
SELECT nextval('s');
CREATE TEMP SEQUENCE own;
SELECT id, n % 3 AS kind, nextval('own') FROM t ORDER BY kind, id LIMIT 4;
SELECT kind, sum(n), nextval('own') FROM (SELECT n, n % 2 AS kind FROM t) x GROUP BY kind ORDER BY sum(n) DESC;
SELECT id, pg_try_advisory_lock(id) FROM t ORDER BY id DESC LIMIT 2;
SELECT objid FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1;
SELECT pg_advisory_unlock_all();
SELECT nextval('own') AS n FROM t ORDER BY n DESC LIMIT 1;
SELECT nextval('own');
SELECT DISTINCT ON (n % 2) n % 2, id, nextval('own') > 0 FROM t ORDER BY n % 2, id;
SELECT id, (SELECT count(*) FROM t u WHERE u.id < t.id), random() < 2 FROM t ORDER BY n LIMIT 2;
SELECT id, random() < 2 AS sure FROM t ORDER BY id LIMIT 1 FOR UPDATE;
CREATE TABLE sized (id serial PRIMARY KEY, n int);
INSERT INTO sized (n) SELECT n FROM t ORDER BY n LIMIT 5;
SELECT * FROM sized ORDER BY id;
PREPARE few (int) AS SELECT id, $1 + nextval('own') * 0 FROM t ORDER BY id LIMIT 2;
EXECUTE few (7);
--@ params 7
SELECT $1, n FROM t ORDER BY n LIMIT 2;
--@ params x
SELECT $1, nextval('own') > 0 FROM t LIMIT 1;
--@ params 4
INSERT INTO numbered SELECT $1, n FROM t ORDER BY n LIMIT 1;
--@ describe
SELECT $1, n FROM t ORDER BY n;
