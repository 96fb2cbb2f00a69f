-- What applications do with transactions, locks, constraints and indexes.
CREATE TABLE accounts (id int PRIMARY KEY, owner text NOT NULL, balance numeric(12,2) NOT NULL DEFAULT 0 CHECK (balance >= 0), version int NOT NULL DEFAULT 1);
INSERT INTO accounts VALUES (1, 'ann', 100), (2, 'bob', 50), (3, 'cid', 0);
BEGIN;
UPDATE accounts SET balance = balance - 30 WHERE id = 1;
UPDATE accounts SET balance = balance + 30 WHERE id = 2;
SAVEPOINT s1;
UPDATE accounts SET balance = balance - 1000 WHERE id = 1;
ROLLBACK TO s1;
RELEASE s1;
COMMIT;
SELECT id, balance FROM accounts ORDER BY id;
-- now() stands still in a transaction; statement_timestamp() does not.
SELECT now() = statement_timestamp(), now() = transaction_timestamp(), now() <= clock_timestamp(), current_timestamp = now();
BEGIN;
SELECT now() = transaction_timestamp();
SELECT now() < statement_timestamp();
COMMIT;
-- REPEATABLE READ and ON CONFLICT with a row that the snapshot does not see.
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM accounts;
--@ session b
INSERT INTO accounts VALUES (10, 'new', 1);
--@ session a
INSERT INTO accounts VALUES (10, 'mine', 1) ON CONFLICT DO NOTHING;
ROLLBACK;
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM accounts;
--@ session b
INSERT INTO accounts VALUES (11, 'new', 1);
--@ session a
INSERT INTO accounts VALUES (11, 'mine', 1) ON CONFLICT (id) DO UPDATE SET balance = 5;
ROLLBACK;
BEGIN ISOLATION LEVEL REPEATABLE READ;
INSERT INTO accounts VALUES (12, 'own', 1);
INSERT INTO accounts VALUES (12, 'own', 1) ON CONFLICT DO NOTHING;
INSERT INTO accounts VALUES (1, 'own', 1) ON CONFLICT DO NOTHING;
COMMIT;
BEGIN READ ONLY;
UPDATE accounts SET balance = 0;
ROLLBACK;
SET default_transaction_isolation = 'repeatable read';
SHOW transaction_isolation;
RESET default_transaction_isolation;
SELECT a.id, b.id FROM accounts a LEFT JOIN accounts b ON b.id = a.id + 100 FOR UPDATE;
SELECT a.id FROM accounts a LEFT JOIN accounts b ON b.id = a.id + 100 WHERE a.id = 1 FOR UPDATE OF a;
SELECT a.id FROM accounts a RIGHT JOIN accounts b ON b.id = a.id FOR UPDATE OF a;
SELECT a.id FROM accounts a FULL JOIN accounts b ON b.id = a.id FOR SHARE;
SELECT count(*) FROM accounts FOR UPDATE;
SELECT DISTINCT owner FROM accounts FOR UPDATE;
SELECT owner FROM accounts GROUP BY owner FOR UPDATE;
SELECT owner FROM accounts UNION SELECT 'x' FOR UPDATE;
SELECT id FROM accounts WHERE id = 1 FOR UPDATE OF nobody;
SELECT * FROM (SELECT id FROM accounts WHERE id = 1) s FOR UPDATE;
CREATE VIEW rich AS SELECT id, balance FROM accounts WHERE balance > 10;
BEGIN;
SELECT * FROM rich WHERE id = 2 FOR UPDATE;
--@ session b
SELECT id FROM accounts WHERE id = 2 FOR UPDATE NOWAIT;
--@ session a
COMMIT;
BEGIN;
SELECT * FROM (SELECT id FROM accounts WHERE id = 3) s FOR UPDATE OF s;
--@ session b
SELECT id FROM accounts WHERE id = 3 FOR UPDATE SKIP LOCKED;
--@ session a
COMMIT;
SELECT a.id FROM accounts a LEFT JOIN rich r ON r.id = a.id FOR UPDATE;
SELECT a.id FROM accounts a LEFT JOIN rich r ON r.id = a.id WHERE a.id = 1 FOR UPDATE OF a;
SELECT a.id FROM accounts a LEFT JOIN (VALUES (1)) v(x) ON v.x = a.id WHERE a.id = 1 FOR UPDATE;
SELECT * FROM (SELECT count(*) FROM accounts) s FOR UPDATE;
SELECT * FROM (SELECT id FROM accounts UNION SELECT 1) s FOR UPDATE;
SELECT * FROM (VALUES (1)) s FOR UPDATE;
SELECT 1 FOR UPDATE;
SELECT g FROM generate_series(1, 2) g FOR UPDATE;
SELECT g FROM generate_series(1, 2) g FOR UPDATE OF g;

CREATE TABLE nodes (id int PRIMARY KEY, parent int REFERENCES nodes DEFERRABLE INITIALLY DEFERRED);
BEGIN;
INSERT INTO nodes VALUES (1, 2);
INSERT INTO nodes VALUES (2, NULL);
COMMIT;
BEGIN;
INSERT INTO nodes VALUES (3, 9);
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK;
SELECT pg_advisory_lock(42);
SELECT pg_try_advisory_lock(42);
SELECT pg_advisory_unlock(42), pg_advisory_unlock(42), pg_advisory_unlock(42);
SET statement_timeout = '50ms';
SELECT pg_sleep(5);
SET statement_timeout = 0;
SET lock_timeout = '10ms';
SHOW lock_timeout;
RESET lock_timeout;
SHOW idle_in_transaction_session_timeout;
SELECT name, setting, unit FROM pg_settings WHERE name IN ('statement_timeout', 'lock_timeout') ORDER BY name;
SELECT gid, owner = current_user, database = current_database() FROM pg_prepared_xacts;
BEGIN;
UPDATE accounts SET balance = 1 WHERE id = 1;
PREPARE TRANSACTION 'daily-1';
SELECT gid, owner = current_user, database = current_database() FROM pg_prepared_xacts WHERE gid = 'daily-1';
ROLLBACK PREPARED 'daily-1';
COMMIT PREPARED 'daily-1';
