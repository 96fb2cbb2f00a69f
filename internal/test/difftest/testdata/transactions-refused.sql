-- A refused BEGIN opens no transaction block, so a pool can reuse the connection without ROLLBACK.
CREATE TABLE t (id int PRIMARY KEY);
INSERT INTO t VALUES (1); BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM t;
SAVEPOINT outside;
SELECT 1; START TRANSACTION READ ONLY, ISOLATION LEVEL REPEATABLE READ;
INSERT INTO t VALUES (2);
SET default_transaction_read_only = on;
SELECT 1; BEGIN READ WRITE;
SELECT count(*) FROM t;
RESET default_transaction_read_only;
-- Inside a block it fails the block, as any error does.
BEGIN;
SELECT 1;
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT 1;
ROLLBACK;
