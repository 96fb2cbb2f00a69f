-- Transactions that other sessions take part in: snapshots, session tokens and prepared transactions.
CREATE TABLE stock (id int PRIMARY KEY, n int);
INSERT INTO stock SELECT g, g FROM generate_series(1, 20) g;
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT pg_export_snapshot() IS NOT NULL;
--@ session b
UPDATE stock SET n = 0 WHERE id <= 10;
--@ session a
SELECT sum(n) FROM stock;
COMMIT;
-- The modes of a transaction that has begun with a lock can still be set.
BEGIN;
LOCK stock IN ACCESS SHARE MODE;
SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
SELECT sum(n) FROM stock;
--@ session b
UPDATE stock SET n = 1 WHERE id <= 10;
--@ session a
SELECT sum(n) FROM stock;
COMMIT;
-- A snapshot of one shard.
SET helios.tx_scope = 'single';
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT n FROM stock WHERE id = 3;
--@ session b
UPDATE stock SET n = 33 WHERE id = 3;
--@ session a
SELECT n FROM stock WHERE id = 3;
COMMIT;
RESET helios.tx_scope;
-- A session sees what another one has committed before it passed on its token. PostgreSQL has none.
CREATE TABLE tokens (token text);
UPDATE stock SET n = 44 WHERE id = 4;
INSERT INTO tokens VALUES (current_setting('helios.last_commit_ts', true));
--@ session b
SELECT set_config('helios.session_token', token, false) IS NOT NULL FROM tokens;
SELECT n FROM stock WHERE id = 4;
--@ session a
-- Only its role or a superuser finishes a prepared transaction.
CREATE ROLE shared_clerk;
GRANT USAGE ON SCHEMA diff_transactions_shared TO shared_clerk;
GRANT ALL ON stock TO shared_clerk;
BEGIN;
UPDATE stock SET n = n + 100 WHERE id <= 4;
PREPARE TRANSACTION 'shared-of-superuser';
SET ROLE shared_clerk;
BEGIN;
UPDATE stock SET n = n + 200 WHERE id > 16;
PREPARE TRANSACTION 'shared-of-clerk';
COMMIT PREPARED 'shared-of-superuser';
BEGIN;
UPDATE stock SET n = -1 WHERE id = 10;
PREPARE TRANSACTION 'shared-of-clerk';
RESET ROLE;
COMMIT PREPARED 'shared-of-clerk';
ROLLBACK PREPARED 'shared-of-superuser';
SELECT sum(n) FROM stock;
BEGIN;
CREATE TABLE late (id int);
--@ differs cluster: a router cannot prepare a transaction that has changed the schema
PREPARE TRANSACTION 'shared-ddl';
--@ differs cluster: it was not prepared
ROLLBACK PREPARED 'shared-ddl';
SELECT to_regclass('late');
DROP OWNED BY shared_clerk;
DROP ROLE shared_clerk;
