-- Transactions: blocks, savepoints, isolation, locks between sessions, cursors, prepared statements.
CREATE TABLE t (id int PRIMARY KEY, n int);
INSERT INTO t SELECT g, 0 FROM generate_series(1, 10) g;
BEGIN;
UPDATE t SET n = 1 WHERE id = 1;
--@ session b
SELECT n FROM t WHERE id = 1;
--@ session a
COMMIT;
--@ session b
SELECT n FROM t WHERE id = 1;
--@ session a
BEGIN;
UPDATE t SET n = 2 WHERE id = 1;
ROLLBACK;
SELECT n FROM t WHERE id = 1;
BEGIN;
SELECT 1 / 0;
SELECT 1;
SAVEPOINT x;
COMMIT;
BEGIN;
INSERT INTO t VALUES (1, 1);
END;
SELECT count(*) FROM t;
BEGIN;
BEGIN;
COMMIT;
COMMIT;
ROLLBACK;
BEGIN;
UPDATE t SET n = 5 WHERE id = 2;
SAVEPOINT a;
UPDATE t SET n = 6 WHERE id = 2;
SAVEPOINT b;
UPDATE t SET n = 7 WHERE id = 2;
ROLLBACK TO a;
SELECT n FROM t WHERE id = 2;
ROLLBACK TO b;
ROLLBACK TO a;
RELEASE a;
SELECT n FROM t WHERE id = 2;
COMMIT;
SAVEPOINT outside;
RELEASE outside;
ROLLBACK TO outside;
BEGIN;
SAVEPOINT s;
SELECT nosuch;
ROLLBACK TO s;
SELECT n FROM t WHERE id = 2;
SAVEPOINT s;
SAVEPOINT s;
RELEASE s;
ROLLBACK TO s;
COMMIT;
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT n FROM t WHERE id = 3;
--@ session b
UPDATE t SET n = 33 WHERE id = 3;
--@ session a
SELECT n FROM t WHERE id = 3;
UPDATE t SET n = n + 1 WHERE id = 3;
SELECT 1;
ROLLBACK;
SELECT n FROM t WHERE id = 3;
BEGIN ISOLATION LEVEL READ COMMITTED;
SELECT n FROM t WHERE id = 3;
--@ session b
UPDATE t SET n = 34 WHERE id = 3;
--@ session a
SELECT n FROM t WHERE id = 3;
COMMIT;
BEGIN;
UPDATE t SET n = 100 WHERE id = 4;
--@ session b
--@ start
UPDATE t SET n = n + 1 WHERE id = 4 RETURNING n;
--@ session a
COMMIT;
--@ finish b
BEGIN;
DELETE FROM t WHERE id = 5;
--@ session b
--@ start
UPDATE t SET n = n + 1 WHERE id = 5 RETURNING n;
--@ session a
COMMIT;
--@ finish b
BEGIN;
INSERT INTO t VALUES (20, 0);
--@ session b
--@ start
INSERT INTO t VALUES (20, 1);
--@ session a
COMMIT;
--@ finish b
BEGIN;
INSERT INTO t VALUES (21, 0);
--@ session b
--@ start
INSERT INTO t VALUES (21, 1) RETURNING n;
--@ session a
ROLLBACK;
--@ finish b
BEGIN;
INSERT INTO t VALUES (22, 0);
--@ session b
--@ start
INSERT INTO t VALUES (22, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 10 RETURNING n;
--@ session a
COMMIT;
--@ finish b
BEGIN;
SELECT * FROM t WHERE id = 6 FOR UPDATE;
--@ session b
SELECT * FROM t WHERE id = 6;
SELECT * FROM t WHERE id = 6 FOR UPDATE NOWAIT;
SELECT id FROM t WHERE id IN (6, 7) ORDER BY id FOR UPDATE SKIP LOCKED;
SET lock_timeout = '100ms';
SELECT * FROM t WHERE id = 6 FOR SHARE;
RESET lock_timeout;
--@ session a
COMMIT;
BEGIN;
SELECT id FROM t WHERE id = 6 FOR SHARE;
--@ session b
SELECT id FROM t WHERE id = 6 FOR SHARE NOWAIT;
SELECT id FROM t WHERE id = 6 FOR KEY SHARE NOWAIT;
SELECT id FROM t WHERE id = 6 FOR NO KEY UPDATE NOWAIT;
--@ session a
COMMIT;
SELECT * FROM t FOR UPDATE OF nosuch;
SELECT count(*) FROM t FOR UPDATE;
SELECT DISTINCT n FROM t FOR UPDATE;
SELECT n FROM t GROUP BY n FOR UPDATE;
SELECT * FROM (SELECT 1) x FOR UPDATE;
BEGIN READ ONLY;
SELECT count(*) > 0 FROM t;
UPDATE t SET n = 1;
ROLLBACK;
BEGIN READ ONLY;
SELECT 1 FROM t WHERE id = 1 FOR UPDATE;
ROLLBACK;
BEGIN READ ONLY;
CREATE TABLE no (id int);
ROLLBACK;
BEGIN;
SET TRANSACTION READ ONLY;
DELETE FROM t;
ROLLBACK;
BEGIN;
SELECT 1;
SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
ROLLBACK;
SHOW transaction_isolation;
BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
SHOW transaction_isolation;
SHOW transaction_read_only;
COMMIT;
SET default_transaction_isolation = 'repeatable read';
BEGIN;
SHOW transaction_isolation;
COMMIT;
RESET default_transaction_isolation;
SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY;
DELETE FROM t WHERE id = 1;
SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE;
START TRANSACTION;
COMMIT AND CHAIN;
ROLLBACK AND CHAIN;
ROLLBACK AND NO CHAIN;
COMMIT WORK;
BEGIN TRANSACTION;
END TRANSACTION;
ABORT;
UPDATE t SET n = 50 WHERE id = 8; SELECT 1 / 0; UPDATE t SET n = 51 WHERE id = 8;
SELECT n FROM t WHERE id = 8;
UPDATE t SET n = 60 WHERE id = 8; COMMIT; SELECT 1 / 0;
SELECT n FROM t WHERE id = 8;
BEGIN; UPDATE t SET n = 70 WHERE id = 8; COMMIT; BEGIN; UPDATE t SET n = 71 WHERE id = 8; ROLLBACK;
SELECT n FROM t WHERE id = 8;
BEGIN;
CREATE TABLE ddl (id int PRIMARY KEY);
INSERT INTO ddl VALUES (1);
--@ session b
SELECT * FROM ddl;
--@ session a
ROLLBACK;
SELECT * FROM ddl;
BEGIN;
CREATE TABLE ddl (id int PRIMARY KEY, v text);
INSERT INTO ddl VALUES (1, 'x');
SAVEPOINT s;
ALTER TABLE ddl ADD COLUMN w int DEFAULT 5;
SELECT * FROM ddl;
ROLLBACK TO s;
SELECT * FROM ddl;
COMMIT;
SELECT * FROM ddl;
BEGIN;
DROP TABLE ddl;
SELECT * FROM ddl;
ROLLBACK;
SELECT * FROM ddl;
DROP TABLE ddl;
BEGIN;
LOCK TABLE t IN EXCLUSIVE MODE;
--@ session b
SELECT count(*) > 0 FROM t;
LOCK TABLE t IN ROW EXCLUSIVE MODE NOWAIT;
--@ session a
COMMIT;
LOCK TABLE t;
BEGIN;
DECLARE c CURSOR FOR SELECT id, n FROM t WHERE id < 5 ORDER BY id;
FETCH c;
FETCH 2 FROM c;
FETCH NEXT FROM c;
FETCH c;
CLOSE c;
FETCH c;
ROLLBACK;
BEGIN;
DECLARE c SCROLL CURSOR FOR SELECT id FROM t WHERE id < 5 ORDER BY id;
FETCH ALL c;
FETCH PRIOR c;
FETCH FIRST c;
FETCH LAST c;
FETCH ABSOLUTE 2 c;
FETCH RELATIVE -1 c;
FETCH BACKWARD ALL c;
MOVE FORWARD 2 IN c;
FETCH FORWARD ALL FROM c;
FETCH 0 FROM c;
CLOSE ALL;
COMMIT;
DECLARE c CURSOR FOR SELECT 1;
BEGIN;
DECLARE c CURSOR FOR SELECT 1;
DECLARE c CURSOR FOR SELECT 2;
ROLLBACK;
CLOSE nosuch;
PREPARE p AS SELECT n FROM t WHERE id = $1;
EXECUTE p (1);
EXECUTE p (2);
EXECUTE p;
EXECUTE p (1, 2);
EXECUTE nosuch;
PREPARE p AS SELECT 1;
PREPARE ins (int, int) AS INSERT INTO t VALUES ($1, $2) RETURNING *;
EXECUTE ins (40, 4);
EXECUTE ins ('x', 4);
EXECUTE ins (1 + 40, 2 * 2);
DEALLOCATE p;
EXECUTE p (1);
DEALLOCATE nosuch;
DEALLOCATE ALL;
PREPARE q (text) AS SELECT $1 || 'x', $2::int;
EXECUTE q ('a', 1);
SET statement_timeout = '200ms';
SELECT pg_sleep(5);
RESET statement_timeout;
SELECT pg_backend_pid() > 0, current_setting('transaction_isolation');
SET nosuch = 1;
SET work_mem = 'x';
SHOW nosuch;
SET my.own = 'value';
SHOW my.own;
SELECT current_setting('my.own'), current_setting('nosuch.x', true), set_config('my.own', 'v2', false);
SELECT current_setting('nosuch.x');
BEGIN;
SET LOCAL my.own = 'local';
SHOW my.own;
COMMIT;
SHOW my.own;
BEGIN;
SET my.own = 'rolled back';
ROLLBACK;
SHOW my.own;
SET SESSION work_mem = '8MB';
SHOW work_mem;
RESET work_mem;
SET client_min_messages = warning;
SHOW client_min_messages;
RESET ALL;
SET ROLE nosuch;
DISCARD ALL;
DROP TABLE t;
SELECT set_config('app.x', '5', true), current_setting('app.x', true);
SELECT current_setting('app.x', true), current_setting('app.never', true);
SHOW app.x;
SELECT set_config('search_path', 'pg_catalog', true), current_setting('search_path');
SELECT current_schemas(false) = '{pg_catalog}';
SELECT set_config('timezone', 'Asia/Tokyo', true), current_setting('timezone');
SELECT current_setting('timezone') = 'Asia/Tokyo';
SELECT set_config('app.w', 'session', false);
SELECT set_config('app.w', 'statement', true), current_setting('app.w');
SHOW app.w;
BEGIN;
SET LOCAL app.y = '7';
SHOW app.y;
COMMIT;
SELECT current_setting('app.y');
BEGIN;
SET app.z = '8';
SAVEPOINT s;
SET app.v = '9';
ROLLBACK TO s;
SHOW app.v;
ROLLBACK;
SHOW app.z;
SET app.z = '1';
RESET app.z;
SHOW app.z;
SET LOCAL app.u = '1';
SHOW app.u;
SHOW app.never;
