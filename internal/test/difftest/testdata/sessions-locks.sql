-- Advisory locks, lock waits and time-outs.
SELECT pg_advisory_lock(1);
SELECT pg_try_advisory_lock(1);
SELECT pg_advisory_unlock(1), pg_advisory_unlock(1), pg_advisory_unlock(1);
SELECT pg_advisory_lock(42), pg_advisory_lock_shared(43), pg_advisory_lock(1, 2);
--@ session b
SELECT pg_try_advisory_lock(42), pg_try_advisory_lock_shared(42);
SELECT pg_try_advisory_lock(43), pg_try_advisory_lock_shared(43);
SELECT pg_try_advisory_lock(1, 2), pg_try_advisory_lock(4294967298);
SELECT pg_advisory_unlock(42);
SELECT locktype, classid, objid, objsubid, mode, granted FROM pg_locks WHERE locktype = 'advisory' AND objid IN (42, 43, 2) ORDER BY objid, objsubid, mode;
SELECT count(DISTINCT pid) FROM pg_locks WHERE locktype = 'advisory' AND objid IN (42, 43);
SELECT bool_or(pid = pg_backend_pid()) FROM pg_locks WHERE locktype = 'advisory' AND objid = 43;
--@ start
SELECT pg_advisory_lock(42);
--@ session a
SELECT pg_advisory_unlock(42);
--@ finish b
--@ session b
SELECT pg_advisory_unlock_all();
SELECT pg_advisory_unlock_shared(43);
--@ session a
SELECT pg_try_advisory_lock(42);
SELECT pg_advisory_unlock_all();
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
-- transaction level
BEGIN;
SELECT pg_advisory_xact_lock(7);
SELECT pg_advisory_unlock(7);
--@ session b
SELECT pg_try_advisory_xact_lock(7), pg_try_advisory_xact_lock_shared(7);
--@ session a
COMMIT;
--@ session b
SELECT pg_try_advisory_xact_lock(7);
--@ session a
SELECT pg_try_advisory_lock(7);
BEGIN;
SELECT pg_advisory_xact_lock(8);
SAVEPOINT s;
SELECT pg_advisory_xact_lock(9);
SELECT pg_advisory_lock(10);
ROLLBACK TO s;
--@ session b
SELECT pg_try_advisory_lock(8), pg_try_advisory_lock(9), pg_try_advisory_lock(10), pg_try_advisory_lock(7);
SELECT pg_advisory_unlock_all();
--@ session a
SELECT 1/0;
--@ session b
SELECT pg_try_advisory_lock(8), pg_try_advisory_lock(10);
SELECT pg_advisory_unlock_all();
--@ session a
ROLLBACK;
SELECT pg_advisory_unlock(10), pg_advisory_unlock(7);
-- shared and exclusive of one session
SELECT pg_advisory_lock_shared(5), pg_advisory_lock(5);
--@ session b
SELECT pg_try_advisory_lock_shared(5);
--@ session a
SELECT pg_advisory_unlock(5);
--@ session b
SELECT pg_try_advisory_lock_shared(5), pg_try_advisory_lock(5);
SELECT pg_advisory_unlock_all();
--@ session a
SELECT pg_advisory_unlock_shared(5);
SELECT pg_advisory_lock(9223372036854775807), pg_advisory_lock(-1), pg_advisory_lock(-5, -6);
SELECT classid, objid, objsubid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid() ORDER BY 1, 2, 3;
SELECT pg_advisory_unlock_all();
--@ session c
SELECT pg_advisory_lock(55);
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
DISCARD ALL;
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
--@ session a
SELECT pg_advisory_lock(NULL);
SELECT pg_advisory_lock(id) FROM (VALUES (1), (2), (3)) AS t(id);
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
SELECT pg_advisory_unlock_all();
-- lock_timeout, NOWAIT, statement_timeout
CREATE TABLE rows (id int PRIMARY KEY, v int);
INSERT INTO rows VALUES (1, 1), (2, 2), (3, 3);
BEGIN;
UPDATE rows SET v = 10 WHERE id = 1;
SELECT pg_advisory_lock(77);
--@ session b
SET lock_timeout = '50ms';
UPDATE rows SET v = 11 WHERE id = 1;
SELECT * FROM rows WHERE id = 1 FOR UPDATE NOWAIT;
SELECT id FROM rows WHERE id IN (1, 2) ORDER BY id FOR UPDATE SKIP LOCKED;
SELECT pg_advisory_lock(77);
SELECT pg_try_advisory_lock(78);
SELECT pg_advisory_unlock(78);
LOCK TABLE rows;
BEGIN;
LOCK TABLE rows IN ACCESS EXCLUSIVE MODE;
ROLLBACK;
BEGIN;
LOCK TABLE rows IN ACCESS EXCLUSIVE MODE NOWAIT;
ROLLBACK;
BEGIN;
LOCK TABLE rows IN ROW EXCLUSIVE MODE;
COMMIT;
RESET lock_timeout;
SET statement_timeout = '50ms';
UPDATE rows SET v = 12 WHERE id = 1;
SELECT pg_advisory_lock(77);
SELECT pg_sleep(5);
RESET statement_timeout;
SELECT v FROM rows WHERE id = 1;
SHOW statement_timeout;
SET LOCAL lock_timeout = 5;
BEGIN;
SET LOCAL lock_timeout = 50;
SHOW lock_timeout;
UPDATE rows SET v = 13 WHERE id = 1;
ROLLBACK;
SHOW lock_timeout;
--@ session a
COMMIT;
SELECT pg_advisory_unlock(77);
-- deferred idle time-outs are only set
SET idle_in_transaction_session_timeout = '1min';
SHOW idle_in_transaction_session_timeout;
SET idle_session_timeout = 60000;
SHOW idle_session_timeout;
SET deadlock_timeout = '2s';
SHOW deadlock_timeout;
SET lock_timeout = -1;
SET statement_timeout = 'soon';
-- a lock that a savepoint made stronger is as weak again behind it
--@ session a
BEGIN;
SELECT id FROM rows WHERE id = 2 FOR KEY SHARE;
SAVEPOINT s;
SELECT id FROM rows WHERE id = 2 FOR UPDATE;
ROLLBACK TO s;
--@ session d
UPDATE rows SET v = 22 WHERE id = 2;
SELECT id FROM rows WHERE id = 2 FOR UPDATE NOWAIT;
--@ session a
COMMIT;
-- who waits for a row does not keep out those that its holder lets in
BEGIN;
SELECT id FROM rows WHERE id = 3 FOR KEY SHARE;
--@ session d
--@ start
UPDATE rows SET id = 30 WHERE id = 3;
--@ session e
BEGIN;
SELECT id FROM rows WHERE id = 3 FOR KEY SHARE;
--@ session a
UPDATE rows SET v = 33 WHERE id = 3;
COMMIT;
--@ session e
COMMIT;
--@ finish d
--@ session a
SELECT * FROM rows ORDER BY id;
