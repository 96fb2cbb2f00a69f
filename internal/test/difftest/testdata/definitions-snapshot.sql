-- A REPEATABLE READ transaction defines objects after another session has changed the catalog.
CREATE TABLE t (id int PRIMARY KEY, n int);
CREATE TABLE u (id int PRIMARY KEY, n int);
INSERT INTO t VALUES (1, 1), (2, 2);
INSERT INTO u VALUES (1, 1), (2, 2);
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM t;
--@ session b
CREATE TABLE unrelated (id int);
CREATE INDEX ON u (n);
INSERT INTO t VALUES (3, 3);
--@ session a
CREATE INDEX ON t (n);
INSERT INTO t VALUES (4, 4);
SELECT * FROM t;
SET enable_seqscan = off;
SAVEPOINT s;
--@ differs: the transaction now has the newest catalog, but its snapshot lacks the entries of the index
SELECT id FROM u WHERE n = 2;
ROLLBACK TO s;
COMMIT;
SELECT id FROM t WHERE n > 1;
SELECT * FROM unrelated;
